/**
 * One poll of a followed list. It adds what is new, and removes what has left the list long enough ago.
 *
 * A source chooses no option that could cost content: no expiry, retention, successor or number of copies.
 */
import { isOrigin } from '@pinset/catalog'
import { type ListedPath, listedPinReader } from '@pinset/endpoints'
import {
  DEFAULT_PIN_OPTIONS,
  type IndexedRequest,
  type ListedPin,
  MAX_CIDS_ASKED,
  messageOf,
  type PinRequest,
  type PinRequestId,
  SourceError,
  UNDATED,
  UNNAMED,
} from '@pinset/interface'
import { cidKey, countText, inBatches, isReservedOwner, listRequests, requestIdOf } from '@pinset/model'
import { readDenylist } from '@pinset/privacy'
import { isSliceOver, pause } from '@pinset/resources'
import { isPrivateHost, openSource, originToMultiaddr, publicOrigins, readList, type Source } from '@pinset/sources'
import type { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'

import { copyPins, type LackingPin } from './copy-pins.ts'
import { findNewest } from './poll-name.ts'
import { findChange, findPresent, type Poll, versionDate } from './poll.ts'
import { OVER_BYTES, OVER_PINS } from './quota-meter.ts'
import { removeUnlisted } from './removals.ts'

/** Each pin of the list needs about 150 bytes of memory. */
const MAX_LISTED = 5_000_000
/** A poll reads up to this many pins beyond its quota, to find the end of the list. */
const MAX_OVER_QUOTA = 100_000
const MAX_WRONG_LINES = 100
const RESOLVE_MS = 30_000

/**
 * Reads the list, records and copies its pins, and then removes the pins that have left it.
 *
 * @throws {SourceError} when the list is incomplete, wrong or empty. Then nothing is removed.
 */
export async function pollList(poll: Poll): Promise<void> {
  await new ListPoll(poll, await openList(poll)).run()
}

function openList({ follow, signal }: Poll): Promise<Source> {
  return openSource(follow.source, { token: follow.token, signal })
}

class ListPoll {
  readonly #poll: Poll
  readonly #source: Source
  /** A source on the internet must not lead the peers to gateways in their private network. */
  readonly #allowsPrivate: boolean
  /** The `toKey` of each request in the list. */
  readonly #listed = new Set<string>()
  /** The pins of the list that had no verified copy when they were read, by `toKey`. */
  readonly #lacking = new Map<string, LackingPin>()
  /** The names with a listed version that has not arrived. */
  readonly #incomplete = new Set<string>()
  /** The results of `#findLastCopy`, by name. */
  readonly #lastCopies = new Map<string, PinRequestId | undefined>()
  /** The names of the lines whose path has failed. Such a line may mean any pin with its name, even the empty name. */
  readonly #unresolved = new Set<string>()
  /** Why a part of the list is unknown. */
  #failure: string | undefined

  constructor(poll: Poll, source: Source) {
    this.#poll = poll
    this.#source = source
    this.#allowsPrivate = isPrivateHost(new URL(poll.follow.source).hostname)
  }

  async run(): Promise<void> {
    const poll = this.#poll
    await this.#seeHistory()
    for (const refused of await poll.pin(this.#findChanges())) {
      this.#lacking.delete(listedKey(refused))
      this.#noteIncomplete(refused)
    }

    // Another cluster may have taken the address meanwhile.
    await this.#seeHistory()
    await copyPins(poll, { ...this.#source, probe: () => openList(poll) }, [...this.#lacking.values()])

    if (this.#failure !== undefined) throw new SourceError(this.#failure)
    if (this.#listed.size === 0) throw new SourceError(`${this.#source.title} has no pins, so nothing was changed`)

    await removeUnlisted(poll, await Array.fromAsync(this.#findUnlisted()), (request) => this.#isNeeded(request))
  }

  async #seeHistory(): Promise<void> {
    await this.#poll.seeHistory(await this.#source.readHistory?.())
  }

  async *#findChanges(): AsyncGenerator<PinRequest> {
    const { peer, signal } = this.#poll
    const { pins, bytes, maxPins, maxBytes } = await this.#poll.usage()
    const free = { pins: (maxPins ?? Infinity) - pins, bytes: (maxBytes ?? Infinity) - bytes }

    for await (const batch of inBatches(this.#read(), MAX_CIDS_ASKED)) {
      const cids = batch.map(({ request }) => request.cid)
      const { records } = await peer.consensus.find(cids, { signal })
      const lacking = new Set((await peer.cluster.retry(cids, { dryRun: true, signal })).map(cidKey))

      for (const [at, { request, isPublic }] of batch.entries()) {
        const { cid, mode } = request
        const record = records[at]
        const isNew = findPresent(request, record) === undefined
        if (!this.#admit(request, isNew, free)) {
          this.#noteIncomplete(request)
          continue
        }

        if (isPublic && !isNew && record?.pin.visibility === 'private') this.#noteHidden(cid)

        const isLacking = lacking.has(cidKey(cid))
        if (isLacking) {
          const known = record?.pin.mode === mode ? record.pin.bytes : undefined
          this.#lacking.set(listedKey(request), {
            cid,
            mode,
            isNew,
            isPublic,
            ...(known !== undefined && { bytes: known }),
          })
          this.#noteIncomplete(request)
        }

        // `pinMany` makes a new version of content that returns. It writes nothing if this version is the newest.
        if (request.isNewest === true && request.name !== UNNAMED && !isNew) yield await this.#keepOptions(request)
        else yield* findChange(request, record, isLacking)
      }
    }
  }

  /** The newest version keeps what an administrator has set. Content that returns gets no expiry of an old version. */
  async #keepOptions(request: ListedPin): Promise<ListedPin> {
    const { peer, owner, signal } = this.#poll
    const newest = await findNewest(peer.consensus, { owner, name: request.name }, signal)
    if (newest?.cid.equals(request.cid) !== true) return request

    return { ...request, metadata: newest.metadata, expireAtMs: newest.expireAtMs }
  }

  /**
   * Whether to record and copy a pin. The pinset checks the quota too, but each of its refusals costs a log entry.
   *
   * @param free - the rest of the quota. The call subtracts a new pin from it.
   */
  #admit({ cid }: PinRequest, isNew: boolean, free: { pins: number; readonly bytes: number }): boolean {
    const skip = (reason: string): false => {
      this.#poll.skip(cid, reason)
      return false
    }

    if (readDenylist(this.#poll.peer.consensus).denies(cid)) return false
    if (!isNew) return true
    if (free.pins <= 0) return skip(OVER_PINS)
    if (free.bytes <= 0) return skip(OVER_BYTES)

    free.pins -= 1
    return true
  }

  /** No poll publishes a private pin, because a source could name an upload of this cluster. */
  #noteHidden(cid: CID): void {
    this.#poll.hidden ??= { first: cid, count: 0 }
    this.#poll.hidden.count += 1
  }

  /** Only pins with a name have versions. */
  #noteIncomplete({ name }: PinRequest): void {
    if (name !== UNNAMED) this.#incomplete.add(name)
  }

  /** Each pin of the list, once. Ends without an error if the list breaks off, so the earlier pins are recorded. */
  async *#read(): AsyncGenerator<{ readonly request: ListedPin } & Pick<LackingPin, 'isPublic'>> {
    const maxListed = Math.min((this.#poll.follow.maxPins || Infinity) + MAX_OVER_QUOTA, MAX_LISTED)
    let count = 0

    try {
      for await (const listed of this.#readLines()) {
        count += 1
        if (count > maxListed) {
          throw new SourceError(`${this.#source.title} has more than ${countText(maxListed, 'pin')}`)
        }

        const cid = 'path' in listed ? await this.#resolve(listed) : listed.cid
        if (cid === undefined) continue

        const request = this.#toRequest(cid, listed)
        const key = listedKey(request)
        if (this.#listed.has(key)) continue

        this.#listed.add(key)
        // Only a Pinset has a history. Its pins without a visibility may be uploads.
        const usual = this.#source.readHistory === undefined ? 'public' : 'private'
        yield { request, isPublic: (listed.visibility ?? usual) === 'public' }
      }
    } catch (error) {
      this.#failure = messageOf(error)
    }
  }

  async *#readLines(): AsyncGenerator<ListedPin | ListedPath> {
    const read = listedPinReader({}, { fallback: '' }, isOrigin)
    let wrongLines = 0

    for await (const lines of readList(this.#source.list())) {
      for (const { text, line } of lines) {
        if (isSliceOver()) await pause()

        try {
          const listed = read(text)
          // Skip the source's own follows. Two clusters that follow each other would keep removed pins for ever.
          if (listed !== null && !isReservedOwner(listed.owner)) yield listed
        } catch (error) {
          this.#failure ??= `${this.#source.title}: line ${line}: ${messageOf(error)}`
          wrongLines += 1
          if (wrongLines === MAX_WRONG_LINES) return
        }
      }
    }
  }

  /** The CID at a path of the list. Undefined: the path cannot be resolved now. */
  async #resolve({ path, name, origins }: ListedPath): Promise<CID | undefined> {
    const signal = AbortSignal.any([this.#poll.signal, AbortSignal.timeout(RESOLVE_MS)])
    const options = { origins: this.#source.origins ?? origins, allowsPrivate: this.#allowsPrivate, signal }
    try {
      return await this.#poll.peer.cluster.content.resolve(path, options)
    } catch (error) {
      this.#poll.signal.throwIfAborted()
      this.#poll.skip(path, messageOf(error))
      this.#unresolved.add(name)
      return undefined
    }
  }

  /** Takes only harmless options. Without a visibility, a request never publishes private content. */
  #toRequest(cid: CID, listed: ListedPin | ListedPath): ListedPin {
    const { name, mode, metadata, version, isPartial, isNewest, createdMs = UNDATED } = listed
    const origins = this.#source.origins ?? listed.origins
    const taken = { ...DEFAULT_PIN_OPTIONS, cid, name, mode, metadata, version, isPartial, isNewest }
    return {
      ...taken,
      owner: this.#poll.owner,
      createdMs: createdMs > UNDATED && createdMs <= Date.now() ? createdMs : undefined,
      visibility: listed.visibility === 'public' ? undefined : listed.visibility,
      origins: this.#allowsPrivate ? origins.map(originToMultiaddr) : publicOrigins(origins),
    }
  }

  async *#findUnlisted(): AsyncGenerator<IndexedRequest> {
    const { peer, owner, signal } = this.#poll
    await using view = await peer.consensus.state({ signal })

    for await (const request of view.requests({ by: 'owner', owner }, { signal })) {
      const isListed = [request.createdMs, undefined].some((date) => this.#listed.has(toKey(request, date)))
      if (!isListed) yield request
    }
  }

  /** A name keeps its last copy until all of its listed versions have arrived. */
  async #isNeeded(request: IndexedRequest): Promise<boolean> {
    const { name } = request
    if (this.#unresolved.has(name)) return true
    if (!this.#incomplete.has(name)) return false

    if (!this.#lastCopies.has(name)) this.#lastCopies.set(name, await this.#findLastCopy(name))
    return this.#lastCopies.get(name) === requestIdOf(request)
  }

  /** The newest version that has arrived. A partial or direct version counts only if there is no other. */
  async #findLastCopy(name: string): Promise<PinRequestId | undefined> {
    const { peer, owner, signal } = this.#poll
    const denylist = readDenylist(peer.consensus)
    await using view = await peer.consensus.state({ signal })

    let newestPart: PinRequestId | undefined
    for await (const { id, cid, bytes, mode, isPartial } of listRequests(view, { owner, name, signal })) {
      if (bytes === null || denylist.denies(cid)) continue
      if (mode === 'recursive' && !isPartial) return id
      newestPart ??= id
    }
    return newestPart
  }
}

function listedKey(request: PinRequest): string {
  return toKey(request, versionDate(request))
}

/** The key is a hash, so that a long name needs no more memory than a short name. */
function toKey({ cid, name }: Pick<PinRequest, 'cid' | 'name'>, createdMs: number | undefined): string {
  return hash('sha256', [cidKey(cid), name, createdMs].join('\0'), 'binary')
}
