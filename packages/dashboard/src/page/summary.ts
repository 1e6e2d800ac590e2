/** The sentence at the top of the page: is everything safe, and if not, what should the person do? */
import { advise } from '@pinset/endpoints'
import type {
  ClusterStatus,
  CopyCounts,
  Departures,
  FeatureProblem,
  IpfsStorage,
  MemberStatus,
  PeerId,
  PeerInfo,
} from '@pinset/interface'
import {
  absenceText,
  bytesText,
  copyToleranceText,
  countNodes,
  countProgress,
  countText,
  damageText,
  findSharedNodes,
  isSpare,
  isWorking,
  nameOf,
  numberText,
  obstacleTexts,
  type PeerOnNode,
  sharedNodeText,
  silentNames,
  spaceOf,
  sumBy,
} from '@pinset/model'

import { allOf, byName, fullSentence, homeText, machinesText, oneOf, timeText } from './text.ts'

/** `good`: nothing to do. `busy`: wait. `warning`: do something soon. `problem`: something does not work now. */
export type Tone = 'good' | 'busy' | 'warning' | 'problem'

export interface Summary {
  readonly tone: Tone
  readonly title: string
  /** Commands are between backquotes. */
  readonly detail: string
  /** True if the person may want to see the pins that are not complete. */
  readonly isAboutPins?: true
}

export interface Known {
  readonly status: ClusterStatus
  /** What each member says about itself. `pins` is null if it does not answer. */
  readonly peers: ReadonlyMap<PeerId, PeerInfo>
  /** Undefined: not known yet. */
  readonly copies: CopyCounts | undefined
  readonly departures: Pick<Departures, 'tolerates' | 'hasUnreachablePins'> | undefined
}

/** Describes only the most urgent state. Each `describe…` function returns undefined if its state does not apply. */
export function summaryOf({ status: { members, ...rest }, peers, copies, departures }: Known): Summary {
  const status = { ...rest, members: byName(members.filter((member) => member.reachable || !isSpare(member))) }
  const off = status.members.filter(({ reachable }) => !reachable)
  const reported = countStoredPins(status, peers)
  // Machines count each shard as a pin.
  const stored = { ...reported, count: copies?.total ?? reported.count }

  return (
    describeBlock(status) ??
    describeUnreachablePins(status, peers, copies) ??
    (off.length > 0 ? describeMissingMachines(status, off, stored, copies) : undefined) ??
    describeStuckMachines(status) ??
    (status.leader === null ? ELECTION : undefined) ??
    describeSilentMachine(status, peers) ??
    describeWriteError(status, peers) ??
    describeDisconnection(status) ??
    describeDamage(status, peers) ??
    (departures?.hasUnreachablePins === true ? LOST_CONTENT : undefined) ??
    (copies?.hasRemovedHolder === true ? REMOVED_HOLDER : undefined) ??
    describeFullDisks(status, peers) ??
    (copies === undefined ? CONNECTING : describeIncompletePins(members, stored, copies)) ??
    (findHold(status) === undefined ? undefined : ON_HOLD) ??
    describeSharedNode(stored) ??
    describeOnlyMachine(members, stored, copies) ??
    describeCompletePins(status, stored, departures?.tolerates)
  )
}

const good = (title: string, detail: string): Summary => ({ tone: 'good', title, detail })
const problem = (title: string, detail: string): Summary => ({ tone: 'problem', title, detail })

/** Before the machines have said what they have. */
export const CONNECTING: Summary = { tone: 'busy', title: 'Connecting to the cluster', detail: '' }

const ELECTION: Summary = {
  tone: 'busy',
  title: 'The machines are choosing a leader',
  detail: 'This takes a few seconds. Until then, nothing can be added or removed.',
}

const LOST_CONTENT: Summary = {
  tone: 'problem',
  title: 'Some pins have no reachable copy',
  detail: 'No machine that answers has all their content. If all machines run, add the same files again.',
  isAboutPins: true,
}

const REMOVED_HOLDER: Summary = {
  tone: 'warning',
  title: 'The copies of a removed machine are not replaced yet',
  detail: 'If this does not change, add a machine, or make room on the others.',
  isAboutPins: true,
}

