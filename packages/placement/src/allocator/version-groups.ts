/**
 * Runs on the leader: finds the versions of a name that share blocks, and their size together. For a sharded name,
 * these are the versions of each shard. A whole version joins all shards that share its blocks into one group.
 *
 * A name proves nothing, because it may be a label for unrelated pins. So the members compare the content.
 */
import {
  type Consensus,
  type Logger,
  MAX_OVERLAP_ROOTS,
  MAX_SHARDS,
  type OverlapGroup,
  type OwnedName,
  type PeerId,
  type Pin,
  type PinRecord,
  type Rpc,
  SHARD_OWNER,
  UNNAMED,
} from '@pinset/interface'
import { askOverlap } from '@pinset/members'
import { allocationsOf, cidKey, isAllocatedTo, rootsOfShard, shardsOf, splitList, sumBy, take } from '@pinset/model'
import type { Clock } from '@pinset/replica/internal'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

/** Limit the memory. Further pins move alone. */
const MAX_NAMES = 50_000
const MAX_GROUPED_PINS = 500_000
const MAX_VERSIONS = 10_000
/** A pin joins a group that has this part of its bytes. */
const MIN_SHARED_SHARE = 0.05
/** Versions of up to this size move alone, because copying them costs less than finding their group. */
const MIN_GROUPED_BYTES = 64 << 10
/** How long a repair waits for a member. When it has waited this long in all, it groups only large versions. */
const REPAIR_MS = 30_000
const REBALANCE_MS = 600_000
const LARGE_VERSION_BYTES = 16 << 20
const PAGE_PINS = 256

export interface VersionGroupsComponents {
  readonly consensus: Pick<Consensus, 'state'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly clock: Clock
  readonly logger: Logger
}

/** Pins of one name that share blocks, and have the same factors and preferred peers. They move together. */
export interface VersionGroup {
  /** Shared blocks count once. */
  readonly bytes: number
  /** The bytes that each peer with some versions needs for the others. Whoever reserves them lowers this. */
  readonly lacking: Map<PeerId, number>
  /** The comparison has failed, so the group has all pins of the name with the same peers, and its size is a guess. */
  readonly isUncompared?: boolean
}

/** Undefined: the pin moves alone. */
export type FindGroup = (record: PinRecord) => VersionGroup | undefined

/** Finds the groups of these pins. */
export type GroupSearch = (records: readonly PinRecord[]) => Promise<FindGroup>

export interface GroupOptions {
  /** The members that can be asked. */
  readonly listMembers: () => readonly PeerId[]
  readonly signal: AbortSignal
}

interface Search extends GroupOptions {
  /** By `cidKey`. A pin with several names belongs to the first one. */
  readonly groups: Map<string, VersionGroup>
  readonly timeoutMs: number
}

/** For each pin: its bytes that are in earlier pins of the list, by the first of these pins. */
type Sharing = Map<Pin, Map<Pin, number>>

/** The bytes that this peer must fetch to have all versions of the group. */
export function lackingBytes({ bytes, lacking }: VersionGroup, peerId: PeerId): number {
  return lacking.get(peerId) ?? bytes
}

/** Call this after each move, so that the next versions need no room for the same blocks. */
export function subtractReserved(group: VersionGroup, reserved: ReadonlyMap<PeerId, number>): void {
  for (const [peerId, bytes] of reserved) group.lacking.set(peerId, Math.max(0, lackingBytes(group, peerId) - bytes))
}

export class VersionGroups {
  readonly #components: VersionGroupsComponents

  constructor(components: VersionGroupsComponents) {
    this.#components = components
  }

  /** Reads the index of names, and the pins of each name with several versions. */
  async findAll({ listMembers, signal }: GroupOptions): Promise<FindGroup> {
    const search: Search = { groups: new Map(), listMembers, timeoutMs: REBALANCE_MS, signal }
    for (const name of await this.#findRepeatedNames(signal)) await this.#group(name, search)
    return createFinder(search)
  }

  /**
   * For one repair. The function reads only the names of the given pins, and remembers their groups for its next calls.
   */
  createSearch({ listMembers, signal }: GroupOptions): GroupSearch {
    const { clock } = this.#components
    const search: Search = { groups: new Map(), listMembers, timeoutMs: REPAIR_MS, signal }
    // With `max`, each search would allocate the whole cache at once.
    const seen = new LRUCache<string, true>({ maxSize: MAX_NAMES, sizeCalculation: () => 1 })
    let waitedMs = 0

    return async (records) => {
      const sinceMs = clock.nowMs()
      const minBytes = waitedMs < REPAIR_MS ? MIN_GROUPED_BYTES : LARGE_VERSION_BYTES
      const roots = await this.#read(records.flatMap((record) => rootsOfShard(record).slice(-1)))
      const large = [...records, ...roots].filter(({ pin }) => (pin.bytes ?? 0) > minBytes)

      for (const name of large.flatMap(({ requests }) => requests.filter(isVersion))) {
        if (seen.has(nameKey(name))) continue
        seen.set(nameKey(name), true)
        await this.#group(name, search)
      }
      waitedMs += clock.nowMs() - sinceMs
      return createFinder(search)
    }
  }

  async #findRepeatedNames(signal: AbortSignal): Promise<Iterable<OwnedName>> {
    await using view = await this.#components.consensus.state({ signal })
    const names = new Map<string, OwnedName>()
    let previous: string | undefined
    for await (const request of view.requests({ by: 'name' }, { signal })) {
      const key = nameKey(request)
      if (key === previous && isVersion(request)) names.set(key, request)
      if (names.size === MAX_NAMES) break
      previous = key
    }
    return names.values()
  }

