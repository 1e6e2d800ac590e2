/** The view "Machines": the state and the disk of each machine, the links between them, and invitations. */
import type { IpfsStorage } from '@pinset/interface'
import { bytesText, countText, nameOf } from '@pinset/model'
import type { JSX } from 'preact'

import { useApp } from '../app.ts'
import { Crown, StateMark } from '../parts/icons.tsx'
import { usePolling } from '../parts/polling.ts'
import { withCode } from '../parts/with-code.tsx'
import { isAlmostFull } from '../summary.ts'
import { type Condition, conditionsOf } from './conditions.ts'
import { InviteButton, OpenInvitations } from './invitations.tsx'
import { LinkPicture } from './link-picture.tsx'

export function Machines(): JSX.Element | null {
  const { cluster, session } = useApp()
  // Changes of the links have no events.
  usePolling((signal) => cluster.readStatus(signal))
  const status = cluster.status.value
  if (status === null) return null
  const conditions = conditionsOf({ status, peers: cluster.peers.value })
  return (
    <div class="view machines">
      <section aria-label="Machines">
        <div class="view-top">
          <h2>{countText(conditions.length, 'machine')}</h2>
          {session.isAdmin.value && <InviteButton status={status} />}
        </div>
        <ul class="rows">
          {conditions.map((condition) => (
            <Machine
              key={condition.member.peerId}
              {...condition}
              isLeader={condition.member.peerId === status.leader}
            />
          ))}
        </ul>
        {session.isAdmin.value && <OpenInvitations />}
      </section>
      {conditions.length > 1 && <LinkPicture status={status} conditions={conditions} />}
    </div>
  )
}

function Machine({
  member,
  level,
  mark,
  text,
  advice,
  isLeader,
}: Condition & { readonly isLeader: boolean }): JSX.Element {
  const { cluster } = useApp()
  const storage = member.reachable ? (cluster.peers.value.get(member.peerId)?.storage ?? null) : null
  const notes = [member.site, member.wanted === 'learner' && 'no vote', member.mayBeAway && 'may be away'].filter(
    Boolean,
  )
  return (
    <li class={`machine level-${level}`}>
      <div class="machine-name">
        <h3 dir="auto">{nameOf(member)}</h3>
        {isLeader && (
          <span
            class="leads"
            title="This machine puts all changes in order. If it stops, the others choose a new leader."
          >
            <Crown /> Leader
          </span>
        )}
        {notes.length > 0 && <span class="machine-notes">{notes.join(', ')}</span>}
      </div>
      <p class="machine-state">
        <StateMark mark={mark} size={18} /> {text}
      </p>
      {storage !== null && <Disk {...storage} />}
      {advice !== '' && <p class="machine-advice">{withCode(advice)}</p>}
    </li>
  )
}

function Disk(storage: IpfsStorage): JSX.Element {
  const { usedBytes, freeBytes } = storage
  const used = usedBytes / Math.max(1, usedBytes + freeBytes)
  return (
    <p class="disk">
      {bytesText(usedBytes)} used, {bytesText(freeBytes)} free
      <span class={isAlmostFull(storage) ? 'disk-bar disk-full' : 'disk-bar'} aria-hidden="true">
        <span style={{ width: `${Math.max(1, used * 100)}%` }} />
      </span>
    </p>
  )
}
