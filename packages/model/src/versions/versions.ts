/** Reads the versions of names from a view, and compares requests. */
import {
  type AbortOptions,
  ALL_PEERS,
  type IndexedRequest,
  type ListedRequest,
  type NameSettings,
  NO_SETTINGS,
  type PinOptions,
  type PinRecord,
  type PinsetView,
  type StoredRequest,
  UNNAMED,
  UNNUMBERED,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import { inBatches } from '../collections/streams.ts'
import { bytesKey } from '../parsers/cid.ts'
import { requestIdOf } from '../pin-request.ts'
import { allocationsOf, shardsOf, withFactors } from '../pin.ts'
import { findSettings, nameKey } from './name-settings.ts'

/** One read of the view has this many CIDs. */
const PAGE_SIZE = 256
/** A name with more versions is read twice, instead of being kept in memory. */
const MAX_BUFFERED_VERSIONS = 1000
/** Each needs about 600 bytes. */
const MAX_SORTED_REQUESTS = 20_000

/** A request, and the record of its CID. */
export interface FoundRequest {
  readonly request: StoredRequest
  readonly record: PinRecord
}

interface Version {
  readonly request: StoredRequest
  readonly record: Pick<PinRecord, 'pin'>
  /** Of its name. */
  readonly settings?: NameSettings | undefined
}

/** Selects requests. An empty `name` selects those without a name. */
export interface RequestFilter extends AbortOptions {
  readonly owner?: string | undefined
  readonly name?: string | undefined
  readonly cid?: CID | undefined
}

/** The requests by name and owner, the newest version first. Requests without a name come last. */
export async function* listRequests(view: PinsetView, filter: RequestFilter): AsyncGenerator<ListedRequest> {
  const { owner, name, cid, signal } = filter
  const isSelected = (request: StoredRequest): boolean =>
    (owner ?? request.owner) === request.owner && (name ?? request.name) === request.name

  let records: AsyncIterable<PinRecord> | readonly PinRecord[] = []
  if (cid === undefined) {
    if (name !== UNNAMED) yield* namedRequests(view, filter)
    if (!name) records = view.pins({ signal, ...(owner !== undefined && { select: { by: 'owner', owner } }) })
  } else {
    records = (await view.find([cid])).flatMap((record) => record ?? [])
    const named = records[0]?.requests.filter((request) => request.name !== UNNAMED && isSelected(request)) ?? []
    const names = new Map(named.map((request) => [`${request.name}\0${request.owner}`, request]))
    for (const [, each] of [...names].sort(([a], [b]) => (a < b ? -1 : 1))) {
      for await (const version of namedRequests(view, { owner: each.owner, name: each.name, signal })) {
        if (version.cid.equals(cid)) yield version
      }
    }
  }

  for await (const record of records) {
    for (const request of record.requests) {
      if (request.name === UNNAMED && isSelected(request)) yield toListedRequest({ request, record }, UNNUMBERED)
    }
  }
}

async function* namedRequests(view: PinsetView, { owner, name, signal }: RequestFilter): AsyncGenerator<ListedRequest> {
  let buffered: Version[] = []
  /** The numbers that are left of a name with too many versions for the buffer, the oldest first. */
  let numbers: number[] = []
  const flush = (): ListedRequest[] => {
    const versions = buffered
    buffered = []
    const shown = versionNumbers(versions.map(({ request }) => request.version))
    return versions.map((found, at) => toListedRequest(found, shown[at] ?? 0))
  }

  for await (const found of versionsWithSettings(view, { owner, name, signal })) {
    const first = buffered[0]?.request
    if (first !== undefined && (first.name !== found.request.name || first.owner !== found.request.owner)) {
      yield* flush()
    }

    buffered.push(found)
    if (buffered.length > MAX_BUFFERED_VERSIONS) {
      const stored: number[] = []
      for await (const { request } of versionsIn(view, found.request, { signal })) stored.push(request.version)
      numbers = versionNumbers(stored).toReversed()
    }

    if (numbers.length > 0) {
      for (const each of buffered.splice(0)) yield toListedRequest(each, numbers.pop() ?? 0)
    }
  }
  yield* flush()
}

async function* versionsWithSettings(
  view: PinsetView,
  { owner, name, signal }: RequestFilter,
): AsyncGenerator<Version> {
  const requests =
    owner !== undefined && name === undefined
      ? namedRequestsOf(view, owner, { signal })
      : view.requests({ by: 'name', owner, name }, { signal })
  for await (const page of inBatches(requests, PAGE_SIZE)) {
    const [versions, settings] = await Promise.all([findRequests(view, page), findSettings(view, page)])
    yield* versions.map((found) => ({ ...found, settings: settings.get(nameKey(found.request)) }))
  }
}

/**
 * The requests of one owner that have a name, in the order of the index of names. That index has all owners, so a few
 * requests are sorted in memory instead.
 */
export async function* namedRequestsOf(
  view: PinsetView,
  owner: string,
  { fromName, signal }: AbortOptions & { readonly fromName?: string | undefined },
): AsyncGenerator<IndexedRequest> {
  if ((await view.usage(owner)).pins > MAX_SORTED_REQUESTS) {
    return yield* view.requests({ by: 'name', owner, fromName }, { signal })
  }

  const encoder = new TextEncoder()
  const from = bytesKey(encoder.encode(fromName))
  const named: { readonly request: IndexedRequest; readonly key: string }[] = []
  for await (const request of view.requests({ by: 'owner', owner }, { signal })) {
    const key = bytesKey(encoder.encode(request.name))
    if (key !== '' && key >= from) named.push({ request, key })
  }

  named.sort((a, b) => compareTexts(a.key, b.key) || compareVersions(a.request, b.request))
  for (const { request } of named) yield request
}

function compareVersions(a: IndexedRequest, b: IndexedRequest): number {
  return b.createdMs - a.createdMs || compareTexts(bytesKey(a.cid.bytes), bytesKey(b.cid.bytes))
}

function compareTexts(a: string, b: string): number {
  return Number(a > b) - Number(a < b)
}

/** The versions of one name, or of all names, the newest first. */
export async function* versionsIn(
  view: PinsetView,
  { owner, name }: Pick<RequestFilter, 'owner' | 'name'>,
  { signal }: AbortOptions = {},
): AsyncGenerator<FoundRequest> {
  for await (const page of inBatches(view.requests({ by: 'name', owner, name }, { signal }), PAGE_SIZE)) {
    yield* await findRequests(view, page)
  }
}

/** Reads the requests of these index entries, in order. */
export async function findRequests(view: PinsetView, entries: readonly IndexedRequest[]): Promise<FoundRequest[]> {
  const records = entries.length === 0 ? [] : await view.find(entries.map(({ cid }) => cid))
  return entries.flatMap(({ owner, name, createdMs }, at) => {
    const record = records[at]
    const request = record?.requests.find(
      (each) => each.createdMs === createdMs && each.owner === owner && each.name === name,
    )
    return record === undefined || request === undefined ? [] : { request, record }
  })
}

/**
 * The request with this id in the record of its CID.
 *
 * @param onlyOwner - the requests of other owners count as missing.
 */
export function requestWithId(record: PinRecord | undefined, id: string, onlyOwner?: string): FoundRequest | undefined {
  const request = record?.requests.find((each) => (onlyOwner ?? each.owner) === each.owner && requestIdOf(each) === id)
  return record === undefined || request === undefined ? undefined : { request, record }
}

/** The newest of the requests for one CID that fit. */
export function newestRequest(
  record: PinRecord | undefined,
  fits: (request: StoredRequest) => boolean,
): StoredRequest | undefined {
  return record?.requests.filter(fits).sort((a, b) => b.createdMs - a.createdMs)[0]
}

/**
 * The numbers that people see: each is the stored number, but higher than that of the version before. Both lists have
 * the newest first.
 */
export function versionNumbers(stored: readonly number[]): number[] {
  const numbers: number[] = []
  for (const number of stored.toReversed()) {
    const previous = numbers.at(-1) ?? 0
    numbers.push(Math.max(number, nextVersionNumber(previous)))
  }
  return numbers.toReversed()
}

/** Adds 1, but stays a safe integer: an import may bring any number, and clients cannot read larger ones. */
export function nextVersionNumber(number: number): number {
  return Math.min(number + 1, Number.MAX_SAFE_INTEGER)
}

/** A request as lists show it. */
export function toListedRequest(
  { request, record: { pin }, settings: { keep, source, visibility: nameVisibility } = NO_SETTINGS }: Version,
  version: number,
): ListedRequest {
  const { successor = null } = request
  const ofContent = {
    bytes: pin.bytes ?? null,
    allocations: allocationsOf(pin),
    ...(shardsOf(pin) && { isSharded: true }),
  }
  return { ...request, id: requestIdOf(request), version, keep, source, nameVisibility, successor, ...ofContent }
}

/** Whether the retention has chosen this version for removal, but its name keeps more versions by now. */
export function isRemovalOutdated(
  { causedByKeep }: Pick<ListedRequest, 'causedByKeep'>,
  settings: NameSettings | undefined,
): boolean {
  return causedByKeep !== undefined && (settings?.keep || Infinity) > causedByKeep
}

/** Whether `next` keeps fewer blocks than `present`, or keeps them for a shorter time. */
export function keepsLess(next: PinOptions, present: PinOptions): boolean {
  const expiresEarlier = (next.expireAtMs ?? Infinity) < (present.expireAtMs ?? Infinity)
  return expiresEarlier || (next.mode === 'direct' && present.mode === 'recursive')
}

/** Whether `next` keeps less than `present`, or fewer copies. The replication factors must not be 0. */
export function isWeaker(next: PinOptions, present: PinOptions): boolean {
  const copies = (factor: number): number => (factor === ALL_PEERS ? Infinity : factor)
  return (
    keepsLess(next, present) ||
    copies(next.replicationFactorMin) < copies(present.replicationFactorMin) ||
    copies(next.replicationFactorMax) < copies(present.replicationFactorMax)
  )
}

/** `present` with the given options. See `withFactors`. */
export function withOptions<Present extends PinOptions>(present: Present, given: Partial<PinOptions>): Present {
  const defined = Object.entries<unknown>(given).filter(([, value]) => value !== undefined)
  return { ...present, ...Object.fromEntries(defined), ...withFactors(present, given) }
}
