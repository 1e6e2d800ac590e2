/** The copies of a pin on each machine, and why a copy has failed. */
import type { ListedRequest } from '@pinset/client'
import { nameOf } from '@pinset/model'
import type { JSX } from 'preact'

import { useApp } from '../../app.ts'
import { copyOn } from '../../copies.ts'
import { StateMark } from '../../parts/icons.tsx'
import { withCode } from '../../parts/with-code.tsx'
import { byName, sentence } from '../../text.ts'
import { Time } from '../controls.tsx'

export function CopyList({ pin }: { readonly pin: ListedRequest }): JSX.Element {
  const app = useApp()
  const { statuses, cluster, session } = app
  const info = statuses.all.value.get(pin.cid.toString())
  const copies = byName(cluster.status.value?.members ?? [])
    .map((member) => ({ member, ...copyOn(member, pin, info) }))
    .filter(({ mark }) => mark !== 'elsewhere')
    .sort((a, b) => Number(a.mark === 'done') - Number(b.mark === 'done'))
  const reasons = copies.flatMap(({ reason }) => (reason === '' ? [] : sentence(reason)))
  const [first = ''] = reasons
  const isShared = reasons.length > 1 && reasons.every((reason) => reason === first)
  return (
    <section class="panel" aria-labelledby="copies-title">
      <h2 id="copies-title">Copies</h2>
      <ul class="copy-list">
        {copies.map(({ member, mark, share, text, reason, checkedMs }) => (
          <li key={member.peerId}>
            <StateMark mark={mark} share={share} size={18} />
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
      {first !== '' && session.mayRemove.value && (
        <div class="actions">
          <button type="button" class="button small" onClick={() => void app.recover(pin)}>
            Try again now
          </button>
        </div>
      )}
    </section>
  )
}
