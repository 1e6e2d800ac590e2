/**
 * Runs on the leader: finds the versions of a name that share blocks, and estimates their size together.
 *
 * A name proves nothing, because it may be a label for unrelated pins. So the members send samples of the content.
 */
import { pinsetPages } from '@pinset/consensus/internal'
import {
  type Consensus,
  type PeerId,
  type PinRecord,
  type Rpc,
  type StoredRequest,
  SHARD_OWNER,
} from '@pinset/interface'
import { allocationsOf, cidKey, take } from '@pinset/model'
import type { Clock } from '@pinset/replica/internal'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

import { SAMPLE, splitList } from '../rpc/methods.ts'
import { averageOf } from './allocate.ts'

/** Limits the memory. The versions of further names count as single pins. */
const MAX_NAMES = 50_000
/** Only the newest versions of the largest names are sampled. */
const SAMPLED_NAMES = 1_000
const SAMPLED_VERSIONS = 8
const CONCURRENT_NAMES = 4
/** Versions with a larger part of new content gain too little from staying together. */
const MAX_NEW_SHARE = 0.75
/** Without samples, at most this many numbered versions stay together. They count in full. */
const MAX_UNSAMPLED_PINS = 100
/** How long a repair waits for the groups of one page of pins. */
const PAGE_MS = 2_000
/** A repair moves a version of up to this size alone, because copying it costs less than finding its group. */
const MIN_GROUPED_BYTES = 64 << 10
/** A repair that has waited this long in all asks for no more samples, and groups only large versions. */
const SAMPLING_MS = 30_000
const LARGE_VERSION_BYTES = 16 << 20
/** A repair does not group a name with this many pins. */
const MAX_VERSIONS = 10_000
const PAGE_PINS = 1_000

export interface VersionGroupsComponents {
  readonly consensus: Pick<Consensus, 'state'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly clock: Clock
}

/** Versions with the same owner, name, replication factors and preferred peers. They move together. */
export interface VersionGroup {
  /** An estimate in which shared blocks count once. */
  readonly bytes: number
  /** The bytes that each peer with some versions needs for the others. Whoever reserves them sets this to 0. */
  readonly lacking: Map<PeerId, number>
}

/** Undefined: the pin moves alone. */
export type FindGroup = (record: PinRecord) => VersionGroup | undefined

export interface GroupOptions {
  /** The members that can be asked for samples. */
  readonly members: readonly PeerId[]
  readonly signal: AbortSignal
}

interface NameSummary {
  pins: number
  totalBytes: number
  largestBytes: number
  /** False if a plain pin has this name. */
  isNumbered: boolean
  /** The newest first. */
  newest: readonly Pick<StoredRequest, 'cid' | 'createdMs'>[]
  /** The number of versions on each peer. */
  readonly holders: Map<PeerId, number>
}

type Summaries = (readonly [key: string, NameSummary])[]
type Groups = ReadonlyMap<string, VersionGroup | undefined>
type Page = { readonly records: readonly PinRecord[] }

/** The bytes that this peer must fetch to have all versions of the group. */
export function lackingBytes({ bytes, lacking }: VersionGroup, peerId: PeerId): number {
  return lacking.get(peerId) ?? bytes
}

