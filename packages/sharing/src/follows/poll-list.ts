/**
 * One poll of a followed list. It adds what is new, and gives an expiry to what has left the list.
 *
 * A source chooses no option that could cost content: no expiry, retention, successor or number of copies.
 */
import { isOrigin } from '@pinset/cluster'
import type { ExtensionHost } from '@pinset/consensus/internal'
import { followOwner, isFollowOwner, type ListedPath, listedPinReader } from '@pinset/endpoints'
import {
  type AbortOptions,
  type Cluster,
  type Consensus,
  DEFAULT_PIN_OPTIONS,
  MAX_CIDS_ASKED,
  messageOf,
  type PinRecord,
  type PinRequest,
  RefusedError,
  SourceError,
  type StoredRequest,
  type Written,
} from '@pinset/interface'
import { cidKey, countText, decidedVisibilityOf, findRequests, inBatches, listRequests } from '@pinset/model'
import { isSliceOver, pause } from '@pinset/resources'
import {
  copyContent,
  type Destination,
  isPrivateHost,
  openSource,
  originToMultiaddr,
  publicOrigins,
  readList,
  type Source,
} from '@pinset/sources'
import type { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'

import { LIST_ROOT_KEY } from '../public-list/list-paths.ts'
import type { StoredFollow } from './follow-table.ts'
import { lackingText } from './poll-name.ts'

/** Each pin of the list needs about 150 bytes of memory. */
const MAX_LISTED = 5_000_000
const MAX_WRONG_LINES = 100
/** So many removals of the longest CIDs fit into one operation. */
export const MAX_REMOVALS = 50
const RESOLVE_MS = 30_000

export interface ListComponents {
  readonly consensus: Consensus & ExtensionHost
  readonly cluster: Pick<Cluster, 'content' | 'createImportStream' | 'pinMany' | 'retry'>
}

export class ListPoll {
  readonly #components: ListComponents
  readonly #follow: StoredFollow
  readonly #signal: AbortSignal
  /** The requests that the list names, as from `toKey`. */
  readonly #listed = new Set<string>()
  /** The pins of the list that had no verified copy when they were read. */
  readonly #lacking: Pick<PinRequest, 'cid' | 'mode' | 'name'>[] = []
  /** How many of them an earlier poll has recorded. */
  #overdue = 0
  /** The names with a pin that is not recorded, because the source has not decided its visibility. */
  readonly #undecided = new Set<string>()
  /** Why a part of the list is not recorded. */
  #refusal: string | undefined

  constructor(components: ListComponents, follow: StoredFollow, signal: AbortSignal) {
    this.#components = components
    this.#follow = follow
    this.#signal = signal
  }

  /**
   * @returns a problem with the content of some pins, or an empty text.
   * @throws {SourceError} before anything gets an expiry.
   */
  async run(): Promise<string> {
    const source = await openSource(this.#follow.source, { token: this.#follow.token, signal: this.#signal })
    await this.#record(this.#findChanges(source))
    const { failures } = await copyContent(source, this.#lacking, this.#destination)

    if (this.#refusal !== undefined) throw new SourceError(this.#refusal)
    if (this.#listed.size === 0) throw new SourceError(`${source.title} has no pins, so nothing was changed`)
    await this.#record(this.#findRemoved())

    const [reason] = failures.values()
    if (reason !== undefined) return `cannot copy ${countText(failures.size, 'pin')}: ${reason}`
    if (this.#undecided.size > 0) {
      return `${source.title} has undecided pins, which are copied later; run \`pinset status\` there`
    }
    return source.getBlock === undefined ? lackingText(this.#overdue) : ''
  }

  async #record(requests: AsyncIterable<PinRequest>): Promise<void> {
    for await (const { refused } of this.#components.cluster.pinMany(requests, { signal: this.#signal })) {
      for (const { request, reason } of refused) this.#refusal ??= `${request.cid.toString()}: ${reason}`
    }
  }

  async *#findChanges(source: Source): AsyncGenerator<PinRequest> {
    const { cluster, consensus } = this.#components
    const signal = this.#signal
    let count = 0
    for await (const batch of inBatches(this.#read(source), MAX_CIDS_ASKED)) {
      count += batch.length
      if (count > MAX_LISTED) throw new SourceError(`${source.title} has more than ${countText(MAX_LISTED, 'pin')}`)

      const cids = batch.map(({ cid }) => cid)
      const { records } = await consensus.find(cids, { signal })
      const lacking = new Set((await cluster.retry(cids, { dryRun: true, signal })).map(cidKey))

      for (const [at, request] of batch.entries()) {
        const { cid, mode, name } = request
        const key = toKey({ cid, name, createdMs: versionDate(request) })
        if (this.#listed.has(key)) continue
        this.#listed.add(key)
        if (request.visibility === 'undecided' && findPresent(request, records[at]) === undefined) {
          // Only the members of the source can end this doubt.
          this.#undecided.add(name)
          continue
        }

        const isLacking = lacking.has(cidKey(cid))
        if (isLacking) this.#lacking.push({ cid, mode, name })
        if (isLacking && records[at] !== undefined) this.#overdue += 1
        yield* findChange(request, records[at], isLacking)
      }
    }
  }

  /** Ends without an error if the list breaks off, so the pins before that place are recorded. */
  async *#read(source: Source): AsyncGenerator<PinRequest> {
    const read = listedPinReader({}, { fallback: '' }, isOrigin)
    let wrongLines = 0
    try {
      for await (const lines of readList(source.list())) {
        for (const { text, line } of lines) {
          if (isSliceOver()) await pause()
          try {
            const listed = read(text)
            // Otherwise, two clusters that follow each other would keep each removed pin for ever.
            if (listed !== null && !isFollowOwner(listed.owner)) yield await this.#toRequest(listed, source)
          } catch (error) {
            this.#refusal ??= `${source.title}: line ${line}: ${messageOf(error)}`
            wrongLines += 1
            if (wrongLines === MAX_WRONG_LINES) return
          }
        }
      }
    } catch (error) {
      this.#refusal = messageOf(error)
    }
  }

  /** Takes only harmless options. Without a visibility, a request never publishes private content. */
  async #toRequest(listed: PinRequest | ListedPath, source: Source): Promise<PinRequest> {
    const { name, mode, metadata, version, isPartial, createdMs = 0 } = listed
    const origins = source.origins ?? listed.origins
    // A source on the internet must not lead the peers to gateways in their private network.
    const allowsPrivate = isPrivateHost(new URL(this.#follow.source).hostname)
    const resolve = (path: string): Promise<CID> => {
      const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(RESOLVE_MS)])
      return this.#components.cluster.content.resolve(path, { origins, allowsPrivate, signal })
    }

    const taken = { ...DEFAULT_PIN_OPTIONS, name, mode, metadata, version, isPartial }
    return {
      ...taken,
      cid: 'path' in listed ? await resolve(listed.path) : listed.cid,
      owner: followOwner(this.#follow),
      createdMs: createdMs > 0 && createdMs <= Date.now() ? createdMs : undefined,
      visibility: listed.visibility === 'public' ? undefined : listed.visibility,
      origins: allowsPrivate ? origins.map(originToMultiaddr) : publicOrigins(origins),
    }
  }

  /**
   * The old versions of a name get no expiry while a listed version is undecided or lacks its content. All pins without
   * a name count as one name.
   */
  async *#findRemoved(): AsyncGenerator<PinRequest> {
    const { consensus } = this.#components
    const signal = this.#signal
    const expireAtMs = findExpiry(consensus, this.#follow)
    if (expireAtMs === null) return

    const incomplete = new Set([...this.#undecided, ...this.#lacking.map(({ name }) => name)])
    const isListed = (request: Keyed): boolean =>
      [request, { ...request, createdMs: undefined }].some((each) => this.#listed.has(toKey(each)))
    await using view = await consensus.state({ signal })
    const own = view.requests({ by: 'owner', owner: followOwner(this.#follow) }, { signal })
    for await (const batch of inBatches(own, MAX_CIDS_ASKED)) {
      const removed = batch.filter((request) => !isListed(request) && !incomplete.has(request.name))
      for (const { request } of await findRequests(view, removed)) {
        if (request.expireAtMs === null) yield { ...request, expireAtMs }
      }
    }
  }

  get #destination(): Destination {
    const { cluster } = this.#components
    const signal = this.#signal
    return {
      retry: (cids, options) => cluster.retry(cids, { ...options, signal }),
      has: (cids) => cluster.content.has(cids, { signal }),
      store: (content) =>
        Array.fromAsync(cluster.createImportStream([{ path: '', content }], { format: 'car', signal })),
    }
  }
}

/** The expiry for a pin that leaves its list now. Null: it stays, also while the time of the cluster is not known. */
export function findExpiry(
  consensus: Consensus,
  { keepRemovedMs }: Pick<StoredFollow, 'keepRemovedMs'>,
): number | null {
  const { latestMs } = consensus.time()
  if (keepRemovedMs === 0 || !Number.isFinite(latestMs)) return null
  return Math.ceil(Math.max(latestMs, Date.now())) + keepRemovedMs
}

/** Keeps the pins that have left the list of a follow. A later poll gives them a new expiry. */
export async function cancelExpiries(
  { cluster, consensus }: ListComponents,
  name: string,
  { signal }: AbortOptions = {},
): Promise<void> {
  const owner = followOwner({ name })
  await using view = await consensus.state({ signal })
  async function* kept(): AsyncGenerator<PinRequest> {
    for await (const { requests } of view.pins({ select: { by: 'owner', owner }, signal })) {
      for (const each of requests) {
        if (each.owner === owner && each.expireAtMs !== null) yield { ...each, expireAtMs: null }
      }
    }
  }

  for await (const { refused } of cluster.pinMany(kept(), { signal })) {
    if (refused[0] !== undefined) throw new RefusedError(`some pins of ${owner} still expire: ${refused[0].reason}`)
  }
}

/**
 * Removes the pins of a follow, and its copy of a public list.
 *
 * @returns the last revision. Undefined: there was nothing.
 */
export async function removePins(
  consensus: Consensus,
  name: string,
  { signal }: AbortOptions,
): Promise<number | undefined> {
  await using view = await consensus.state({ consistency: 'linearizable', signal })
  const owner = followOwner({ name })
  let last: Written | undefined
  for await (const records of inBatches(view.pins({ select: { by: 'owner', owner }, signal }), MAX_REMOVALS)) {
    last = await consensus.logUnpins(
      records.map(({ pin }) => pin.cid),
      { owner, signal },
    )
  }

  for await (const { id, metadata } of listRequests(view, { owner: '', name, signal })) {
    if (LIST_ROOT_KEY in metadata) last = await consensus.logUnpins([id], { signal })
  }
  return last?.revision
}

/**
 * A present request changes only if it has returned to the list, has become recursive or private, or needs a new
 * origin.
 */
export function findChange(
  listed: PinRequest,
  record: PinRecord | undefined,
  isLacking: boolean,
): readonly PinRequest[] {
  const present = findPresent(listed, record)
  if (present === undefined) return [listed]

  const mode = listed.mode === 'recursive' ? listed.mode : present.mode
  const visibility = decidedVisibilityOf(listed) ?? present.visibility
  const isSame = present.expireAtMs === null && mode === present.mode && visibility === present.visibility
  const needsOrigin = isLacking && listed.origins.some((origin) => !present.origins.includes(origin))
  return isSame && !needsOrigin ? [] : [{ ...present, expireAtMs: null, mode, visibility, origins: listed.origins }]
}

function findPresent(listed: PinRequest, record: PinRecord | undefined): StoredRequest | undefined {
  return record?.requests.find(
    ({ owner, name, createdMs }) =>
      owner === listed.owner && name === listed.name && createdMs === (versionDate(listed) ?? createdMs),
  )
}

/** Only the dates of versions tell requests apart. Other programs give a pin a new date whenever they write it. */
function versionDate({ version, createdMs }: PinRequest): number | undefined {
  return version ? createdMs : undefined
}

type Keyed = Pick<PinRequest, 'cid' | 'name' | 'createdMs'>

/** A hash has the same size for any name. */
function toKey({ cid, name, createdMs }: Keyed): string {
  return hash('sha256', [cidKey(cid), name, createdMs].join('\0'), 'binary')
}
