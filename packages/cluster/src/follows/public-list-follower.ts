/**
 * Follows the public list of another cluster. The first poll compares the whole list with the pinset, and later polls
 * only its changes.
 *
 * A poll stores the list, accepts its sequence number, records its pins, and then passes its record on.
 * So no crash lets an older list remove pins, and the next follower finds all pins of the record.
 */
import type { GetBlock } from '@pinset/dag'
import {
  DEFAULT_PIN_OPTIONS,
  type Denylist,
  MAX_CIDS_ASKED,
  type PinRequest,
  RefusedError,
  SourceError,
  type StoredFollow,
} from '@pinset/interface'
import { cidText, followOwner, inBatches, parseCid, parseContentAddress, parseListPath } from '@pinset/model'
import { GatewayClient, originToMultiaddr, parseGateway } from '@pinset/sources'
import type { CID } from 'multiformats/cid'
import { setTimeout as delay } from 'node:timers/promises'

import { readDenylist } from '../deny/deny-table.ts'
import { diffLists, LIST_LIMITS, type ListChanges } from '../public-list/list-dag.ts'
import { type ListVersion, ListVersions, type ListVersionsComponents } from '../public-list/list-versions.ts'
import { Share } from '../public-list/share.ts'
import { findChange, findExpiry, type ListComponents, MAX_REMOVALS } from './poll-list.ts'
import {
  acceptRecords,
  checkRecords,
  lackingText,
  listGateways,
  type NameComponents,
  withoutQuery,
} from './poll-name.ts'
import { alignPause } from './schedule.ts'

/** Even the smallest budget allows a list of this size. */
const MIN_LIST_BYTES = 1 << 20
/** A large list needs many requests, and one that fails must not end the poll. */
const RETRY_PAUSES_MS = [200, 2_000]
const BLOCK_MS = 60_000

export type PublicListComponents = NameComponents & ListComponents & ListVersionsComponents

/** The last list whose pins are all recorded. */
interface Applied extends ListVersion {
  readonly share: Share | undefined
  readonly denylist: Denylist
}

/** For one revision of a follow, on one leader. */
export class PublicListFollower {
  readonly #components: PublicListComponents
  readonly #follow: Omit<StoredFollow, 'records'>
  readonly #signal: AbortSignal
  readonly #versions: ListVersions
  #applied: Applied | undefined
  /** False: the accepted sequence numbers may still have the bytes of older records. */
  #hasPassedOn = false
  #nextPollMs = 0

  constructor(components: PublicListComponents, follow: StoredFollow, signal: AbortSignal) {
    this.#components = components
    this.#follow = follow
    this.#signal = signal
    this.#versions = new ListVersions(components, follow.name, signal)
  }

