/** Before a peer is removed: waits until other peers have its pins and verified copies of their content. */
import {
  type AbortOptions,
  type Consensus,
  type GlobalPinInfo,
  type Member,
  NotFoundError,
  type PeerId,
  PeerUnreachableError,
  type PinRecord,
  RefusedError,
  type RemovalProgress,
} from '@pinset/interface'
import {
  cidKey,
  countStatuses,
  FETCHING_STATUSES,
  hasCopy,
  inBatches,
  nameOf,
  take,
  UNPINNING_STATUSES,
  visibleCidsOf,
} from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { setTimeout as sleep } from 'node:timers/promises'

import { askStatus } from '../members/member-copies.ts'
import { askLastSeen } from '../monitor/last-seen.ts'
import { CheckProgress } from '../release/check-progress.ts'
import { RemovalCheck } from '../release/removal-check.ts'
import { LEAVE, MAX_CIDS_PER_REQUEST, type PeerResponse } from '../rpc/methods.ts'
import { listStoredStatuses, type StatusComponents } from '../status/pin-status.ts'

const PAUSE_MS = 500
/** After this many calls in a row without a response, the peer counts as dead. */
const MAX_FAILURES = 3
/** A message names at most this many pins. */
const MAX_NAMES = 20
/** The pause between two searches for a failed copy, and the time limit of each. */
const SEARCH_MS = 3_000

type MovePinsAwayComponents = StatusComponents & { readonly consensus: Pick<Consensus, 'leader'> }

/**
 * Yields the progress, and ends when the peer can be removed without a loss of content.
 *
 * @throws {NotFoundError} when the peer is not a member.
 * @throws {RefusedError} when some pins cannot be reallocated, or a dead peer may have the only copy of some content.
 * @throws {NoLeaderError} when there was no leader in time.
 */
export async function* movePinsAway(
  components: MovePinsAwayComponents,
  peerId: PeerId,
  { signal }: AbortOptions,
): AsyncGenerator<RemovalProgress, void> {
  const { consensus, reports, rpc } = components
  const member = consensus.peers().membership.members.find((each) => each.peerId === peerId)
  if (member === undefined) throw new NotFoundError(`${peerId} is not a member of this cluster`)

  const name = nameOf(member)
  let failures = 0
  let problem: string | undefined
  let nextSearchMs = performance.now() + SEARCH_MS
  const progress = new CheckProgress(components, peerId)
  await progress.measure({ signal })

  const running = new RemovalCheck(components, peerId, { isDead: false })
  for (; ; await sleep(PAUSE_MS, undefined, { signal })) {
    await consensus.find([], { consistency: 'linearizable', signal })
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
    if (left.problem !== '') {
      throw new RefusedError(
        `${name} was not removed, because other peers cannot hold all of its pins: ${left.problem}. To remove it anyway, use \`--force\` (HTTP: \`?force=true\`)`,
      )
    }

    let copies = 0
    if (left.pins === 0) {
      const lacking = waitingCopies(response) || (await running.advance(signal))
      if (lacking === 'safe' && response.revision >= left.revision) return
      copies = lacking === 'safe' ? 0 : lacking
    }

    const nodeProblem =
      response.ipfs === null && (response.revision === 0 || copies > 0)
        ? `${name} cannot list its copies; start its IPFS node, or remove it with \`--force\`, which may lose content`
        : undefined
    if (copies > 0 && performance.now() >= nextSearchMs) {
      problem = await findFailedCopy(components, peerId)
      nextSearchMs = performance.now() + SEARCH_MS
    }
    yield {
      pins: left.pins,
      copies,
      ...(await progress.measure({ signal })),
      ...(problem !== undefined && { problem }),
      ...(nodeProblem !== undefined && { problem: nodeProblem }),
    }
  }

  const dead = new RemovalCheck(components, peerId, { isDead: true })
  while ((await dead.advance(signal)) !== 'safe') {
    yield { pins: 0, copies: 0, ...(await progress.measure({ signal })) }
    await sleep(PAUSE_MS, undefined, { signal })
  }

  await checkCopies(components, member, signal)
}

/** Why another peer cannot copy a pin of the leaving peer. Looks only at the first failed pins. */
async function findFailedCopy(components: StatusComponents, leaving: PeerId): Promise<string | undefined> {
  const infos = listStoredStatuses(components, { statuses: ['pin_error'], signal: AbortSignal.timeout(SEARCH_MS) })
  // The result is only a hint for the user, so a failed search must not stop the removal.
  const first = await Array.fromAsync(take(infos, MAX_CIDS_PER_REQUEST)).catch(() => [])

  const failed = first
    .filter(({ peers }) => peers.some((peer) => peer.peerId === leaving && hasCopy(peer)))
    .flatMap(({ peers }) => peers)
    .find(({ status }) => status === 'pin_error')
  return failed && `A copy has failed on ${failed.peerName || failed.peerId}: ${failed.error}`
}

