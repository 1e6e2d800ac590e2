/** Before a peer is removed: waits until other peers have its pins and verified copies of their content. */
import {
  type AbortOptions,
  type Consensus,
  type GlobalPinInfo,
  type Member,
  NO_PROBLEM,
  NO_REVISION,
  NotFoundError,
  type PeerId,
  PeerUnreachableError,
  type PinInfo,
  type PinsetView,
  RefusedError,
  type RemovalProgress,
  type Rpc,
} from '@pinset/interface'
import {
  askLastSeen,
  canKeepCopies,
  MAX_CIDS_PER_REQUEST,
  type MemberReports,
  type PeerResponse,
} from '@pinset/members'
import {
  cidKey,
  countStatuses,
  hasCopy,
  isAllocatedTo,
  nameOf,
  SAFE_COPIES,
  take,
  UNPINNING_STATUSES,
  visibleCidsOf,
} from '@pinset/model'
import { setTimeout as sleep } from 'node:timers/promises'

import { LEAVE } from '../allocator/calls.ts'
import { CheckProgress } from './check-progress.ts'
import { runConfirmedSurvey } from './confirmed-survey.ts'
import { type CopyGroup, type CopySurvey, lacksCopy } from './copy-survey.ts'
import type { DepartureCheck } from './departure-check.ts'
import { findCreation, mayBeOnlyOnSilent } from './departure-rules.ts'
import { RemovalCheck } from './removal-check.ts'

const PAUSE_MS = 500
/** After this many calls in a row without a response, the peer counts as dead. */
const MAX_FAILURES = 3
/** A peer that has just started needs a moment before it can list its copies. */
const MAX_SURVEYS = 20
/** A message names at most this many pins. */
const MAX_NAMES = 20
/** The pause between two searches for a failed copy, and the time limit of each. */
const SEARCH_MS = 3_000
/** The removal ends if the same copy fails for this time. The leader replaces a full peer sooner, if it can. */
const MAX_FAILING_MS = 120_000

interface FailedCopy {
  /** The pin and its peer. */
  readonly key: string
  readonly problem: string
  /** As in `performance.now()`. */
  readonly sinceMs: number
}

interface MovePinsAwayComponents {
  readonly consensus: Pick<
    Consensus,
    'find' | 'followChanges' | 'leader' | 'peers' | 'state' | 'status' | 'waitForSync'
  >
  readonly reports: Pick<MemberReports, 'ask'>
  readonly rpc: Pick<Rpc, 'call'>
  /** Lists the pins and shards that have failed on some member. */
  readonly listFailedPins: (options: AbortOptions) => AsyncIterable<GlobalPinInfo>
  readonly departures: Pick<DepartureCheck, 'checkRemoval'>
}

interface MovePinsAwayOptions extends AbortOptions {
  /** The pause between two checks of the progress. */
  readonly pauseMs?: number
}

/**
 * Yields the progress, and ends when the peer can be removed without a loss of content.
 *
 * @throws {NotFoundError} when the peer is not a member.
 * @throws {RefusedError} when some pins cannot be reallocated or copied, or a dead peer may have the only copy of some
 *   content.
 * @throws {NoLeaderError} when there was no leader in time.
 */
