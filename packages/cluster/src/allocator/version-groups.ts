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
import { cidKey } from '@pinset/model'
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

export interface VersionGroupsComponents {
  readonly consensus: Pick<Consensus, 'state'>
  readonly rpc: Pick<Rpc, 'call'>
}

/** Versions with the same owner, name, replication factors and preferred peers. They move together. */
export interface VersionGroup {
  /** An estimate in which shared blocks count once. */
  readonly bytes: number
  /** The peers to which some of the versions are allocated. Whoever moves a version adds its new peers. */
  readonly holders: Set<PeerId>
}

/** Undefined: the pin moves alone. */
export type FindGroup = (record: PinRecord) => VersionGroup | undefined

export interface GroupOptions {
  /** The members that can be asked for samples. */
  readonly members: readonly PeerId[]
  /** Only groups with a version on this peer. */
  readonly heldBy?: PeerId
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
  readonly holders: Set<PeerId>
}

type Page = { readonly records: readonly PinRecord[] }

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
    return await this.#group(pinsetPages(this.#components.consensus, { signal }), names, options)
  }

  /** Looks only at these pins. */
  async findAmong(records: readonly PinRecord[], options: GroupOptions): Promise<FindGroup> {
    const names = new Set(records.flatMap(({ requests }) => requests.filter(isVersion).map(nameKey)))
    return await this.#group([{ records }], names, options)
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

  async #group(
    pages: AsyncIterable<Page> | Iterable<Page>,
    names: ReadonlySet<string>,
    { members, heldBy, signal }: GroupOptions,
  ): Promise<FindGroup> {
    const summaries = [...(await summarize(pages, names))]
      .filter(([, { pins, holders }]) => pins > 1 && (heldBy === undefined || holders.has(heldBy)))
      .sort(([, a], [, b]) => b.totalBytes - a.totalBytes)

    const responding = new Set(members)
    const newShares: (number | undefined)[] = []
    for (const part of splitList(summaries.slice(0, SAMPLED_NAMES), CONCURRENT_NAMES)) {
      newShares.push(...(await Promise.all(part.map(([, summary]) => this.#measure(summary, responding, signal)))))
    }

    const groups = new Map(summaries.map(([key, summary], at) => [key, summaryToGroup(summary, newShares[at])]))
    return (record) => {
      const version = versionOf(record, names)
      return version && groups.get(version.key)
    }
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
    holders: ReadonlySet<PeerId>,
    responding: Set<PeerId>,
    signal: AbortSignal,
  ): Promise<readonly number[] | undefined> {
    for (const peerId of new Set([...holders, ...responding])) {
      if (!responding.has(peerId)) continue
      try {
        const sample = await this.#components.rpc.call(peerId, SAMPLE, cid, { signal })
        if (sample === null) continue
        this.#samples.set(cidKey(cid), sample)
        return sample
      } catch {
        signal.throwIfAborted()
        responding.delete(peerId)
      }
    }
    return undefined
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
      const { cid, bytes = 0, allocations } = record.pin
      const summary = summaries.get(key) ?? createSummary()
      summaries.set(key, summary)
      summary.pins += 1
      summary.totalBytes += bytes
      summary.largestBytes = Math.max(summary.largestBytes, bytes)
      summary.isNumbered &&= request.version > 0
      summary.newest = [...summary.newest, { cid, createdMs: request.createdMs }]
        .sort((a, b) => b.createdMs - a.createdMs)
        .slice(0, SAMPLED_VERSIONS)
      for (const peerId of allocations) summary.holders.add(peerId)
    }
  }
  return summaries
}

function createSummary(): NameSummary {
  return { pins: 0, totalBytes: 0, largestBytes: 0, isNumbered: true, newest: [], holders: new Set() }
}

function summaryToGroup(summary: NameSummary, newShare: number | undefined): VersionGroup | undefined {
  const { pins, totalBytes, largestBytes, isNumbered, holders } = summary
  const staysTogether = newShare === undefined ? isNumbered && pins <= MAX_UNSAMPLED_PINS : newShare <= MAX_NEW_SHARE
  if (!staysTogether) return undefined
  return { bytes: Math.round(largestBytes + (newShare ?? 1) * (totalBytes - largestBytes)), holders }
}

/** A pin with several of these names belongs to the first one. Nobody has the content of a pin without a size. */
function versionOf(
  { pin, requests }: PinRecord,
  names: ReadonlySet<string>,
): { readonly key: string; readonly request: StoredRequest } | undefined {
  const request = requests.find((each) => names.has(nameKey(each)))
  if (request === undefined || pin.bytes === undefined || pin.mode === 'direct') return undefined

  const { replicationFactorMin: min, replicationFactorMax: max, userAllocations, allocations } = pin
  return { key: [min, max, allocations.length === 0, userAllocations.toSorted(), nameKey(request)].join('/'), request }
}

/** The shards of a pin have the same name, but must be spread. */
function isVersion({ owner, name }: Pick<StoredRequest, 'owner' | 'name'>): boolean {
  return name !== '' && owner !== SHARD_OWNER
}

function nameKey({ owner, name }: Pick<StoredRequest, 'owner' | 'name'>): string {
  return `${owner}/${name}`
}