const ON_HOLD: Summary = {
  tone: 'warning',
  title: 'Sites and links are off',
  detail: 'You can open and add files. Check them before you resume the cluster.',
}

export function findHold({ problems }: Pick<ClusterStatus, 'problems'>): FeatureProblem | undefined {
  return problems?.find(({ feature }) => feature === 'hold')
}

/** Why nothing can be written. Undefined: everything can. */
export function describeBlock(status: ClusterStatus): Summary | undefined {
  const { relation, isLeftBehind, haltedReason, members, quorum } = status
  if (relation === 'joining') {
    return problem('This machine is not in a cluster yet', 'The log of its peer says what it waits for.')
  }
  if (relation === 'removed' || isLeftBehind) {
    return problem('This machine is not in the cluster any more', fullSentence(absenceText(status, advise) ?? ''))
  }
  if (haltedReason !== null) return problem('This machine has stopped taking part', haltedReason)
  if (quorum.reachable >= quorum.size) return undefined

  const voters = members.filter(({ suffrage }) => suffrage === 'voter')
  const missing = silentNames(voters)
  const obstacles = obstacleTexts(voters)
  if (obstacles.length > 0) {
    const reasons = [...obstacles, ...missing.map((name) => `${name} does not answer; start it again`)]
    return problem('Nothing can be added or removed now', `${reasons.join('. ')}.`)
  }

  const needed = quorum.size - quorum.reachable
  const noun = voters.length < members.length ? 'voting machines' : 'machines'
  const verb = quorum.reachable === 1 ? 'answers' : 'answer'
  return problem(
    'Nothing can be added or removed now',
    `Only ${quorum.reachable} of ${voters.length} ${noun} ${verb}, and ${quorum.size} are needed. ` +
      `Start ${needed === 1 ? oneOf(missing) : `${needed} of ${allOf(missing)}`} again. You can still open what this machine has. ` +
      'A machine that runs may be cut off, for example without its relay: `pinset cluster status` shows the connections. ' +
      'If the others are lost for good, see `pinset cluster recover --help`.',
  )
}

/** The case that machines run, but cannot take the changes of the cluster. */
function describeStuckMachines({ members }: ClusterStatus): Summary | undefined {
  const texts = obstacleTexts(members.filter(({ obstacle }) => obstacle?.kind !== 'behind'))
  if (texts.length === 0) return undefined

  const who = texts.length === 1 ? 'One machine is' : `${texts.length} machines are`
  return problem(`${who} stuck`, `${texts.join('. ')}.`)
}

/** The case that some pins are only on machines that do not answer. */
function describeUnreachablePins(
  status: ClusterStatus,
  peers: Known['peers'],
  copies: Known['copies'],
): Summary | undefined {
  if (copies === undefined || copies.unreachable === 0) return undefined

  const { withoutCopy, unreachable } = copies
  const some = unreachable < withoutCopy ? numberText(unreachable) : undefined
  const subject = unreachable === 1 ? `${some ?? 'It'} is` : `${some ?? 'They'} are`

  const needed = status.members.filter(({ peerId, reachable }) => !reachable || peers.get(peerId)?.ipfs === null)
  const names = needed.map((member) => (member.reachable ? `the IPFS node of ${nameOf(member)}` : nameOf(member)))
  const writeError = describeWriteError(status, peers)
  if (names.length === 0 && writeError !== undefined) return writeError

  const advice = names.length === 0 ? '' : ` Start ${names.length > 3 ? 'these machines' : allOf(names)} again.`

  return {
    tone: 'problem',
    title: `${copies.isExact ? '' : 'At least '}${countText(withoutCopy, 'pin has', 'pins have')} no reachable copy`,
    detail: `${subject} kept only on machines that do not answer.${advice}`,
    isAboutPins: true,
  }
}

