/**
 * Follows the public list of another cluster. The first poll compares the whole list with the pinset, and later polls
 * only its changes.
 *
 * A new list passes four steps. The leader may crash after each of them:
 *
 * 1. Store the list as a version. The next leader records its pins, even if the source is down.
 * 2. Accept its sequence number. Now no older list can remove pins.
 * 3. Record its pins.
 * 4. Keep its proof, which the gateway passes on. So the next volunteer finds all pins of a record here.
 */
import {
  DEFAULT_PIN_OPTIONS,
  type Denylist,
  type IndexedRequest,
  MAX_CIDS_ASKED,
  type NameRecord,
  type PinRequest,
  SourceError,
} from '@pinset/interface'
import { cidText, type FoundRequest, inBatches, parseCid } from '@pinset/model'
import { readDenylist } from '@pinset/privacy'
import { originToMultiaddr } from '@pinset/sources'
import type { CID } from 'multiformats/cid'

import type { PeerParts } from '../feature.ts'
import { readHistory } from '../ipns/keys.ts'
import { diffLists, LIST_LIMITS, type ListChanges } from '../public-list/list-dag.ts'
import { parseListPath } from '../public-list/list-paths.ts'
import { type ListVersion, ListVersions } from '../public-list/list-versions.ts'
import { type Amount, Share } from '../public-list/share.ts'
import { type SharedGroup, sumRepeatedBytes } from '../public-list/shared-blocks.ts'
import { listGateways, openBlocks, resolveSource } from './name-source.ts'
import { findChange, type Poll } from './poll.ts'
import { keepProof } from './proofs.ts'
import { chooseEvictions, removeUnlisted, sumSurplusBytes, unpin } from './removals.ts'
import { alignPause, SCHEDULE_HEADER } from './schedule.ts'

/** Even the smallest quota allows a list of this size. */
const MIN_LIST_BYTES = 1 << 20

/** How the pinset differs from the volunteer's share of a list. Only valid for this root and these deny rules. */
interface Plan {
  readonly root: CID
  readonly denylist: Denylist
  /** Undefined: the follow has no quota. */
  readonly share: Share | undefined
  /** The measurement with which the share was chosen. */
  readonly shared: readonly SharedGroup[]
  /** The CIDs in the share that may have no pin. */
  readonly wanted: Set<string>
  /** The CIDs outside of the share that may have a pin, in the order in which they have left it. */
  readonly surplus: Set<string>
  /** The part of `surplus` that has left the list. The other copies stay until their space is needed. */
  readonly unlisted: Set<string>
  /** See `Poll.unfitting`. */
  readonly unfitting: number | undefined
}

/** The result of step 1. */
interface StoredList extends ListVersion {
  /** The root of the previous list. Undefined: `changes` is the whole list. */
  readonly base: CID | undefined
  readonly changes: ListChanges
}

/** For one revision of a follow, on one leader. */
export class Volunteer {
  readonly #versions: ListVersions
  /** The result of the last step 3. Undefined during this step, so a poll after an error compares the whole list. */
  #plan: Plan | undefined
  #nextPollMs = 0

  constructor(peer: Pick<PeerParts, 'cluster' | 'consensus'>, name: string) {
    this.#versions = new ListVersions(peer, name)
  }

  /** The time until the next poll. */
  get pauseMs(): number {
    return Math.max(0, this.#nextPollMs - performance.now())
  }

  /**
   * Polls the source once.
   *
   * @throws {SourceError} when the source fails, or its list is old, malformed, too large or has become empty.
   */
  async run(poll: Poll, shared: readonly SharedGroup[]): Promise<void> {
    const { unknownSizes } = await poll.usage()
    const stored = await this.#versions.newest(poll.signal)
    if (stored && !this.#findPlan(poll, stored.root)) await this.#resume(poll, stored, shared)

    const { root, records } = await this.#resolve(poll)
    const isStored = stored !== undefined && root.equals(stored.root)
    const accepted = poll.checkRecords(records, isStored)
    await poll.seeHistory(await readHistory(records))

    // Steps 1 to 4. Their order makes a crash safe.
    const list = isStored ? unchanged(stored) : await this.#store(poll, root, stored)
    await poll.see({ records: accepted })
    const plan = await this.#recordPins(poll, list, shared)
    await keepProof(poll, list.index, records)

    const surplus = await readSurplus(poll, plan)
    await removeSurplus(poll, plan, surplus)
    poll.overdue = unknownSizes - surplus.filter(lacksCopy).length
    poll.unfitting = plan.unfitting
  }

  /**
   * Repeats step 3 for the stored list, before the source is asked. So a new leader, a new quota and new deny rules
   * take effect even if the source is down.
   */
  async #resume(poll: Poll, stored: ListVersion, shared: Plan['shared']): Promise<void> {
    this.#plan = undefined
    const plan = await createPlan(poll, unchanged(stored), shared)

    const evicted = await findEvictions(poll, plan)
    if (evicted.length === 0) {
      this.#plan = await pinWanted(poll, plan)
      return
    }

    // The source may have lost its content. Until it confirms the list, no copy is removed in favor of a new pin.
    await shrinkToQuota(poll, plan)
    this.#plan = plan
  }

  /** Asks the source for its list, and sets the time of the next poll. */
  async #resolve({ peer, follow, signal }: Poll): Promise<{ root: CID; records: readonly NameRecord[] }> {
    this.#nextPollMs = performance.now() + follow.everyMs
    const { path, records } = await resolveSource(peer, follow, {
      // A routing server may know a newer list than these gateways have.
      onlyOrigins: listGateways(follow).length > 0,
      signal,
      onHeaders: (headers) => {
        this.#nextPollMs = performance.now() + alignPause(String(headers[SCHEDULE_HEADER]), follow.everyMs)
      },
    })

    const root = parseListPath(path)
    if (root === undefined) throw new SourceError('the name no longer points to a list of pins; ask its owner')
    return { root, records }
  }