export async function* movePinsAway(
  components: MovePinsAwayComponents,
  peerId: PeerId,
  { signal, pauseMs = PAUSE_MS }: MovePinsAwayOptions,
): AsyncGenerator<RemovalProgress, void> {
  const { consensus, departures, reports, rpc } = components
  const member = consensus.peers().membership.members.find((each) => each.peerId === peerId)
  if (member === undefined) throw new NotFoundError(`${peerId} is not a member of this cluster`)

  const name = nameOf(member)
  let failures = 0
  let failed: FailedCopy | undefined
  let nextSearchMs = performance.now() + SEARCH_MS
  const progress = new CheckProgress(components, peerId)
  await progress.measure({ signal })

  const running = new RemovalCheck(components, peerId, { isDead: false })
  for (; ; await sleep(pauseMs, undefined, { signal })) {
    await consensus.waitForSync({ signal })
    const { response } = await reports.ask(member, { signal })
    failures = response === null ? failures + 1 : 0
    // The leader gives its pins to others after the removal.
    if (failures === MAX_FAILURES) break
    if (response === null) {
      yield { pins: 0, copies: 0, ...(await progress.measure({ signal })) }
      continue
    }

    const leader = consensus.leader()
    const left = leader === null ? null : await rpc.call(leader, LEAVE, { peerId }, { signal }).catch(nullIfUnreachable)
    if (left === null) continue // The next leader moves the rest.
    if (left.problem !== NO_PROBLEM) throw cannotMove(name, left.problem)

    let copies = 0
    let objection: string | undefined
    if (left.pins === 0) {
      const lacking = waitingCopies(response) || (await running.advance(signal))
      if (lacking === 'safe' && response.revision >= left.revision) {
        if (response.hasNeverHadNode) return

        // Its IPFS node may have content that its tracker does not know yet.
        objection = await departures.checkRemoval(peerId, { signal })
        if (objection === undefined) return
      }
      copies = lacking === 'safe' ? 0 : lacking
    }

    const needsNode = response.revision === NO_REVISION || copies > 0 || objection !== undefined
    const nodeProblem =
      needsNode && !canKeepCopies(response)
        ? `${name} cannot list its copies; ${response.trackerError ?? 'start its IPFS node'}, or remove it with \`--force\`, which may lose content`
        : undefined
    if (copies > 0 && performance.now() >= nextSearchMs) {
      failed = await findFailedCopy(components, peerId, failed)
      if (failed !== undefined && performance.now() - failed.sinceMs > MAX_FAILING_MS) {
        throw new RefusedError(
          `${name} was not removed, because other peers cannot hold all of its pins. Solve this problem or add a peer, and run the command again. ${failed.problem}`,
        )
      }
      nextSearchMs = performance.now() + SEARCH_MS
    }
    yield {
      pins: left.pins,
      copies,
      ...(await progress.measure({ signal })),
      ...(failed !== undefined && { problem: failed.problem }),
      ...(objection !== undefined && { problem: `${objection}. \`pinset status\` shows the unfinished pins` }),
      ...(nodeProblem !== undefined && { problem: nodeProblem }),
    }
  }

  const dead = new RemovalCheck(components, peerId, { isDead: true })
  while ((await dead.advance(signal)) !== 'safe') {
    yield { pins: 0, copies: 0, ...(await progress.measure({ signal })) }
    await sleep(pauseMs, undefined, { signal })
  }

  for (let surveys = 1; !(await checkCopies(components, member, signal)); surveys++) {
    if (surveys === MAX_SURVEYS) {
      throw new RefusedError(
        `${name} was not removed: other peers cannot list their copies yet. See \`pinset cluster status\`, and try again`,
      )
    }
    yield { pins: 0, copies: 0, ...(await progress.measure({ signal })) }
    await sleep(pauseMs, undefined, { signal })
  }
}

function cannotMove(name: string, reason: string): RefusedError {
  return needsForce(
    `${name} was not removed, because other peers cannot hold all of its pins: ${reason.replace(/\.$/u, '')}`,
    '`--force` (HTTP: `?force=true`) removes it anyway, but may lose content',
  )
}

function needsForce(fact: string, advice: string): RefusedError {
  return new RefusedError(`${fact}. ${advice}`, { remedy: { option: 'force', fact } })
}