/** The case that nobody knows what some machine has. */
function describeSilentMachine({ members }: ClusterStatus, peers: Known['peers']): Summary | undefined {
  for (const member of members) {
    const info = peers.get(member.peerId)
    if (info === undefined) return CONNECTING

    const name = nameOf(member)
    if (info.pins === null) {
      return {
        tone: 'busy',
        title: `Waiting for ${name}`,
        detail: 'After a start, a machine needs a few seconds. If this takes longer, look at its log.',
      }
    }
    if (info.ipfs === null) {
      return { tone: 'warning', title: `The IPFS node of ${name} does not answer`, detail: info.ipfsError }
    }
  }
  return undefined
}

function describeWriteError({ members }: ClusterStatus, peers: Known['peers']): Summary | undefined {
  for (const member of members) {
    const error = peers.get(member.peerId)?.writeError
    if (error !== undefined) return problem(`${nameOf(member)} cannot store files`, fullSentence(error))
  }
  return undefined
}

function describeDisconnection({ ipfsDisconnections: [first] = [] }: ClusterStatus): Summary | undefined {
  if (first === undefined) return undefined
  return { tone: 'warning', title: 'Some machines cannot exchange files', detail: fullSentence(first.message) }
}

function describeDamage({ members }: ClusterStatus, peers: Known['peers']): Summary | undefined {
  const found = members
    .map((member) => ({ name: nameOf(member), text: damageText(peers.get(member.peerId)?.pins ?? {}) }))
    .filter(({ text }) => text !== '')
  const [first] = found
  if (first === undefined) return undefined

  return {
    tone: 'problem',
    title:
      found.length === 1
        ? `${first.name} has ${first.text}`
        : `${machinesText(found.map(({ name }) => name))} have copies to repair`,
    detail:
      'The machines repair this by themselves if another machine has the content. If none has it, add the same files again. Check the disks.',
    isAboutPins: true,
  }
}

/** Copies to a full disk fail, so the person has to know before. */
function describeFullDisks({ members }: ClusterStatus, peers: Known['peers']): Summary | undefined {
  const full = members.filter(({ peerId }) => isAlmostFull(peers.get(peerId)?.storage ?? null))
  if (full.length === 0) return undefined

  const names = machinesText(full.map(nameOf).sort())
  const [first] = full
  const moreRoom = full.length === 1 && first ? moreRoomText(peers.get(first.peerId)?.storage) : 'give them more space'
  return {
    tone: 'warning',
    title: `${names} ${full.length === 1 ? 'is' : 'are'} almost full`,
    detail: `Remove what you no longer need, and then see \`pinset ipfs gc --help\`. Or ${moreRoom}. If another machine has room, \`pinset rebalance\` moves the files that are not on all machines.`,
  }
}

function moreRoomText(storage: IpfsStorage | null | undefined): string {
  return storage?.limit === undefined ? 'use a larger disk' : `raise ${storage.limit}`
}

/** The alert `PinsetIpfsDiskNearlyFull` in `monitoring/alerts.yml` has the same limit. */
export function isAlmostFull(storage: IpfsStorage | null): boolean {
  if (storage === null) return false
  const { roomBytes, capacityBytes } = spaceOf(storage)
  return roomBytes < 0.05 * capacityBytes
}

/** What the machines that answer say about their pins. */
interface StoredPins {
  readonly count: number
  /** Some pins are not on every machine, because nobody wants that. */
  readonly isSpread: boolean
  readonly machines: readonly MachinePins[]
}

interface MachinePins extends PeerOnNode {
  readonly name: string
  readonly missing: number
  readonly failed: number
  readonly bytes: number
  readonly totalBytes: number | undefined
}

function countStoredPins({ members }: ClusterStatus, peers: Known['peers']): StoredPins {
  const known = members.flatMap((member) => {
    const info = member.reachable ? peers.get(member.peerId) : undefined
    if (info === undefined || info.pins === null) return []

    const machine = { peerId: member.peerId, ipfsPeerId: info.ipfs?.id, name: nameOf(member) }
    return { machine, counts: info.pins, ...countProgress(info.pins) }
  })

  // A machine that is behind does not know the newest pins.
  const count = Math.max(0, ...known.map(({ all }) => all))
  return {
    count,
    isSpread: known.some(({ counts }) => (counts.byStatus.remote ?? 0) > 0),
    machines: known.map(({ machine, done, failed, counts }) => ({
      ...machine,
      missing: count - done,
      failed,
      bytes: counts.arrivingBytes,
      totalBytes: counts.arrivingTotalBytes,
    })),
  }
}