  /** Step 1: fetches the blocks that differ from `base`, and pins the list as the next version. */
  async #store(poll: Poll, root: CID, base: ListVersion | undefined): Promise<StoredList> {
    const { peer, follow, signal } = poll
    const maxBytes = Math.min(LIST_LIMITS.maxBytes, Math.max(follow.maxBytes || Infinity, MIN_LIST_BYTES))

    using remote = await openBlocks(poll, root)
    using local = await peer.cluster.content.open(root, { offline: true, signal })
    const old = base && { root: base.root, get: local.getBlock }
    const changes = await diffLists(old, { root, get: remote.getBlock }, maxBytes)

    const version = await this.#versions.add({ base, changes, root, maxBytes }, signal)
    return { ...version, base: base?.root, changes }
  }

  /** Step 3: frees the space that the share needs, and records its pins. */
  async #recordPins(poll: Poll, list: StoredList, shared: Plan['shared']): Promise<Plan> {
    const before = this.#findPlan(poll, list.base)
    this.#plan = undefined
    const updated = before && (await updatePlan(before, list, shared))
    const plan = updated ?? (await createPlan(poll, list, shared))

    await unpin(poll, await findEvictions(poll, plan))
    this.#plan = await pinWanted(poll, plan)
    return this.#plan
  }

  /** Returns the last plan, if it was made for this list and the present deny rules. */
  #findPlan({ peer }: Poll, root: CID | undefined): Plan | undefined {
    const plan = this.#plan
    return plan?.root.equals(root) && plan.denylist === readDenylist(peer.consensus) ? plan : undefined
  }
}

function quotaOf({ maxBytes, maxPins }: Poll['follow']): Amount {
  return { bytes: maxBytes || Infinity, pins: maxPins || Infinity }
}

/** Records the pins of the share. The returned plan wants only the refused pins, which the next poll repeats. */
async function pinWanted(poll: Poll, plan: Plan): Promise<Plan> {
  const refused = await poll.pin(findWrites(poll, plan.wanted))
  return { ...plan, wanted: new Set(refused.map(({ cid }) => cidText(cid))) }
}

/** Returns the requests that must be removed so that the whole share fits. */
async function findEvictions(poll: Poll, plan: Plan): Promise<readonly IndexedRequest[]> {
  if (plan.share === undefined) return []
  return chooseEvictions(poll, await readSurplus(poll, plan), plan.share.room, plan.shared)
}

/** Removes only as much of the surplus as the quota demands if the follow gets no new pins. */
async function shrinkToQuota(poll: Poll, plan: Plan): Promise<void> {
  const surplus = await readSurplus(poll, plan)
  const { pins, bytes, sharedBytes = 0 } = await poll.usage()
  // The pinset may have refused the last measurement.
  const usedBytes = bytes + sharedBytes - sumRepeatedBytes(plan.shared)

  const quota = quotaOf(poll.follow)
  const surplusBytes = sumSurplusBytes(surplus, plan.shared)
  const room = { pins: quota.pins - pins + surplus.length, bytes: quota.bytes - usedBytes + surplusBytes }
  await unpin(poll, chooseEvictions(poll, surplus, room, plan.shared))
}

