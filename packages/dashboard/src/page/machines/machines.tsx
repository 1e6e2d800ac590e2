/** The view "Machines": the state and the disk of each machine, the connections between them, and invitations. */
import type { ClusterStatus, Departures, IpfsStorage } from '@pinset/interface'
import { copyToleranceText, countText, mustStayTexts, nameOf, spaceOf, storageText } from '@pinset/model'
import type { JSX } from 'preact'

import { cluster, session } from '../app.ts'
import { DialogButton, openDialog } from '../parts/dialog.tsx'
import { Button, withCode } from '../parts/elements.tsx'
import { useReading } from '../parts/hooks.ts'
import { Icon, StateMark } from '../parts/icons.tsx'
import { client } from '../session.ts'
import { isAlmostFull } from '../summary.ts'
import { fullSentence } from '../text.ts'
import { AddMachine } from './add-machine.tsx'
import { type Condition, conditionsOf } from './conditions.ts'
import { ConnectionPicture } from './connection-picture.tsx'
import { Follows } from './follows.tsx'
import { Invite, OpenInvitations } from './invitations.tsx'
import { Publications } from './publications.tsx'
import { RaftTable } from './raft-table.tsx'
import { RemoveMachine } from './remove-machine.tsx'

/** Changes of the connections have no events. */
const REFRESH_MS = 3000
/** Each verdict asks all machines. */
const DEPARTURES_MS = 10_000

export function Machines({ status }: { readonly status: ClusterStatus }): JSX.Element {
  useReading((signal) => cluster.readStatus(signal), { everyMs: REFRESH_MS })
  const invite = (): void => openDialog(<Invite />)
  const conditions = conditionsOf({ status, peers: cluster.peers.value })
  const { tolerates, members: verdicts = [] } = useDepartures(status) ?? {}

  return (
    <div class="view machines">
      <section aria-label="Machines">
        <div class="view-top row wraps spread">
          <h2>{countText(conditions.length, 'machine')}</h2>
          {session.may('admin') && (
            <div class="row wraps">
              <DialogButton label="Add by address" look="link" form={<AddMachine />} />
              <Button label="Invite a machine" icon="plus" disabled={cluster.isBlocked.value} onClick={invite} />
            </div>
          )}
        </div>
        <ul class="rows card">
          {conditions.map((condition) => (
            <Machine key={condition.member.peerId} {...condition} verdicts={verdicts} />
          ))}
        </ul>
        {tolerates?.copies !== undefined && (
          <p class="machines-tolerance small">{fullSentence(copyToleranceText(tolerates.copies))}</p>
        )}
        {session.may('admin') && <OpenInvitations />}
        {session.user.value.seesAllOwners && <Publications everyMs={REFRESH_MS} />}
        {session.user.value.seesAllOwners && <Follows everyMs={REFRESH_MS} />}
      </section>
      {conditions.length > 1 && <ConnectionPicture status={status} conditions={conditions} />}
      {status.relation === 'member' && <RaftTable status={status} everyMs={REFRESH_MS} />}
    </div>
  )
}

/** Reads which machines can be taken away safely. Undefined: not known now, or there is no other machine. */
function useDepartures({ relation, members }: ClusterStatus): Departures | undefined {
  const hasOthers = relation === 'member' && members.length > 1
  const key = [relation, ...members.map(({ peerId, reachable }) => `${peerId} ${reachable}`)].join()
  const read = async (signal: AbortSignal): Promise<Departures | undefined> =>
    hasOthers ? await client.departures({ signal }) : undefined

  const { value, error } = useReading(read, { key, everyMs: DEPARTURES_MS })
  return error === undefined ? value : undefined
}

interface MachineProps extends Condition {
  readonly verdicts: Departures['members']
}

function Machine({ member, level, mark, text, advice, verdicts }: MachineProps): JSX.Element {
  const [mustStay] = mustStayTexts(verdicts.filter(({ peerId }) => peerId === member.peerId))
  const storage = member.reachable ? (cluster.peers.value.get(member.peerId)?.storage ?? null) : null
  const notes = [member.site, member.wanted === 'learner' && 'no vote', member.mayBeAway && 'may be away']
  return (
    <li class={`machine level-${level}`}>
      <div class="row wraps">
        <h3 dir="auto">{nameOf(member)}</h3>
        {member.peerId === cluster.status.value?.leader && (
          <span
            class="tag tag-good"
            title="This machine puts all changes in order. If it stops, the others choose a new leader."
          >
            <Icon name="crown" size={14} /> Leader
          </span>
        )}
        {notes.some(Boolean) && <span class="machine-notes">{notes.filter(Boolean).join(', ')}</span>}
      </div>
      <p class="machine-state row">
        <StateMark mark={mark} /> {text}
      </p>
      {storage !== null && <Disk {...storage} />}
      {advice !== undefined && <p class="machine-advice small">{withCode(advice)}</p>}
      {mustStay !== undefined && <p class="machine-advice small">{withCode(`${mustStay}.`)}</p>}
      {session.may('admin') && cluster.members.value.length > 1 && (
        <DialogButton
          label="Remove"
          look="link"
          aria-label={`Remove ${nameOf(member)}`}
          form={<RemoveMachine member={member} />}
        />
      )}
    </li>
  )
}

function Disk(storage: IpfsStorage): JSX.Element {
  const { pinnedBytes, capacityBytes } = spaceOf(storage)
  const percentOf = (bytes: number): number => (100 * bytes) / Math.max(1, capacityBytes)

  return (
    <p class="disk">
      {Math.floor(percentOf(pinnedBytes))} % full: {storageText(storage)}
      <span class={isAlmostFull(storage) ? 'disk-bar disk-full' : 'disk-bar'} aria-hidden="true">
        <span style={{ width: `${percentOf(pinnedBytes)}%` }} />
        <span class="disk-reclaimable" style={{ width: `${percentOf(storage.usedBytes - pinnedBytes)}%` }} />
      </span>
    </p>
  )
}