export class VersionGroups {
  readonly #components: VersionGroupsComponents
  /** By CID. A repair that fails is repeated each minute. */
  readonly #samples = new LRUCache<string, readonly number[]>({
    maxSize: SAMPLED_NAMES * SAMPLED_VERSIONS,
    sizeCalculation: () => 1,
  })

  constructor(components: VersionGroupsComponents) {
    this.#components = components
  }

  /** Reads the index of names. If a name has several versions, it also reads the whole pinset. */
  async findAll(options: GroupOptions): Promise<FindGroup> {
    const { signal } = options
    const names = await this.#findRepeatedNames(signal)
    if (names.size === 0) return () => undefined

    const summaries = await summarize(pinsetPages(this.#components.consensus, { signal }), names)
    const groups = await this.#group([...summaries], options)
    signal.throwIfAborted()
    return createFinder(names, groups)
  }

  /**
   * For one repair. The function reads only the names of the given pins, and remembers their groups for its next calls.
   * Small pins are not worth a read.
   */
  createSearch({ members, signal }: GroupOptions): (records: readonly PinRecord[]) => Promise<FindGroup> {
    const { clock } = this.#components
    const names = new Set<string>()
    const groups = new Map<string, VersionGroup | undefined>()
    const groupOf = createFinder(names, groups)
    let waitedMs = 0

    return async (records) => {
      const hasTime = waitedMs < SAMPLING_MS
      const minBytes = hasTime ? MIN_GROUPED_BYTES : LARGE_VERSION_BYTES
      const unknown = records
        .flatMap(({ pin, requests }) => ((pin.bytes ?? 0) > minBytes ? requests : []))
        .filter((request) => isVersion(request) && !names.has(nameKey(request)))
      if (unknown.length === 0) return groupOf

      const sinceMs = clock.nowMs()
      const late = new AbortController()
      const inTime = AbortSignal.any([signal, late.signal])
      const cancel = clock.setTimer(PAGE_MS, () => late.abort())
      try {
        const summaries = await this.#readNames(unknown, names, inTime)
        const found = await this.#group(summaries, { members: hasTime ? members : [], signal: inTime })
        for (const [key, group] of found) groups.set(key, group)
      } finally {
        cancel()
      }
      waitedMs += clock.nowMs() - sinceMs
      signal.throwIfAborted()
      return groupOf
    }
  }

  /** Adds the repeated names to `names`. After an abort, it returns what it has read. */
  async #readNames(requests: readonly StoredRequest[], names: Set<string>, signal: AbortSignal): Promise<Summaries> {
    await using view = await this.#components.consensus.state()
    const summaries: Summaries = []
    for (const { owner, name } of requests) {
      if (signal.aborted || names.size === MAX_NAMES) break
      const key = nameKey({ owner, name })
      if (names.has(key)) continue

      const versions = await Array.fromAsync(take(view.requests({ by: 'name', owner, name }), MAX_VERSIONS))
      if (versions.length < 2) continue
      names.add(key)
      if (versions.length === MAX_VERSIONS) continue

      const cids = new Map(versions.map(({ cid }) => [cidKey(cid), cid]))
      const pages: Page[] = []
      for (const part of splitList([...cids.values()], PAGE_PINS)) {
        pages.push({ records: (await view.find(part)).filter((record) => record !== undefined) })
      }
      summaries.push(...(await summarize(pages, new Set([key]))))
    }
    return summaries
  }

  async #findRepeatedNames(signal: AbortSignal): Promise<ReadonlySet<string>> {
    await using view = await this.#components.consensus.state({ signal })
    const names = new Set<string>()
    let previous: string | undefined
    for await (const request of view.requests({ by: 'name' }, { signal })) {
      const name = nameKey(request)
      if (name === previous && isVersion(request)) names.add(name)
      if (names.size === MAX_NAMES) break
      previous = name
    }
    return names
  }

  /** After an abort, it uses only the samples that it has. */
  async #group(all: Summaries, { members, signal }: GroupOptions): Promise<Groups> {
    const summaries = all.filter(([, { pins }]) => pins > 1).sort(([, a], [, b]) => b.totalBytes - a.totalBytes)

    const responding = new Set(members)
    const newShares: (number | undefined)[] = []
    for (const part of splitList(summaries.slice(0, SAMPLED_NAMES), CONCURRENT_NAMES)) {
      newShares.push(...(await Promise.all(part.map(([, summary]) => this.#measure(summary, responding, signal)))))
    }

    return new Map(summaries.map(([key, summary], at) => [key, summaryToGroup(summary, newShares[at])]))
  }

  /** The average part of a version that the version before it lacks. Undefined: too few versions can be read. */
  async #measure(
    { newest, holders }: NameSummary,
    responding: Set<PeerId>,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    const samples: (readonly number[])[] = []
    for (const { cid } of newest) {
      const sample = this.#samples.get(cidKey(cid)) ?? (await this.#ask(cid, holders, responding, signal))
      if (sample !== undefined) samples.push(sample)
    }

    const areNew = samples.slice(1).flatMap((older, at) => samples[at]?.map((block) => !older.includes(block)) ?? [])
    return averageOf(areNew.map(Number))
  }

  /** During a move, only a former holder may have the content. A member that fails is not asked again. */
  async #ask(
    cid: CID,
    holders: NameSummary['holders'],
    responding: Set<PeerId>,
    signal: AbortSignal,
  ): Promise<readonly number[] | undefined> {
    for (const peerId of new Set([...holders.keys(), ...responding])) {
      if (signal.aborted || !responding.has(peerId)) continue
      try {
        const sample = await this.#components.rpc.call(peerId, SAMPLE, cid, { signal })
        if (sample === null) continue
        this.#samples.set(cidKey(cid), sample)
        return sample
      } catch {
        responding.delete(peerId)
      }
    }
    return undefined
  }
}

