/** The IPNS names of the cluster. */
import { volunteerCommand } from '@pinset/endpoints'
import type { JSX } from 'preact'

import { client } from '../app.ts'
import { Copyable } from '../parts/copy.tsx'
import { withCode } from '../parts/elements.tsx'
import { useReading } from '../parts/hooks.ts'
import { fullSentence } from '../text.ts'

export function Publications({ everyMs }: { readonly everyMs: number }): JSX.Element | null {
  const { value: all = [] } = useReading((signal) => Array.fromAsync(client.publications({ signal })), { everyMs })
  if (all.length === 0) return null
  return (
    <section class="feature" aria-label="IPNS names">
      <h2>IPNS names</h2>
      <ul class="rows card">
        {all.map(({ ipnsName, name, isList, value, problem }) => (
          <li key={ipnsName} class={`machine level-${problem === '' ? 'running' : 'warning'}`}>
            <h3 dir="auto">{isList ? 'List of public pins' : name}</h3>
            <p class="machine-state">{problem ? 'Has a problem' : value ? 'Published' : 'Waits for a version'}</p>
            <p class="machine-advice machine-notes">/ipns/{ipnsName}</p>
            {problem !== '' && <p class="machine-advice small">{withCode(fullSentence(problem))}</p>}
            {isList && (
              <div class="machine-advice">
                <p class="small">Volunteers keep copies with this command. HOST is your public gateway.</p>
                <Copyable noun="command" text={volunteerCommand({ ipnsName })} />
              </div>
            )}
          </li>
        ))}
      </ul>
    </section>
  )
}
