/**
 * One poll of a followed list. It adds what is new, and gives an expiry to what has left the list.
 *
 * A source chooses no option that could cost content: no expiry, retention, successor or number of copies.
 */
import { listedPinReader } from '@pinset/endpoints'
import {
  type Cluster,
  type Consensus,
  DEFAULT_PIN_OPTIONS,
  MAX_CIDS_ASKED,
  messageOf,
  type PinRecord,
  type PinRequest,
  SourceError,
  type StoredFollow,
} from '@pinset/interface'
import { cidKey, countText, findRequests, followOwner, inBatches, isFollowOwner } from '@pinset/model'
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
import { hash } from 'node:crypto'

import { isOrigin } from '../pins/validate-pin.ts'
import { lackingText } from './poll-name.ts'

/** Each pin of the list needs about 150 bytes of memory. */
const MAX_LISTED = 5_000_000

export interface ListComponents {
  readonly consensus: Consensus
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
  /** The first line or pin that was refused. */
  #refusal: string | undefined

  constructor(components: ListComponents, follow: StoredFollow, signal: AbortSignal) {
    this.#components = components
    this.#follow = follow
    this.#signal = signal
  }

  /** @returns a problem with the content of some pins, or an empty text. @throws {SourceError} before anything gets an expiry. */
  async run(): Promise<string> {
    const source = await openSource(this.#follow.source, { token: this.#follow.token, signal: this.#signal })
    await this.#record(this.#findChanges(source))
    const { failures } = await copyContent(source, this.#lacking, this.#destination)
    if (this.#refusal !== undefined) throw new SourceError(`${source.title}: ${this.#refusal}`)
    if (this.#listed.size === 0) throw new SourceError(`${source.title} has no pins, so nothing was changed`)
    if (this.#follow.keepRemovedMs > 0) await this.#record(this.#findRemoved())
    const [reason] = failures.values()
    if (reason !== undefined) return `cannot copy ${countText(failures.size, 'pin')}: ${reason}`
    return source.getBlock === undefined ? lackingText(this.#overdue) : ''
  }

  async #record(requests: AsyncIterable<PinRequest>): Promise<void> {
    for await (const { refused } of this.#components.cluster.pinMany(requests, { signal: this.#signal }))
      for (const { request, reason } of refused) this.#refusal ??= `${request.cid.toString()}: ${reason}`
  }

  async *#findChanges(source: Source): AsyncGenerator<PinRequest> {
    const { cluster, consensus } = this.#components
    const signal = this.#signal
    let count = 0
    for await (const batch of inBatches(this.#read(source), MAX_CIDS_ASKED)) {
      if ((count += batch.length) > MAX_LISTED)
        throw new SourceError(`${source.title} has more than ${countText(MAX_LISTED, 'pin')}`)
      const cids = batch.map(({ cid }) => cid)
      const { records } = await consensus.find(cids, { signal })
      const lacking = new Set((await cluster.retry(cids, { dryRun: true, signal })).map(cidKey))
      for (const [at, request] of batch.entries()) {
        const { cid, mode, name } = request
        const key = toKey(request)
        if (this.#listed.has(key)) continue
        this.#listed.add(key)
        const isLacking = lacking.has(cidKey(cid))
        if (isLacking) this.#lacking.push({ cid, mode, name })
        if (isLacking && records[at] !== undefined) this.#overdue += 1
        yield* findChange(request, records[at], isLacking)
      }
    }
  }

  async *#read(source: Source): AsyncGenerator<PinRequest> {
    const { content } = this.#components.cluster
    const owner = followOwner(this.#follow)
    const read = listedPinReader({}, { fallback: '' }, isOrigin)
    // A source on the internet must not lead the peers to gateways in their private network.
    const allowsPrivate = isPrivateHost(new URL(this.#follow.source).hostname)
    for await (const lines of readList(source.list())) {
      for (const { text, line } of lines) {
        try {
          const listed = read(text)
          // Otherwise, two clusters that follow each other would keep each removed pin for ever.
          if (listed === null || isFollowOwner(listed.owner)) continue
          const named = source.origins ?? listed.origins
          const origins = allowsPrivate ? named.map(originToMultiaddr) : publicOrigins(named)
          const cid =
            'path' in listed
              ? await content.resolve(listed.path, { origins: named, allowsPrivate, signal: this.#signal })
              : listed.cid
          yield toRequest({ ...listed, cid, owner, origins })
        } catch (error) {
          this.#signal.throwIfAborted()
          this.#refusal ??= `line ${line}: ${messageOf(error)}`
        }
      }
    }
  }

  /** The old versions of a name get no expiry while a listed version lacks its content. All pins without a name count as one name. */
  async *#findRemoved(): AsyncGenerator<PinRequest> {
    const { consensus } = this.#components
    const signal = this.#signal
    const { latestMs } = consensus.time()
    if (!Number.isFinite(latestMs)) return
    const expireAtMs = Math.ceil(Math.max(latestMs, Date.now())) + this.#follow.keepRemovedMs
    const incomplete = new Set(this.#lacking.map(({ name }) => name))
    const isListed = (request: Keyed): boolean =>
      [request, { ...request, createdMs: undefined }].some((each) => this.#listed.has(toKey(each)))
    await using view = await consensus.state({ signal })
    const own = view.requests({ by: 'owner', owner: followOwner(this.#follow) }, { signal })
    for await (const batch of inBatches(own, MAX_CIDS_ASKED)) {
      const removed = batch.filter((request) => !isListed(request) && !incomplete.has(request.name))
      for (const { request } of await findRequests(view, removed))
        if (request.expireAtMs === null) yield { ...request, expireAtMs }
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

/** Takes only harmless options. Without a visibility, a request never publishes private content. */
function toRequest(listed: PinRequest): PinRequest {
  const { cid, owner, name, mode, metadata, origins, version, isPartial, createdMs: listedMs = 0 } = listed
  const createdMs = listedMs > 0 && listedMs <= Date.now() ? listedMs : undefined
  const visibility = listed.visibility === 'private' ? 'private' : undefined
  return {
    ...DEFAULT_PIN_OPTIONS,
    cid,
    owner,
    name,
    mode,
    metadata,
    version,
    isPartial,
    createdMs,
    visibility,
    origins,
  }
}

/** A present request changes only if it has returned to the list, has become recursive or private, or needs a new origin. */
function findChange(listed: PinRequest, record: PinRecord | undefined, isLacking: boolean): readonly PinRequest[] {
  const present = record?.requests.find(
    ({ owner, name, createdMs }) =>
      owner === listed.owner && name === listed.name && createdMs === (listed.createdMs ?? createdMs),
  )
  if (present === undefined) return [listed]
  const mode = listed.mode === 'recursive' ? listed.mode : present.mode
  const visibility = listed.visibility ?? present.visibility
  const isSame = present.expireAtMs === null && mode === present.mode && visibility === present.visibility
  const needsOrigin = isLacking && listed.origins.some((origin) => !present.origins.includes(origin))
  return isSame && !needsOrigin ? [] : [{ ...present, expireAtMs: null, mode, visibility, origins: listed.origins }]
}

type Keyed = Pick<PinRequest, 'cid' | 'name' | 'createdMs'>

/** A hash has the same size for any name. */
function toKey({ cid, name, createdMs }: Keyed): string {
  return hash('sha256', [cidKey(cid), name, createdMs].join('\0'), 'binary')
}