function createFinder(names: ReadonlySet<string>, groups: Groups): FindGroup {
  return (record) => {
    const version = versionOf(record, names)
    return version && groups.get(version.key)
  }
}

async function summarize(
  pages: AsyncIterable<Page> | Iterable<Page>,
  names: ReadonlySet<string>,
): Promise<ReadonlyMap<string, NameSummary>> {
  const summaries = new Map<string, NameSummary>()
  for await (const { records } of pages) {
    for (const record of records) {
      const version = versionOf(record, names)
      if (version === undefined) continue

      const { key, request } = version
      const { cid, bytes = 0 } = record.pin
      const allocations = allocationsOf(record.pin)
      const summary = summaries.get(key) ?? createSummary()
      summaries.set(key, summary)
      summary.pins += 1
      summary.totalBytes += bytes
      summary.largestBytes = Math.max(summary.largestBytes, bytes)
      summary.isNumbered &&= request.version > 0
      summary.newest = [...summary.newest, { cid, createdMs: request.createdMs }]
        .sort((a, b) => b.createdMs - a.createdMs)
        .slice(0, SAMPLED_VERSIONS)
      for (const peerId of allocations) summary.holders.set(peerId, (summary.holders.get(peerId) ?? 0) + 1)
    }
  }
  return summaries
}

function createSummary(): NameSummary {
  return { pins: 0, totalBytes: 0, largestBytes: 0, isNumbered: true, newest: [], holders: new Map() }
}

function summaryToGroup(summary: NameSummary, newShare: number | undefined): VersionGroup | undefined {
  const { pins, totalBytes, largestBytes, isNumbered, holders } = summary
  const staysTogether = newShare === undefined ? isNumbered && pins <= MAX_UNSAMPLED_PINS : newShare <= MAX_NEW_SHARE
  if (!staysTogether) return undefined

  const addedBytes = Math.round((newShare ?? 1) * (totalBytes - largestBytes))
  const bytesFor = (held: number): number => Math.round((addedBytes * (pins - held)) / (pins - 1))
  const lacking = new Map(Array.from(holders, ([peerId, held]) => [peerId, bytesFor(held)]))
  return { bytes: largestBytes + addedBytes, lacking }
}

/** A pin with several of these names belongs to the first one. Nobody has the content of a pin without a size. */
function versionOf(
  { pin, requests }: PinRecord,
  names: ReadonlySet<string>,
): { readonly key: string; readonly request: StoredRequest } | undefined {
  const request = requests.find((each) => names.has(nameKey(each)))
  if (request === undefined || pin.bytes === undefined || pin.mode === 'direct') return undefined

  const { replicationFactorMin: min, replicationFactorMax: max, userAllocations } = pin
  const allocations = allocationsOf(pin)
  return { key: [min, max, allocations.length === 0, userAllocations.toSorted(), nameKey(request)].join('/'), request }
}

/** The shards of a pin have the same name, but must be spread. */
export function isVersion({ owner, name }: Pick<StoredRequest, 'owner' | 'name'>): boolean {
  return name !== '' && owner !== SHARD_OWNER
}

export function nameKey({ owner, name }: Pick<StoredRequest, 'owner' | 'name'>): string {
  return `${owner}/${name}`
}