function nullIfUnreachable(error: unknown): null {
  if (error instanceof PeerUnreachableError) return null
  throw error
}

/** Counts the copies that the leaving peer still has to hand over: those of its former pins, and its new uploads. */
function waitingCopies({ addedPins, pins }: PeerResponse): number {
  return addedPins + countStatuses(pins, UNPINNING_STATUSES)
}

/** @throws {RefusedError} if a dead peer may have the only copy of some pins. */
async function checkCopies(components: StatusComponents, dead: Member, signal?: AbortSignal): Promise<void> {
  const { consensus, rpc } = components
  const { peerId } = dead
  const name = nameOf(dead)
  let others = consensus.peers().membership.members.filter((member) => member.peerId !== peerId)
  const lastSeen = await askLastSeen(components, peerId, { signal })

  const names: string[] = []
  const roots = new Set<string>()
  let count = 0
  for await (const cids of inBatches(pinsWithoutOtherCopy(components, peerId, signal), MAX_CIDS_PER_REQUEST)) {
    const responses = await Promise.all(
      others.map((member) => askStatus(rpc, member.peerId, cids, { isRecordEnough: true, signal })),
    )
    others = others.filter((_, at) => responses[at]?.error === undefined)
    const neverFound = new Set(
      cids.filter((_, at) => responses.some(({ results }) => results[at]?.isNeverFound)).map(cidKey),
    )

    const { records } = await consensus.find(cids, { signal })
    const visible = records.flatMap((record) => (record === undefined ? [] : visibleCidsOf(record)))
    for (const record of (await consensus.find(visible, { signal })).records) {
      if (record === undefined || roots.has(cidKey(record.pin.cid))) continue

      const { cid, bytes, placement } = record.pin
      if (placement.kind === 'shards') roots.add(cidKey(cid))
      // A pin has a size if it was uploaded, or if a peer has had all of it.
      if (bytes === undefined && (neverFound.has(cidKey(cid)) || isMadeAfter(record, lastSeen))) continue

      const labels = new Set(
        record.requests.map(({ name: pinName, owner }) => `${pinName || cid.toString()}${owner && ` of ${owner}`}`),
      )
      count += labels.size
      names.push(...[...labels].slice(0, MAX_NAMES - names.length))
    }
  }
  if (count === 0) return

  const list = `${names.join(', ')}${count > names.length ? ` and ${count - names.length} more` : ''}`
  throw new RefusedError(
    `${name} was not removed: it does not answer, and it may have the only copy of ${count === 1 ? 'this pin' : `these ${count} pins`}: ${list}. ` +
      `Start ${name} again, so that others can copy the content. If its disk is lost, use \`--force\` (HTTP: \`?force=true\`); the pins stay, and you can add their content again`,
  )
}

function isMadeAfter({ modifiedIndex, createdIndex = modifiedIndex }: PinRecord, index: number | null): boolean {
  return index !== null && createdIndex > index
}

/**
 * Pins that no other peer has. They include pins that are allocated to other peers, because this peer may have uploaded
 * or held them.
 */
async function* pinsWithoutOtherCopy(
  components: StatusComponents,
  peerId: PeerId,
  signal?: AbortSignal,
): AsyncGenerator<CID> {
  const listings = [
    { infos: listStoredStatuses(components, { statuses: FETCHING_STATUSES, signal }), isAllocated: false },
  ]
  // The other peers may not look for the content of pins that this peer has to hold.
  if (await holdsPins(components.consensus, peerId)) {
    listings.push({ infos: listStoredStatuses(components, { signal }), isAllocated: true })
  }

  for (const { infos, isAllocated } of listings) {
    for await (const info of infos) {
      if (info.allocations.includes(peerId) === isAllocated && !isOnOther(info, peerId)) yield info.cid
    }
  }
}

async function holdsPins(consensus: Pick<Consensus, 'state'>, peerId: PeerId): Promise<boolean> {
  await using view = await consensus.state()
  return view.held(peerId).allocated > 0
}

function isOnOther({ peers }: GlobalPinInfo, peerId: PeerId): boolean {
  return peers.some((peer) => peer.peerId !== peerId && hasCopy(peer))
}
