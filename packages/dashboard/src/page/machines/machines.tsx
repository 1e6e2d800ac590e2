/** The machines as cards: who leads, who responds, the disk and the pins. */
import { type ClusterStatus, type MemberLink, type MemberStatus, type PeerInfo } from '@pinset/interface'
import { bytesText, countText, damageText, numberText, nameOf } from '@pinset/model'
import type { JSX } from 'preact'

import { useApp } from '../app.ts'
import type { Mark } from '../copies.ts'
import { Crown, StateMark } from '../parts/icons.tsx'
import { isAlmostFull, progressOf } from '../summary.ts'
import { allOf, byName, timeText } from '../text.ts'

export function Machines(): JSX.Element | null {
  const { cluster } = useApp()
  const status = cluster.status.value
  if (status === null) return null
  const members = byName(status.members)
  return (
    <section class="machines" aria-label="Machines">
      <ul>
        {members.map((member) => (
          <Machine key={member.peerId} member={member} status={status} info={cluster.peers.value.get(member.peerId)} />
        ))}
      </ul>
    </section>
  )
}

interface MachineProps {
  readonly member: MemberStatus
  readonly status: ClusterStatus
  readonly info: PeerInfo | undefined
}

function Machine({ member, status, info }: MachineProps): JSX.Element {
  const isLeader = member.peerId === status.leader
  const canWrite = status.quorum.reachable >= status.quorum.size
  const { mark, text } = conditionOf({ member, status, info })
  return (
    <li class={`machine${member.reachable ? '' : ' machine-off'}${isLeader ? ' machine-leads' : ''}`}>
      <div class="machine-top">
        <h2 dir="auto" title={nameOf(member)}>
          {nameOf(member)}
        </h2>
        {isLeader && (
          <span
            class="leads"
            title="This machine puts all changes in order. If it stops, the others choose a new leader."
          >
            <Crown /> Leader
          </span>
        )}
      </div>
      <p class="machine-state">
        <StateMark mark={mark} size={18} /> {text}
      </p>
      {member.reachable ? <Disk info={info} /> : canWrite && !member.mayBeAway && <GoneForGood member={member} />}
      {member.reachable && <Links member={member} status={status} />}
      {member.mayBeAway && <p class="disk">May be away for weeks</p>}
      {member.wanted === 'learner' && <p class="disk">No vote: changes do not wait for this machine</p>}
    </li>
  )
}

function conditionOf({ member, status, info }: MachineProps): { readonly mark: Mark; readonly text: string } {
  const { reachable, respondedAtMs } = member
  if (!reachable)
    return { mark: 'off', text: respondedAtMs === null ? 'No answer' : `No answer since ${timeText(respondedAtMs)}` }
  if (member.suffrage === 'learner' && member.wanted === 'voter') return { mark: 'arriving', text: 'Catching up' }
  if (info === undefined) return { mark: 'unknown', text: 'Running' }
  if (info.pins === null) return { mark: 'arriving', text: 'Starting' }
  if (info.ipfs === null) return { mark: 'failed', text: 'Its IPFS node does not answer' }
  const { all, done, failed } = progressOf(info.pins)
  const { remote = 0 } = info.pins.byStatus
  const wanted = all - remote
  // The members ask each other only now and then, so a small difference says nothing.
  const behind = status.commitIndex - Math.max(member.appliedIndex ?? 0, member.matchIndex ?? 0)
  if (behind > 1000) return { mark: 'arriving', text: `${countText(behind, 'change')} behind` }
  const { damaged = 0, missing = 0 } = info.pins
  if (failed > 0 && failed === damaged + missing) return { mark: 'failed', text: damageText(info.pins) }
  if (failed > 0) return { mark: 'failed', text: `${countText(failed, 'pin')} missing` }
  if (done < all) return { mark: 'arriving', text: `${numberText(done - remote)} of ${countText(wanted, 'pin')}` }
  if (wanted === 0) return { mark: 'done', text: 'Ready' }
  if (remote > 0) return { mark: 'done', text: `Has its ${countText(wanted, 'pin')}` }
  return { mark: 'done', text: wanted === 1 ? 'Has the pin' : `All ${countText(wanted, 'pin')}` }
}

/** The links to other running machines that are not direct. */
function Links({ member, status: { links = [], members } }: Omit<MachineProps, 'info'>): JSX.Element {
  const running = new Map(members.filter(({ reachable }) => reachable).map((each) => [each.peerId, nameOf(each)]))
  const othersWith = (wanted: MemberLink['state']): string[] =>
    links
      .filter(({ peerIds, state }) => state === wanted && peerIds.includes(member.peerId))
      .flatMap(({ peerIds }) =>
        peerIds.flatMap((peerId) => (peerId === member.peerId ? [] : (running.get(peerId) ?? []))),
      )
  const text = (names: readonly string[]): string =>
    names.length > 3 ? countText(names.length, 'machine') : allOf(names.toSorted())
  const [relayed, down] = [othersWith('relayed'), othersWith('down')]
  return (
    <>
      {relayed.length > 0 && <p class="disk">Relayed link to {text(relayed)}</p>}
      {down.length > 0 && <p class="disk">No link to {text(down)}</p>}
    </>
  )
}

function GoneForGood({ member }: { readonly member: MemberStatus }): JSX.Element {
  return (
    <p class="disk">
      Gone for good? <code>pinset peers rm {nameOf(member)}</code>
    </p>
  )
}

function Disk({ info }: { readonly info: PeerInfo | undefined }): JSX.Element {
  const storage = info?.storage ?? null
  if (storage === null) return <p class="disk">{info?.pins && 'Disk: not known'}</p>
  const { usedBytes, freeBytes } = storage
  const used = usedBytes / Math.max(1, usedBytes + freeBytes)
  return (
    <div class="disk">
      <span class={isAlmostFull(storage) ? 'disk-bar disk-full' : 'disk-bar'} aria-hidden="true">
        <span style={{ width: `${Math.max(1, used * 100)}%` }} />
      </span>
      {bytesText(usedBytes)} used, {bytesText(freeBytes)} free
    </div>
  )
}