  /** The time until the next poll. */
  get pauseMs(): number {
    return Math.max(0, this.#nextPollMs - performance.now())
  }

  /**
   * @param follow - with its present records.
   * @returns a problem with the content, or an empty text.
   */
  async poll(follow: StoredFollow): Promise<string> {
    const { consensus, ipfs } = this.#components
    const signal = this.#signal
    const newest = await this.#versions.newest()
    // A new budget must not wait for the source.
    if (this.#applied === undefined && newest !== undefined && (await this.#versions.isStored(newest))) {
      const { wanted, applied } = await this.#store(newest.root, newest)
      if ((await this.#record(wanted)) === undefined) this.#applied = applied
    }
    const onSchedule = (text = ''): void => {
      this.#nextPollMs = performance.now() + alignPause(text, follow.everyMs)
    }
    onSchedule()
    const origins = listGateways(follow)
    // A routing server may know a newer list than these gateways have.
    const options = { origins, onlyOrigins: origins.length > 0, allowsPrivate: true, onSchedule, signal }
    const { path, records } = await ipfs.resolveName(parseContentAddress(follow.source)?.path ?? '', options)
    const root = parseListPath(path)
    if (root === undefined) throw new SourceError('the name no longer points to a list of pins; ask its owner')
    const hasNewRecord = checkRecords(follow, records, root.equals(newest?.root))
    const problem = lackingText(await this.#countLacking())
    const isSame = root.equals(newest?.root) && root.equals(this.#applied?.root)
    if (isSame && this.#applied?.denylist === readDenylist(consensus)) {
      if (hasNewRecord || !this.#hasPassedOn) await acceptRecords(consensus, follow, records, signal)
      this.#hasPassedOn = true
      return problem
    }
    const { wanted, applied } = await this.#store(root, newest)
    this.#hasPassedOn = false
    const withOldBytes = records.map((each) => {
      const { bytes = new Uint8Array() } = follow.records.find(({ name }) => name === each.name) ?? {}
      return { ...each, bytes }
    })
    if (hasNewRecord) await acceptRecords(consensus, follow, withOldBytes, signal)
    const refusal = await this.#record(wanted)
    await acceptRecords(consensus, follow, records, signal)
    this.#hasPassedOn = true
    if (refusal !== undefined) throw new RefusedError(refusal)
    this.#applied = applied
    return problem
  }

  async #countLacking(): Promise<number> {
    await using view = await this.#components.consensus.state({ signal: this.#signal })
    return (await view.usage(followOwner(this.#follow))).unknownSizes
  }

  /**
   * Makes the list the newest version.
   *
   * @returns the changes of the pins, and the state after them.
   */
  async #store(root: CID, newest: ListVersion | undefined): Promise<{ wanted: ListChanges; applied: Applied }> {
    const { cluster, consensus } = this.#components
    const { maxBytes: budget, source } = this.#follow
    const base = newest && (await this.#versions.isStored(newest)) ? newest : undefined
    using node = await cluster.content.open(root, { signal: this.#signal })
    using stored = await cluster.content.open(root, { offline: true, signal: this.#signal })
    const remote = { root, get: this.#readFromGateways() ?? node.getBlock }
    const maxBytes = Math.min(LIST_LIMITS.maxBytes, Math.max(budget || Infinity, MIN_LIST_BYTES))
    const changes = await diffLists(base && { root: base.root, get: stored.getBlock }, remote, maxBytes)
    const version = base?.root.equals(root)
      ? base
      : await this.#versions.add({ base, changes, root, maxBytes, source: withoutQuery(source) })

    const denylist = readDenylist(consensus)
    const before = this.#applied
    this.#applied = undefined
    let share = before?.share
    let wanted: ListChanges | undefined
    if (before?.denylist === denylist && before.root.equals(base?.root)) {
      wanted = await (share?.update(changes) ?? changes)
    }
    if (wanted === undefined) {
      const all = base === undefined ? changes : await diffLists(undefined, { root, get: stored.getBlock })
      share = budget === 0 ? undefined : new Share(consensus.status().clusterId ?? '', budget)
      wanted = await this.#addUnlisted((await share?.update(all)) ?? all)
    }
    return { wanted, applied: { ...version, share, denylist } }
  }

  /** Undefined if the follow has no gateway. */
  #readFromGateways(): GetBlock | undefined {
    const gateways = listGateways(this.#follow).flatMap((origin) => parseGateway(origin) ?? [])
    if (gateways.length === 0) return undefined
    const client = new GatewayClient()
    return async (cid) => {
      let failure: unknown
      for (const pauseMs of [0, ...RETRY_PAUSES_MS]) {
        if (pauseMs > 0) await delay(pauseMs, undefined, { signal: AbortSignal.any([this.#signal]) })
        for (const gateway of gateways.slice()) {
          const limit = new AbortController()
          using _ = setTimeout(() => limit.abort(new SourceError(`${gateway.url} is too slow`)), BLOCK_MS)
          try {
            return await client.block(gateway, cid, AbortSignal.any([this.#signal, limit.signal]))
          } catch (error) {
            failure = error
            // The next blocks try this gateway last.
            gateways.push(...gateways.splice(gateways.indexOf(gateway), 1))
          }
        }
      }
      throw failure
    }
  }

  /** Adds a removal for each pin of this follow that `wanted` lacks. */
  async #addUnlisted(wanted: ListChanges): Promise<ListChanges> {
    const signal = this.#signal
    await using view = await this.#components.consensus.state({ signal })
    for await (const { cid } of view.requests({ by: 'owner', owner: followOwner(this.#follow) }, { signal })) {
      if (!wanted.has(cidText(cid))) wanted.set(cidText(cid), null)
    }
    return wanted
  }

  /** @returns why the first refused pin was refused. */
  async #record(wanted: ListChanges): Promise<string | undefined> {
    const { cluster, consensus } = this.#components
    const signal = this.#signal
    // A budget needs the room before the new pins come.
    const evicted = this.#follow.maxBytes === 0 ? [] : [...wanted.keys()].filter((name) => wanted.get(name) === null)
    for await (const names of inBatches(evicted, MAX_REMOVALS)) {
      await consensus.logUnpins(
        names.map((name) => parseCid(name)),
        { owner: followOwner(this.#follow), signal },
      )
    }
    let refusal: string | undefined
    for await (const { refused } of cluster.pinMany(this.#findWrites(wanted), { signal })) {
      for (const { request, reason } of refused) refusal ??= `${request.cid.toString()}: ${reason}`
    }
    return refusal
  }

  /** Without a visibility, a request never publishes private content. */
  async *#findWrites(wanted: ListChanges): AsyncGenerator<PinRequest> {
    const { consensus } = this.#components
    const owner = followOwner(this.#follow)
    const origins = listGateways(this.#follow).map(originToMultiaddr)
    for await (const batch of inBatches(wanted, MAX_CIDS_ASKED)) {
      const cids = batch.map(([name]) => parseCid(name))
      const { records } = await consensus.find(cids, { signal: this.#signal })
      const expireAtMs = findExpiry(consensus, this.#follow)
      for (const [at, cid] of cids.entries()) {
        const record = records[at]
        const isListed = batch[at]?.[1] !== null
        if (isListed && readDenylist(consensus).denies(cid)) continue
        if (isListed) {
          yield* findChange({ ...DEFAULT_PIN_OPTIONS, cid, owner, origins }, record, record?.pin.bytes === undefined)
        } else if (expireAtMs !== null) {
          for (const request of record?.requests ?? []) {
            if (request.owner === owner && request.expireAtMs === null) yield { ...request, expireAtMs }
          }
        }
      }
    }
  }
}