/** Removes the pins that have left the list long enough ago, and the listed surplus that has no copy. */
async function removeSurplus(poll: Poll, plan: Plan, surplus: readonly FoundRequest[]): Promise<void> {
  const unlisted = surplus.map(({ request }) => request).filter(({ cid }) => plan.unlisted.has(cidText(cid)))
  await removeUnlisted(poll, unlisted)
  if (poll.seen.mayHaveLostContent) return

  // A listed pin outside of the share is worth keeping, but not worth fetching.
  const lacking = surplus.filter(lacksCopy).map(({ request }) => request)
  const unwanted = lacking.filter(({ cid }) => !plan.unlisted.has(cidText(cid)))
  await unpin(poll, unwanted)
}

/** A pin gets its size with its first verified copy. */
function lacksCopy({ record }: FoundRequest): boolean {
  return record.pin.bytes === undefined
}

function unchanged(version: ListVersion): StoredList {
  return { ...version, base: version.root, changes: new Map() }
}

/** Compares the whole list with the pinset. */
async function createPlan(
  { peer, follow, owner, signal }: Poll,
  { root, base, changes }: StoredList,
  shared: Plan['shared'],
): Promise<Plan> {
  const { cluster, consensus } = peer
  using stored = await cluster.content.open(root, { offline: true, signal })
  const all = base === undefined ? changes : await diffLists(undefined, { root, get: stored.getBlock })

  const quota = quotaOf(follow)
  const share = follow.maxBytes || follow.maxPins ? new Share(consensus.status().clusterId ?? '', quota) : undefined
  const chosen = (await share?.update(all, shared)) ?? all
  const wanted = new Set(chosen.keys())

  const surplus: string[] = []
  await using view = await consensus.state({ signal })
  for await (const { cid } of view.requests({ by: 'owner', owner }, { signal })) {
    if (!wanted.has(cidText(cid))) surplus.push(cidText(cid))
  }

  const unlisted = new Set(surplus.filter((cid) => !all.has(cid)))
  const unfitting = share?.isEmpty === true && all.size > 0 ? all.size : undefined
  return {
    root,
    denylist: readDenylist(consensus),
    share,
    shared,
    unfitting,
    wanted,
    surplus: new Set(surplus.toReversed()),
    unlisted,
  }
}

/** Applies the changes of the list to the sets of `plan`. Returns undefined if the share needs the whole list. */
async function updatePlan(plan: Plan, list: StoredList, shared: Plan['shared']): Promise<Plan | undefined> {
  const { share, wanted, surplus, unlisted } = plan
  const isSame = list.changes.size === 0 && shared === plan.shared
  const changes = share === undefined || isSame ? list.changes : await share.update(list.changes, shared)
  if (changes === undefined) return undefined
  // Only the whole list tells how many pins do not fit.
  if (share?.isEmpty === true && list.changes.size > 0) return undefined

  for (const [cid, bytes] of changes) {
    const [from, to] = bytes === null ? [wanted, surplus] : [surplus, wanted]
    from.delete(cid)
    to.add(cid)
  }

  for (const [cid, bytes] of list.changes) {
    if (bytes === null && surplus.has(cid)) unlisted.add(cid)
    else unlisted.delete(cid)
  }

  return { ...plan, root: list.root, shared, unfitting: share?.isEmpty === true ? plan.unfitting : undefined }
}

/** Returns the requests outside of the share. Deletes the CIDs that have no request any more from the plan. */
async function readSurplus({ peer, owner, signal }: Poll, { surplus, unlisted }: Plan): Promise<FoundRequest[]> {
  const found: FoundRequest[] = []
  for await (const names of inBatches([...surplus], MAX_CIDS_ASKED)) {
    const cids = names.map((name) => parseCid(name))
    const { records } = await peer.consensus.find(cids, { signal })

    for (const [at, name] of names.entries()) {
      const record = records[at]
      const own = record?.requests.flatMap((request) => (request.owner === owner ? { request, record } : [])) ?? []
      if (own.length === 0) {
        surplus.delete(name)
        unlisted.delete(name)
      }
      found.push(...own)
    }
  }

  return found
}

/** Yields the requests that the wanted CIDs need. They have no visibility, so they publish no private content. */
async function* findWrites(
  { peer, follow, owner, signal }: Poll,
  wanted: Iterable<string>,
): AsyncGenerator<PinRequest> {
  const origins = listGateways(follow).map(originToMultiaddr)
  for await (const names of inBatches(wanted, MAX_CIDS_ASKED)) {
    const cids = names.map((name) => parseCid(name)).filter((cid) => !readDenylist(peer.consensus).denies(cid))
    const { records } = await peer.consensus.find(cids, { signal })
    for (const [at, cid] of cids.entries()) {
      const record = records[at]
      yield* findChange({ ...DEFAULT_PIN_OPTIONS, cid, owner, origins }, record, record?.pin.bytes === undefined)
    }
  }
}