  async #group(name: OwnedName, search: Search): Promise<void> {
    const { groups, signal } = search
    signal.throwIfAborted()
    if (groups.size >= MAX_GROUPED_PINS) return

    const versions = await this.#readVersions(name)
    if (versions.every(({ pin }) => (pin.bytes ?? 0) <= MIN_GROUPED_BYTES)) return

    // Whole versions come first, so that the shards of later versions join them.
    const shards = await this.#read(versions.flatMap(({ pin }) => shardsOf(pin)?.slice(1) ?? []))
    const open = [...versions, ...shards]
      .map(({ pin }) => pin)
      .filter((pin) => isComparable(pin) && !groups.has(cidKey(pin.cid)))
    for (const pins of Map.groupBy(open, rulesKey).values()) {
      if (pins.length < 2) continue

      const sharing = await this.#compare(pins, search)
      if (sharing === undefined) {
        this.#components.logger.warn('No peer could compare the versions of a name', {
          owner: name.owner,
          name: name.name,
        })
      }
      const found = sharing === undefined ? guessGroups(pins, versions[0]?.pin) : joinPins(pins, sharing)
      for (const [{ cid }, group] of found) groups.set(cidKey(cid), group)
    }
  }

  /** The newest first. Empty if there is only one. */
  async #readVersions({ owner, name }: OwnedName): Promise<readonly PinRecord[]> {
    await using view = await this.#components.consensus.state()
    const versions = await Array.fromAsync(take(view.requests({ by: 'name', owner, name }), MAX_VERSIONS))
    return versions.length < 2 ? [] : await this.#read(versions.map(({ cid }) => cid))
  }

  async #read(cids: readonly CID[]): Promise<readonly PinRecord[]> {
    if (cids.length === 0) return []

    await using view = await this.#components.consensus.state()
    const records: PinRecord[] = []
    for (const page of splitList([...new Map(cids.map((cid) => [cidKey(cid), cid])).values()], PAGE_PINS)) {
      records.push(...(await view.find(page)).filter((record) => record !== undefined))
    }
    return records
  }

  /**
   * Each member sees only what it stores, so the largest overlap of a pin counts. In a move, any member may have it.
   *
   * @returns undefined if all asked peers of some pin have failed.
   */
  async #compare(pins: readonly Pin[], search: Search): Promise<Sharing | undefined> {
    const best: Sharing = new Map()
    const total = (shared: Map<Pin, number> | undefined): number => sumBy(shared?.values() ?? [], Number)

    // The first pins are in each call, so that they connect the others.
    const older = splitList(pins.slice(MAX_SHARDS), MAX_OVERLAP_ROOTS - MAX_SHARDS)
    for (const page of older.length === 0 ? [[]] : older) {
      const asked = [...pins.slice(0, MAX_SHARDS), ...page]
      const responses = await this.#askAll(asked, search)
      for (const pin of asked) {
        const own = [...responses].filter(([peerId]) => isAllocatedTo(pin, peerId))
        if (own.length > 0 && own.every(([, overlap]) => overlap === undefined)) return undefined
      }

      for (const [pin, shared] of [...responses.values()].flatMap((overlap = []) => [...toSharing(asked, overlap)])) {
        if (total(shared) > total(best.get(pin))) best.set(pin, shared)
      }
    }
    return best
  }

  /** One member is enough if it has all pins. */
  async #askAll(pins: readonly Pin[], search: Search): Promise<Map<PeerId, readonly OverlapGroup[] | undefined>> {
    const members = search.listMembers()
    const responses = new Map<PeerId, readonly OverlapGroup[] | undefined>()
    const ask = async (peerId: PeerId): Promise<void> =>
      void responses.set(peerId, await this.#ask(peerId, pins, search))

    const first = members.find((peerId) => pins.every((pin) => isAllocatedTo(pin, peerId)))
    if (first !== undefined) {
      await ask(first)
      const storedBytes = sumBy(responses.get(first) ?? [], ({ roots, bytes }) => roots.length * bytes)
      if (storedBytes >= sumBy(pins, ({ bytes = 0 }) => bytes)) return responses
    }
    await Promise.all(members.filter((peerId) => peerId !== first).map(ask))
    return responses
  }

  async #ask(
    peerId: PeerId,
    pins: readonly Pin[],
    { timeoutMs, signal }: Search,
  ): Promise<readonly OverlapGroup[] | undefined> {
    const { clock, rpc } = this.#components
    const late = new AbortController()
    const cancel = clock.setTimer(timeoutMs, () => late.abort())
    const inTime = AbortSignal.any([signal, late.signal])
    const overlap = await askOverlap(
      rpc,
      peerId,
      pins.map(({ cid }) => cid),
      { signal: inTime },
    ).catch(() => undefined)
    cancel()

    signal.throwIfAborted()
    return overlap
  }
}