function describeMissingMachines(
  { members, quorum }: ClusterStatus,
  off: readonly MemberStatus[],
  { count, isSpread, machines }: StoredPins,
  copies: Known['copies'],
): Summary {
  const names = machinesText(off.map(nameOf))
  const isOne = off.length === 1
  const sinceMs = isOne ? (off[0]?.respondedAtMs ?? null) : null

  const isKnown = count > 0 && machines.length === members.length - off.length
  const isComplete = isKnown && !isSpread && machines.every(({ missing }) => missing === 0)
  const withoutCopy = copies?.withoutCopy ?? 0
  const rest =
    withoutCopy === 0
      ? 'The others go on.'
      : `The other machines have no complete copy of ${countText(withoutCopy, 'pin')}.`

  return {
    tone: 'warning',
    title:
      sinceMs === null
        ? `${names} ${isOne ? 'does' : 'do'} not answer`
        : `${names} has not answered since ${timeText(sinceMs)}`,
    detail: [
      isComplete ? `Everything is still on ${countText(countNodes(machines), 'machine')}.` : rest,
      `Start ${off.length > 3 ? 'them' : names} again, and ${isOne ? 'it catches up by itself' : 'they catch up by themselves'}.`,
      // A full disk stops a peer, but not its process.
      `If Pinset is running there, its log says what is wrong.`,
      ...(quorum.tolerates === 0 && off.some(({ suffrage }) => suffrage === 'voter')
        ? ['If another machine stops before that, nothing can be added or removed.']
        : []),
    ].join(' '),
  }
}

/** The case that some pins are not everywhere where they should be. */
function describeIncompletePins(
  members: readonly MemberStatus[],
  { machines }: StoredPins,
  copies: CopyCounts,
): Summary | undefined {
  const waiting = machines.filter(({ missing }) => missing > 0)
  if (waiting.length === 0) return undefined

  const bytes = sumBy(waiting, (each) => each.bytes)
  // Different machines may lack different pins. `copies` knows that, but stops counting at a limit.
  const count = Math.max(copies.unfinished, ...waiting.map(({ missing }) => missing))
  const pins = countText(count, 'pin')

  // The machines search for a long time, fail and search again. For a person, this is one state.
  if (bytes === 0 && copies.withoutCopy > 0 && copies.lacksRoom !== true) {
    const isOne = copies.withoutCopy === 1
    const away = silentNames(members)
    return {
      tone: away.length === 0 ? 'busy' : 'warning',
      title: `Looking for the content of ${copies.isExact ? countText(copies.withoutCopy, 'pin') : pins}`,
      detail:
        `No machine ${away.length === 0 ? '' : 'that answers '}has ${isOne ? 'it' : 'all of it'} yet. ` +
        `${away.length === 0 ? '' : `It may be on ${oneOf(away)}. `}Open ${isOne ? 'the pin' : 'one of the pins'} to see what you can do.`,
      isAboutPins: true,
    }
  }

  const failing = machines.filter(({ failed }) => failed > 0)
  if (failing.length > 0) {
    const failed = Math.max(copies.failed, ...failing.map((each) => each.failed))
    const isRestComplete = machines.every((each) => each.missing === each.failed)
    return {
      tone: 'warning',
      title: `${machinesText(failing.map(({ name }) => name))} cannot get ${countText(failed, 'pin')}`,
      detail: `${isRestComplete ? 'Everything else is safe. ' : ''}Open ${failed === 1 ? 'it' : 'one of them'} to see the reason.`,
      isAboutPins: true,
    }
  }

  const target = waiting.length === members.length ? 'all machines' : machinesText(waiting.map(({ name }) => name))
  const totalBytes = sumBy(waiting, (each) => each.totalBytes ?? Number.NaN)
  const arrived = Number.isNaN(totalBytes) ? bytesText(bytes) : `${bytesText(bytes)} of ${bytesText(totalBytes)}`
  return {
    tone: 'busy',
    title: `Copying ${pins} to ${target}`,
    detail: `You can go on working.${bytes === 0 ? '' : ` ${arrived} has arrived.`}`,
    isAboutPins: true,
  }
}

