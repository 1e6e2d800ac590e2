/** The copies of a pin on each machine, and why a copy has failed. */
import type { ListedRequest } from '@pinset/client'
import { nameOf, shardsText } from '@pinset/model'
import type { JSX } from 'preact'

import { client, cluster, notices, session, statuses } from '../../app.ts'
import { copyOn } from '../../copies.ts'
import { Button, withCode } from '../../parts/elements.tsx'
import { StateMark } from '../../parts/icons.tsx'
import { byName, sentence, titleOf } from '../../text.ts'
import { Time } from '../controls.tsx'

export function CopyList({ pin }: { readonly pin: ListedRequest }): JSX.Element {
  const info = statuses.all.value.get(pin.cid.toString())
  const copies = byName(cluster.members.value)
    .map((member) => ({ member, ...copyOn(member, pin, info) }))
    .filter(({ mark }) => mark !== 'elsewhere')
    .sort((a, b) => Number(a.mark === 'done') - Number(b.mark === 'done'))
  const reasons = copies.flatMap(({ reason }) => (reason === '' ? [] : sentence(reason)))
  const [first = ''] = reasons
  const isShared = reasons.length > 1 && reasons.every((reason) => reason === first)
  const recover = (): void => void notices.report(client.recover(pin.cid), `Trying ${titleOf(pin)} again`)
  return (
    <section class="panel card stack small" aria-labelledby="copies-title">
      <h2 id="copies-title">Copies</h2>
      {info?.shards && <p class="soft">Each machine keeps only parts: {shardsText(info.shards)}.</p>}
      <ul class="copy-list">
        {copies.map(({ member, mark, share, text, reason, checkedMs }) => (
          <li key={member.peerId}>
            <StateMark mark={mark} share={share} />
            <strong dir="auto">{nameOf(member)}</strong>
            <span class="soft">
              {text}
              {checkedMs !== undefined && (
                <>
                  , checked <Time ms={checkedMs} />
                </>
              )}
            </span>
            {reason !== '' && !isShared && <p class="reason">{withCode(sentence(reason))}</p>}
          </li>
        ))}
      </ul>
      {isShared && <p class="reason">{withCode(first)}</p>}
      {first !== '' && session.may('pin') && (
        <div class="actions row wraps">
          <Button label="Try again now" look="small" onClick={recover} />
        </div>
      )}
    </section>
  )
}
