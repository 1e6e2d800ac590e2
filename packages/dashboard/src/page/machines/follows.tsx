/** The names and lists that the cluster follows. */
import { NO_PROBLEM } from '@pinset/interface'
import { bytesText } from '@pinset/model'
import type { JSX } from 'preact'

import { client } from '../app.ts'
import { withCode } from '../parts/elements.tsx'
import { useReading } from '../parts/hooks.ts'
import { fullSentence, timeText } from '../text.ts'

export function Follows({ everyMs }: { readonly everyMs: number }): JSX.Element | null {
  const { value: follows = [] } = useReading((signal) => Array.fromAsync(client.follows({ signal })), { everyMs })
  if (follows.length === 0) return null
  return (
    <section class="feature" aria-label="Follows">
      <h2>Follows</h2>
      <ul class="rows card">
        {follows.map(({ name, source, maxBytes, lastSuccessMs, problem }) => (
          <li key={name} class={`machine level-${problem === NO_PROBLEM ? 'running' : 'warning'}`}>
            <h3 dir="auto">{name}</h3>
            <p class="machine-state">Last success: {lastSuccessMs === null ? 'none yet' : timeText(lastSuccessMs)}</p>
            <p class="machine-advice machine-notes">{source}</p>
            {maxBytes > 0 && <p class="machine-advice small">Keeps up to {bytesText(maxBytes)}.</p>}
            {problem !== NO_PROBLEM && <p class="machine-advice small">{withCode(fullSentence(problem))}</p>}
          </li>
        ))}
      </ul>
    </section>
  )
}
