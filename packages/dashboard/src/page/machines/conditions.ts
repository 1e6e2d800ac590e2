/** The state of each machine, in the words of the page. */
import type { MemberStatus, PinCounts } from '@pinset/interface'
import { countProgress, countText, damageText, isSpare, numberText, obstacleText } from '@pinset/model'

import type { Mark } from '../copies.ts'
import { isAlmostFull, type Known } from '../summary.ts'
import { byName, sentence, timeText } from '../text.ts'

/** The most urgent first. `away`: the machine is off, and the cluster does not rely on it; or this peer cannot know. */
const LEVELS = ['failed', 'warning', 'running', 'away'] as const

export interface Condition {
  readonly member: MemberStatus
  readonly level: (typeof LEVELS)[number]
  readonly mark: Mark
  readonly text: string
  /** What to do, with commands between backquotes. */
  readonly advice?: string
}

type State = Omit<Condition, 'member'>
type Machines = Pick<Known, 'status' | 'peers'>

/** The conditions of all members: the most urgent first, and then by name. */
export function conditionsOf(known: Machines): Condition[] {
  return byName(known.status.members)
    .map((member) => ({
      member,
      ...(member.reachable ? describeRunning(member, known) : describeSilent(member, known)),
    }))
    .sort((a, b) => LEVELS.indexOf(a.level) - LEVELS.indexOf(b.level))
}

export function needsAttention({ level }: Condition): boolean {
  return level === 'failed' || level === 'warning'
}

function describeSilent(member: MemberStatus, { status }: Machines): State {
  const { quorum, relation, haltedReason, peerId } = status
  if (haltedReason !== null && member.peerId === peerId) return failed('Halted', sentence(haltedReason))
  if (haltedReason !== null || relation === 'removed') return { level: 'away', mark: 'unknown', text: 'Not known here' }

  const since = member.respondedAtMs === null ? '' : ` since ${timeText(member.respondedAtMs)}`
  if (isSpare(member)) return { level: 'away', mark: 'off', text: `Away${since}` }

  const mayRemove = quorum.reachable >= quorum.size && !member.mayBeAway
  const removal = mayRemove ? ' If it is gone for good, an administrator can remove it here.' : ''
  return failed(`No answer${since}`, `Check its power and its network, and start its peer.${removal}`)
}

function describeRunning(member: MemberStatus, { status, peers }: Machines): State {
  const info = peers.get(member.peerId)
  const { obstacle } = member
  if (obstacle?.kind === 'behind') return describeLag(member, status)
  if (obstacle !== undefined) return failed('Stuck', `${obstacleText(member, obstacle)}.`)
  if (member.suffrage === 'learner' && member.wanted === 'voter') return describeLag(member, status)

  if (info === undefined) return fine('unknown', 'Running')
  if (info.pins === null) return fine('arriving', 'Starting')
  if (info.ipfs === null) return failed('Its IPFS node does not answer', sentence(info.ipfsError))
  if (info.writeError !== undefined) return failed('Cannot store files', sentence(info.writeError))

  const damage = damageText(info.pins)
  if (damage !== '') return failed(damage, 'It repairs them from other machines. Check its disk.')
  if (isAlmostFull(info.storage)) {
    return warning('Almost full', 'Remove what you no longer need, and then see `pinset ipfs gc --help`.')
  }
  return describePins(info.pins)
}

function describeLag({ matchIndex, appliedIndex }: MemberStatus, { commitIndex }: Known['status']): State {
  const lag = commitIndex - (matchIndex ?? appliedIndex ?? commitIndex)
  return fine('arriving', lag > 0 ? `Catching up, ${countText(lag, 'change')} behind` : 'Catching up')
}

function describePins(pins: PinCounts): State {
  const { all, done, failed: missing } = countProgress(pins)
  const { remote = 0 } = pins.byStatus
  const wanted = all - remote

  if (missing > 0) return warning(`${countText(missing, 'pin')} missing`, '`pinset status` shows the reason.')
  if (done < all) return fine('arriving', `${numberText(done - remote)} of ${countText(wanted, 'pin')}`)
  if (wanted === 0) return fine('done', 'Ready')
  // A number would count each shard as a pin.
  if (remote > 0) return fine('done', 'Has its share')
  return fine('done', wanted === 1 ? 'Has the pin' : `All ${countText(wanted, 'pin')}`)
}

const failed = (text: string, advice: string): State => ({ level: 'failed', mark: 'failed', text, advice })
const warning = (text: string, advice: string): State => ({ level: 'warning', mark: 'failed', text, advice })
const fine = (mark: Mark, text: string): State => ({ level: 'running', mark, text })
