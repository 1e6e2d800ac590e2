/** What the features of the cluster cannot do now. */
import type { FeatureProblem } from '@pinset/interface'
import type { JSX } from 'preact'

import { withCode } from '../parts/elements.tsx'

export function Problems({ problems }: { readonly problems: readonly FeatureProblem[] }): JSX.Element | null {
  if (problems.length === 0) return null
  return (
    <section class="feature" aria-label="Problems">
      <h2>Problems</h2>
      <ul class="rows card">
        {problems.map(({ feature, subject, message }) => (
          <li key={`${feature} ${subject}`} class="machine level-warning">
            <p class="machine-advice">{withCode(message)}</p>
          </li>
        ))}
      </ul>
    </section>
  )
}
