/** The names and lists that the cluster follows. */
import type { FollowStatus } from '@pinset/interface'
import { bytesText } from '@pinset/model'
import type { JSX } from 'preact'

import { withCode } from '../parts/elements.tsx'
import { fullSentence, timeText } from '../text.ts'

export function Follows({
  follows,
  title,
}: {
  readonly follows: readonly FollowStatus[]
  readonly title: string
}): JSX.Element | null {
  if (follows.length === 0) return null
  return (
    <section class="follows" aria-label={title}>
      <h2>{title}</h2>
      <ul class="rows card">
        {follows.map(({ name, source, maxBytes, lastSuccessMs, problem }) => (
          <li key={name} class={`machine level-${problem === '' ? 'running' : 'warning'}`}>
            <h3 dir="auto">{name}</h3>
            <p class="machine-state">Last success: {lastSuccessMs === null ? 'none yet' : timeText(lastSuccessMs)}</p>
            <p class="machine-advice machine-notes">{source}</p>
            {maxBytes > 0 && <p class="machine-advice small">Keeps a share of up to {bytesText(maxBytes)}.</p>}
            {problem !== '' && <p class="machine-advice small">{withCode(fullSentence(problem))}</p>}
          </li>
        ))}
      </ul>
    </section>
  )
}