function describeSharedNode({ machines }: StoredPins): Summary | undefined {
  const [sharing] = findSharedNodes(machines)
  if (sharing === undefined) return undefined

  const detail = 'So they keep only one copy together. Give each of them an IPFS node on its own disk.'
  return { tone: 'warning', title: sharedNodeText(sharing), detail }
}

/** The case that all other machines are away. */
function describeOnlyMachine(
  members: readonly MemberStatus[],
  { count }: StoredPins,
  copies: Known['copies'],
): Summary | undefined {
  const [here, ...others] = members.filter(({ reachable }) => reachable).map(nameOf)
  const away = silentNames(members)
  if (others.length > 0 || away.length === 0 || count === 0) return undefined

  const absence = `${machinesText(away)} ${away.length === 1 ? 'is' : 'are'} away`
  const { onOneDisk = 0 } = copies ?? {}
  if (onOneDisk === 0) return good('Everything is on this machine', `${countText(count, 'pin')}. ${absence}.`)

  return {
    tone: 'warning',
    title: `${countText(onOneDisk, 'pin is', 'pins are')} reachable only on ${here}`,
    detail: `${absence}, and may lack recent changes. Keep your own copy of new files, or start ${oneOf(away)}.`,
  }
}

const INVITE = 'To survive a broken disk, add two more machines: `pinset invite`'

function describeCompletePins(
  status: ClusterStatus,
  { count, isSpread }: StoredPins,
  tolerates: Departures['tolerates'] | undefined,
): Summary {
  const { members } = status
  const relayed = relayWarning(status)
  const machines = members.length
  if (count === 0) {
    const all = machines === 2 ? 'Both machines' : `All ${machines} machines`
    const title = machines === 1 ? 'This machine is ready' : `${all} are ready`
    return good(title, machines === 1 ? INVITE : `New files and folders are kept on ${homeText(status)}.${relayed}`)
  }

  const pins = countText(count, 'pin', 'pins, counting all versions')
  if (machines === 1) return good('Everything is on this machine', `${pins}. ${INVITE}`)

  const { votes = 0, copies } = tolerates ?? {}
  const forFiles = copies === undefined ? '' : ` ${fullSentence(copyToleranceText(copies))}`
  const spread = `${pins}. Some are not on all machines. Open a pin to see where it is.${forFiles}${relayed}`
  if (isSpread) return good('Everything has all of its copies', spread)

  const title = `Everything is on ${machines} of ${machines} machines`
  if (copies === undefined || copies === 0) return good(title, `${pins}.${forFiles}${relayed}`)

  const spare = Math.min(votes, copies)
  const remedy =
    relayed ||
    (machines === 2
      ? ' With a third machine, you could also go on adding then.'
      : ' But adding can stop then. `pinset cluster status` says why.')
  const advice =
    spare === 0
      ? `You can lose any machine without losing a file.${remedy}`
      : `You can lose any ${spare === 1 ? 'machine' : `${spare} machines`} and go on working.`
  return good(title, `${pins}. ${advice}`)
}

/** Begins with a space. Empty unless adding depends on a relay. */
function relayWarning({ members, quorum, connections = [] }: ClusterStatus): string {
  const relays = members.filter(({ peerId }) => connections.some(({ relay }) => relay === peerId)).map(nameOf)
  if (relays.length === 0 || quorum.tolerates > 0 || quorum.reachable <= quorum.size) return ''
  return (
    ` But some machines reach each other only through ${oneOf(relays)}, and adding can stop without it. ` +
    '`pinset cluster status` names the port to open.'
  )
}

/** What the other machines can do without this one, by the last known status. */
export function othersText(status: ClusterStatus | undefined): string {
  if (status === undefined || status.members.length < 2) return ''

  const { members, peerId, quorum } = status
  const voters = members.filter((each) => each.peerId !== peerId && isWorking(each) && each.suffrage === 'voter')
  return voters.length >= quorum.size
    ? ' The other machines go on without it.'
    : ' Until then, the other machines keep their files, but cannot add or remove anything.'
}
