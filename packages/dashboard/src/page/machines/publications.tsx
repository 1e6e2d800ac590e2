/** The IPNS names of the cluster. */
import { chooseGateway, reachOf, volunteerCommand } from '@pinset/endpoints'
import { NO_PROBLEM } from '@pinset/interface'
import type { JSX } from 'preact'

import { client } from '../app.ts'
import { Copyable } from '../parts/copy.tsx'
import { withCode } from '../parts/elements.tsx'
import { useReading } from '../parts/hooks.ts'
import { fullSentence } from '../text.ts'

const REACH_TEXTS = {
  machine: 'It works only on the machine of the gateway, until you change the setting api.gateway.',
  network: 'It works only in the local network.',
  internet: 'Your firewall must let them reach this address.',
}

export function Publications({ everyMs }: { readonly everyMs: number }): JSX.Element | null {
  const { value: all = [] } = useReading((signal) => Array.fromAsync(client.publications({ signal })), { everyMs })
  if (all.length === 0) return null
  return (
    <section class="feature" aria-label="IPNS names">
      <h2>IPNS names</h2>
      <ul class="rows card">
        {all.map(({ ipnsName, name, isList, value, problem }) => (
          <li key={ipnsName} class={`machine level-${problem === NO_PROBLEM ? 'running' : 'warning'}`}>
            <h3 dir="auto">{isList ? 'List of public pins' : name}</h3>
            <p class="machine-state">{problem ? 'Has a problem' : value ? 'Published' : 'Waits for a version'}</p>
            <p class="machine-advice machine-notes">/ipns/{ipnsName}</p>
            {problem !== NO_PROBLEM && <p class="machine-advice small">{withCode(fullSentence(problem))}</p>}
            {isList && <VolunteerCommand ipnsName={ipnsName} everyMs={everyMs} />}
          </li>
        ))}
      </ul>
    </section>
  )
}

function VolunteerCommand({
  ipnsName,
  everyMs,
}: {
  readonly ipnsName: string
  readonly everyMs: number
}): JSX.Element | null {
  const { value: peers } = useReading((signal) => Array.fromAsync(client.peers({ signal })), { everyMs })
  if (peers === undefined) return null

  const gateway = chooseGateway(peers)
  if (gateway === undefined) {
    return (
      <p class="machine-advice small">Volunteers need a public gateway. Turn it on with the setting api.gateway.</p>
    )
  }
  return (
    <div class="machine-advice">
      <p class="small">
        Volunteers keep copies with this command. {REACH_TEXTS[reachOf(gateway)]} Behind a proxy or a router, put its
        address into the command.
      </p>
      <Copyable noun="command" text={volunteerCommand({ ipnsName }, gateway)} />
    </div>
  )
}