function createFinder({ groups }: Search): FindGroup {
  return ({ pin }) => (groups.size === 0 ? undefined : groups.get(cidKey(pin.cid)))
}

function toSharing(pins: readonly Pin[], overlap: readonly OverlapGroup[]): Sharing {
  const sharing: Sharing = new Map()
  for (const { roots, bytes } of overlap) {
    const [first, ...later] = roots.map((at) => pins[at] as Pin)
    if (first === undefined) continue

    for (const pin of later) {
      const shared = sharing.get(pin) ?? new Map<Pin, number>()
      sharing.set(pin, shared.set(first, (shared.get(first) ?? 0) + bytes))
    }
  }
  return sharing
}

/** Yields the group of each pin that has one. */
function* joinPins(pins: readonly Pin[], sharing: Sharing): Generator<readonly [Pin, VersionGroup]> {
  const families = new Map<Pin, Pin[]>()
  const addedBytes = new Map<Pin, number>()
  for (const pin of pins) {
    const { bytes = 0 } = pin
    const related = Array.from(
      Map.groupBy(sharing.get(pin) ?? [], ([other]) => families.get(other) ?? []),
      ([family, shared]) => ({ family, sharedBytes: sumBy(shared, ([, each]) => each) }),
    )
    const joined = related.filter(({ sharedBytes }) => sharedBytes >= MIN_SHARED_SHARE * bytes)
    addedBytes.set(pin, Math.max(0, bytes - sumBy(joined, ({ sharedBytes }) => sharedBytes)))

    const [family = [], ...others] = joined.map((each) => each.family)
    for (const member of [...others.flat(), pin]) {
      family.push(member)
      families.set(member, family)
    }
  }

  for (const family of new Set(families.values())) {
    if (family.length < 2) continue
    const group = toGroup(family, addedBytes)
    for (const pin of family) yield [pin, group]
  }
}

/** Pins with the same peers stay together, and count like their part of the newest version. */
function* guessGroups(pins: readonly Pin[], newest: Pin | undefined): Generator<readonly [Pin, VersionGroup]> {
  const newestShards = new Set(shardsOf(newest)?.map(cidKey))
  for (const family of Map.groupBy(pins, (pin) => allocationsOf(pin).join()).values()) {
    const newestBytes = sumBy(family, ({ cid, bytes = 0 }) => (newestShards.has(cidKey(cid)) ? bytes : 0))
    const bytes = family.reduce((most, pin) => Math.max(most, pin.bytes ?? 0), newestBytes)
    const group = { bytes, lacking: new Map(allocationsOf(family[0]).map((peerId) => [peerId, 0])), isUncompared: true }
    for (const pin of family) yield [pin, group]
  }
}

/** @param addedBytes - what each pin adds to the pins before it. */
function toGroup(pins: readonly Pin[], addedBytes: ReadonlyMap<Pin, number>): VersionGroup {
  const bytes = sumBy(pins, (pin) => addedBytes.get(pin) ?? 0)
  const lacking = new Map<PeerId, number>()
  for (const pin of pins) {
    for (const peerId of allocationsOf(pin)) {
      const storedBytes = (lacking.has(peerId) ? addedBytes.get(pin) : pin.bytes) ?? 0
      lacking.set(peerId, Math.max(0, (lacking.get(peerId) ?? bytes) - storedBytes))
    }
  }
  return { bytes, lacking }
}

/** Nobody has the content of a pin without a size. */
function isComparable({ bytes, mode, placement }: Pin): boolean {
  return bytes !== undefined && mode === 'recursive' && placement.kind !== 'shards'
}

function rulesKey({ replicationFactorMin, replicationFactorMax, userAllocations }: Pin): string {
  return [replicationFactorMin, replicationFactorMax, userAllocations.toSorted()].join('/')
}

/** The shards of a pin have the same name, but are not its versions. */
function isVersion({ owner, name }: OwnedName): boolean {
  return name !== UNNAMED && owner !== SHARD_OWNER
}

function nameKey({ owner, name }: OwnedName): string {
  return `${owner}/${name}`
}
