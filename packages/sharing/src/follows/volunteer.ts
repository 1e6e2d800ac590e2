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
import { readDenylist } from '@pinset/cluster'
import {
  DEFAULT_PIN_OPTIONS,
  type Denylist,
  MAX_CIDS_ASKED,
  type NameRecord,
  type PinRequest,
  SourceError,
} from '@pinset/interface'
import { cidText, type FoundRequest, inBatches, parseCid } from '@pinset/model'
import { originToMultiaddr } from '@pinset/sources'
import type { CID } from 'multiformats/cid'

import type { PeerParts } from '../feature.ts'
import { readHistory } from '../ipns/keys.ts'
import { diffLists, LIST_LIMITS, type ListChanges } from '../public-list/list-dag.ts'
import { parseListPath } from '../public-list/list-paths.ts'
import { type ListVersion, ListVersions } from '../public-list/list-versions.ts'
import { type Amount, Share } from '../public-list/share.ts'
import { listGateways, openBlocks, resolveSource } from './name-source.ts'
import { findChange, type Poll } from './poll.ts'
import { keepProof } from './proofs.ts'
import { chooseEvictions, removeUnlisted, unpin } from './removals.ts'
import { alignPause, SCHEDULE_HEADER } from './schedule.ts'

/** Even the smallest quota allows a list of this size. */
const MIN_LIST_BYTES = 1 << 20

/** How the pinset differs from the share of one list, under these deny rules. */
interface Plan {
  readonly root: CID
  readonly denylist: Denylist
  /** Undefined: the follow has no quota. */
  readonly share: Share | undefined
  /** The CIDs in the share that may have no pin. */
  readonly wanted: Set<string>
  /** The CIDs outside of the share that may have a pin, in the order in which they have left it. */
  readonly surplus: Set<string>
  /** The part of `surplus` that the list lacks. Other copies go only for room. */
  readonly unlisted: Set<string>
  /** See `Poll.unfitting`. */
  readonly unfitting: number
}

/** The result of step 1. */
interface StoredList extends ListVersion {
  /** The list before it. Undefined: `changes` is the whole list. */
  readonly base: CID | undefined
  readonly changes: ListChanges
}

/** For one revision of a follow, on one leader. */
export class Volunteer {
  readonly #versions: ListVersions
  #plan: Plan | undefined
  #nextPollMs = 0

  constructor(peer: PeerParts, name: string) {
    this.#versions = new ListVersions(peer, name)
  }

