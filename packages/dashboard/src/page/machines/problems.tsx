/** What the features of the cluster cannot do now. */
import type { FeatureProblem } from '@pinset/interface'
import type { JSX } from 'preact'

import { withCode } from '../parts/elements.tsx'
import { fullSentence, timeText } from '../text.ts'

export function Problems({ problems }: { readonly problems: readonly FeatureProblem[] }): JSX.Element | null {
  if (problems.length === 0) return null
  return (
    <section class="feature" aria-label="Problems">
      <h2>Problems</h2>
      <ul class="rows card">
        {problems.map(({ feature, subject, title, lastSuccessMs, reason }) => (
          <li key={`${feature} ${subject}`} class="machine level-warning">
            <h3 dir="auto">{title}</h3>
            {lastSuccessMs !== null && <p class="machine-state">Last success: {timeText(lastSuccessMs)}</p>}
            <p class="machine-advice small">{withCode(fullSentence(reason))}</p>
          </li>
        ))}
      </ul>
    </section>
  )
}