/** Why another peer cannot copy a pin of the leaving peer. Looks only at the first failed pins. */
async function findFailedCopy(
  components: MovePinsAwayComponents,
  leaving: PeerId,
  last: FailedCopy | undefined,
): Promise<FailedCopy | undefined> {
  const infos = components.listFailedPins({ signal: AbortSignal.timeout(SEARCH_MS) })
  // A failed search must not stop the removal.
  const first = await Array.fromAsync(take(infos, MAX_CIDS_PER_REQUEST)).catch(() => [])

  const failed = first
    .filter(({ peers }) => needsCopyOf(leaving, peers))
    .flatMap(({ cid, peers }) => peers.map((peer) => ({ ...peer, key: `${cidKey(cid)} ${peer.peerId}` })))
    .find(({ status }) => status === 'pin_error')
  if (failed === undefined) return undefined

  const { key, peerName, peerId, error } = failed
  const sinceMs = key === last?.key ? last.sinceMs : performance.now()
  return { key, sinceMs, problem: `A copy has failed on ${peerName || peerId}: ${error}` }
}

/** A failure on a further peer does not block the removal if enough others have the pin. */
function needsCopyOf(leaving: PeerId, peers: readonly PinInfo[]): boolean {
  const own = peers.find(({ peerId }) => peerId === leaving)
  if (own === undefined || !hasCopy(own)) return false

  const others = peers.filter((peer) => peer !== own && hasCopy(peer))
  return UNPINNING_STATUSES.includes(own.status) || others.length < SAFE_COPIES
}

function nullIfUnreachable(error: unknown): null {
  if (error instanceof PeerUnreachableError) return null
  throw error
}

/** Counts the copies that the leaving peer still has to hand over: those of its former pins, and its new uploads. */
function waitingCopies({ addedPins, pins }: PeerResponse): number {
  return addedPins + countStatuses(pins, UNPINNING_STATUSES)
}

/**
 * @returns false if some copies of the other peers are not known yet.
 * @throws {RefusedError} if a dead peer may have the only copy of some pins.
 */
async function checkCopies(components: MovePinsAwayComponents, dead: Member, signal?: AbortSignal): Promise<boolean> {
  const others = components.consensus.peers().membership.members.filter(({ peerId }) => peerId !== dead.peerId)
  const lastSeen = await askLastSeen(components, dead.peerId, { signal })

  const read = (survey: CopySurvey, view: PinsetView): Promise<boolean> => checkSurvey(survey, view, dead, lastSeen)
  const { result: isKnown, isConfirmed } = await runConfirmedSurvey(components, others, read, { signal })
  return isKnown && isConfirmed
}

async function checkSurvey(
  survey: CopySurvey,
  view: PinsetView,
  dead: Member,
  lastSeen: number | null,
): Promise<boolean> {
  const name = nameOf(dead)
  const expands = (sum: CopyGroup): boolean => isAllocatedTo(sum, dead.peerId) && lacksCopy(sum)

  const names: string[] = []
  const roots = new Set<string>()
  let count = 0
  for await (const group of survey.groups({ expands })) {
    const stored = group.record
    if (stored === undefined || !mayBeOnlyOnSilent(group)) continue
    if (stored.pin.bytes === undefined && lastSeen !== null && findCreation(group) > lastSeen) continue
    if (group.unconfirmed.length > 0) return false

    for (const record of await view.find(visibleCidsOf(stored))) {
      if (record === undefined || roots.has(cidKey(record.pin.cid))) continue

      const { cid, placement } = record.pin
      if (placement.kind === 'shards') roots.add(cidKey(cid))

      const labels = new Set(
        record.requests.map(({ name: pinName, owner }) => `${pinName || cid.toString()}${owner && ` of ${owner}`}`),
      )
      count += labels.size
      names.push(...[...labels].slice(0, MAX_NAMES - names.length))
    }
  }
  if (count === 0) return survey.isComplete

  const list = `${names.join(', ')}${count > names.length ? ` and ${count - names.length} more` : ''}`
  throw needsForce(
    `${name} was not removed: it does not answer, and it may have the only copy of ${count === 1 ? 'this pin' : `these ${count} pins`}: ${list}. ` +
      `Start ${name} again, so that others can copy the content`,
    'If its disk is lost, use `--force` (HTTP: `?force=true`); the pins stay, and you can add their content again',
  )
}