  /** The time until the next poll. */
  get pauseMs(): number {
    return Math.max(0, this.#nextPollMs - performance.now())
  }

  async run(poll: Poll): Promise<void> {
    const { unknownSizes } = await poll.usage()
    const stored = await this.#versions.newest(poll.signal)
    // Neither a new leader nor a new quota has to wait for the source.
    if (stored && !this.#findPlan(poll, stored.root)) await this.#recordPins(poll, unchanged(stored), 'stored')

    const { root, records } = await this.#resolve(poll)
    const isStored = stored !== undefined && root.equals(stored.root)
    const accepted = poll.checkRecords(records, isStored)
    await poll.seeHistory(await readHistory(records))

    const list = isStored ? unchanged(stored) : await this.#store(poll, root, stored)
    await poll.see({ records: accepted })
    const plan = await this.#recordPins(poll, list, 'confirmed')
    await keepProof(poll, list.index, records)

    const surplus = await readSurplus(poll, plan)
    const unlisted = surplus.map(({ request }) => request).filter(({ cid }) => plan.unlisted.has(cidText(cid)))
    await removeUnlisted(poll, unlisted)

    // A listed pin outside of the share is worth keeping, but not worth fetching.
    const lacking = surplus.filter(({ record }) => record.pin.bytes === undefined).map(({ request }) => request)
    const unwanted = lacking.filter(({ cid }) => !plan.unlisted.has(cidText(cid)))
    if (!poll.seen.wentBack) await unpin(poll, unwanted)
    poll.overdue = unknownSizes - lacking.length
    poll.unfitting = plan.unfitting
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

  /** Step 1. */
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

  /**
   * Step 3. The next poll repeats the refused pins. After an error, it compares the whole list again.
   *
   * @param state - `stored`: the source has not confirmed the list in this poll.
   */
  async #recordPins(poll: Poll, list: StoredList, state: 'stored' | 'confirmed'): Promise<Plan> {
    const before = this.#findPlan(poll, list.base)
    this.#plan = undefined
    const plan = (before && (await updatePlan(before, list))) ?? (await createPlan(poll, list))

    const surplus = plan.share ? await readSurplus(poll, plan) : []
    const evicted = plan.share ? chooseEvictions(poll, surplus, plan.share.room) : []
    if (evicted.length > 0 && state === 'stored') {
      // The source may have lost its content. Until it confirms the list, no copy makes room for a new pin.
      await unpin(poll, chooseEvictions(poll, surplus, await findPresentRoom(poll, surplus)))
      this.#plan = plan
      return plan
    }

    await unpin(poll, evicted)
    const refused = await poll.pin(findWrites(poll, plan.wanted))

    this.#plan = { ...plan, wanted: new Set(refused.map(({ cid }) => cidText(cid))) }
    return this.#plan
  }

  #findPlan({ peer }: Poll, root: CID | undefined): Plan | undefined {
    const plan = this.#plan
    return plan?.root.equals(root) && plan.denylist === readDenylist(peer.consensus) ? plan : undefined
  }
}

function quotaOf({ maxBytes, maxPins }: Poll['follow']): Amount {
  return { bytes: maxBytes || Infinity, pins: maxPins || Infinity }
}

/** What the quota leaves for the surplus, if the follow gets no new pins. */
async function findPresentRoom(poll: Poll, surplus: readonly FoundRequest[]): Promise<Amount> {
  const quota = quotaOf(poll.follow)
  const { pins, bytes } = await poll.usage()
  const surplusBytes = surplus.reduce((sum, { record }) => sum + (record.pin.bytes ?? 0), 0)
  return { pins: quota.pins - pins + surplus.length, bytes: quota.bytes - bytes + surplusBytes }
}

function unchanged(version: ListVersion): StoredList {
  return { ...version, base: version.root, changes: new Map() }
}

/** Compares the whole list with the pinset. */
async function createPlan({ peer, follow, owner, signal }: Poll, { root, base, changes }: StoredList): Promise<Plan> {
  const { cluster, consensus } = peer
  using stored = await cluster.content.open(root, { offline: true, signal })
  const all = base === undefined ? changes : await diffLists(undefined, { root, get: stored.getBlock })

  const quota = quotaOf(follow)
  const share = follow.maxBytes || follow.maxPins ? new Share(consensus.status().clusterId ?? '', quota) : undefined
  const wanted = new Set(((await share?.update(all)) ?? all).keys())

  const surplus: string[] = []
  await using view = await consensus.state({ signal })
  for await (const { cid } of view.requests({ by: 'owner', owner }, { signal })) {
    if (!wanted.has(cidText(cid))) surplus.push(cidText(cid))
  }

  const unlisted = new Set(surplus.filter((cid) => !all.has(cid)))
  const unfitting = share?.isEmpty === true ? all.size : 0
  return {
    root,
    denylist: readDenylist(consensus),
    share,
    unfitting,
    wanted,
    surplus: new Set(surplus.toReversed()),
    unlisted,
  }
}

/** Looks only at the changes of the list. Undefined: the share needs the whole list. */
async function updatePlan(plan: Plan, list: StoredList): Promise<Plan | undefined> {
  const { share, wanted, surplus, unlisted } = plan
  const changes = share === undefined || list.changes.size === 0 ? list.changes : await share.update(list.changes)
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
  return { ...plan, root: list.root, unfitting: share?.isEmpty === true ? plan.unfitting : 0 }
}

/** The requests outside of the share. The plan forgets those that are gone. */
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

/** Without a visibility, a request never publishes private content. */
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
