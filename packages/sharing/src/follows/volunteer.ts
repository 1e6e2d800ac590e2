/**
 * Follows the public list of another cluster. The first poll compares the whole list with the pinset, and later polls
 * only its changes.
 *
 * A new list passes four steps. The leader may crash after each of them:
 *
 * 1. Store the list as a version. The next leader records its pins, even if the source is down.
 * 2. Accept its sequence number, but keep passing the old record on. Now no older list can remove pins.
 * 3. Record its pins.
 * 4. Pass its record on. So the next volunteer finds all pins of a record here.
 */
import { readDenylist } from '@pinset/cluster'
import type { GetBlock } from '@pinset/dag'
import { followOwner } from '@pinset/endpoints'
import {
  DEFAULT_PIN_OPTIONS,
  type Denylist,
  MAX_CIDS_ASKED,
  type NameRecord,
  type PinRequest,
  RefusedError,
  SourceError,
} from '@pinset/interface'
import { cidText, inBatches, parseCid, parseContentAddress } from '@pinset/model'
import { GatewayClient, originToMultiaddr, parseGateway } from '@pinset/sources'
import type { CID } from 'multiformats/cid'
import { setTimeout as delay } from 'node:timers/promises'

import { diffLists, LIST_LIMITS, type ListChanges } from '../public-list/list-dag.ts'
import { parseListPath } from '../public-list/list-paths.ts'
import { type ListVersion, ListVersions, type ListVersionsComponents } from '../public-list/list-versions.ts'
import { Share } from '../public-list/share.ts'
import type { StoredFollow } from './follow-table.ts'
import { findChange, findExpiry, type ListComponents, MAX_REMOVALS } from './poll-list.ts'
import {
  acceptRecords,
  checkRecords,
  lackingText,
  listGateways,
  type NameComponents,
  withoutQuery,
} from './poll-name.ts'
import { alignPause, SCHEDULE_HEADER } from './schedule.ts'

/** Even the smallest budget allows a list of this size. */
const MIN_LIST_BYTES = 1 << 20
/** A large list needs many requests, and one that fails must not end the poll. */
const RETRY_PAUSES_MS = [200, 2_000]
const BLOCK_MS = 60_000

export type PublicListComponents = NameComponents & ListComponents & ListVersionsComponents

/** What this volunteer knows about its pins. `unknown`: it is new, or step 3 has not finished. */
type PinState = { readonly kind: 'unknown' } | Recorded

/** The pins are those of this list, within this share, under these deny rules. */
interface Recorded {
  readonly kind: 'recorded'
  readonly root: CID
  /** Undefined: the follow keeps all pins. */
  readonly share: Share | undefined
  readonly denylist: Denylist
}

/** `held-back`: step 4 may be missing, so an accepted sequence number may have the bytes of an older record. */
type RecordState = 'held-back' | 'passed-on'

/** The result of step 1. */
interface StoredList {
  readonly root: CID
  /** The list before it. Undefined: `changes` is the whole list. */
  readonly base: CID | undefined
  readonly changes: ListChanges
}

/** The changes of the pins for step 3, and the share after them. */
interface Plan {
  readonly wanted: ListChanges
  readonly share: Share | undefined
}

/** For one revision of a follow, on one leader. */
export class Volunteer {
  readonly #components: PublicListComponents
  readonly #follow: Omit<StoredFollow, 'records'>
  readonly #signal: AbortSignal
  readonly #versions: ListVersions
  #pins: PinState = { kind: 'unknown' }
  #records: RecordState = 'held-back'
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
    const newest = await this.#versions.newest()
    if (this.#pins.kind === 'unknown' || !this.#pins.root.equals(newest?.root)) await this.#resume(newest)

    const { root, records } = await this.#resolve()
    const isNewest = root.equals(newest?.root)
    const hasNewRecord = checkRecords(follow, records, isNewest)
    const problem = lackingText(await this.#countLacking())

    if (isNewest && this.#findRecorded(root) !== undefined) {
      if (hasNewRecord || this.#records === 'held-back') await this.#passOn(follow, records)
      return problem
    }

    const list = await this.#store(root, newest)
    this.#records = 'held-back'
    if (hasNewRecord) await this.#acceptSequences(follow, records)
    const refusal = await this.#recordPins(list)
    await this.#passOn(follow, records)

    if (refusal !== undefined) throw new RefusedError(refusal)
    return problem
  }

  /** Records the pins of the stored list. So neither a new leader nor a new budget has to wait for the source. */
  async #resume(newest: ListVersion | undefined): Promise<void> {
    if (newest === undefined || !(await this.#versions.isStored(newest))) return
    await this.#recordPins(await this.#store(newest.root, newest))
  }

  /** Asks the source for its list, and sets the time of the next poll. */
  async #resolve(): Promise<{ readonly root: CID; readonly records: readonly NameRecord[] }> {
    const { source, everyMs } = this.#follow
    this.#nextPollMs = performance.now() + everyMs

    const origins = listGateways(this.#follow)
    const { path, records } = await this.#components.ipfs.resolveName(parseContentAddress(source)?.path ?? '', {
      origins,
      // A routing server may know a newer list than these gateways have.
      onlyOrigins: origins.length > 0,
      allowsPrivate: true,
      signal: this.#signal,
      onHeaders: (headers) => {
        this.#nextPollMs = performance.now() + alignPause(String(headers[SCHEDULE_HEADER]), everyMs)
      },
    })

    const root = parseListPath(path)
    if (root === undefined) throw new SourceError('the name no longer points to a list of pins; ask its owner')
    return { root, records }
  }

  /** Undefined unless the pins are those of this list, under the present deny rules. */
  #findRecorded(root: CID | undefined): Recorded | undefined {
    const pins = this.#pins
    if (pins.kind === 'unknown' || !pins.root.equals(root)) return undefined
    return pins.denylist === readDenylist(this.#components.consensus) ? pins : undefined
  }

  async #countLacking(): Promise<number> {
    await using view = await this.#components.consensus.state({ signal: this.#signal })
    return (await view.usage(followOwner(this.#follow))).unknownSizes
  }

  /** Step 1. */
  async #store(root: CID, newest: ListVersion | undefined): Promise<StoredList> {
    const { cluster } = this.#components
    const { maxBytes: budget, source } = this.#follow
    const base = newest && (await this.#versions.isStored(newest)) ? newest : undefined

    using node = await cluster.content.open(root, { signal: this.#signal })
    using stored = await cluster.content.open(root, { offline: true, signal: this.#signal })
    const remote = { root, get: this.#readFromGateways() ?? node.getBlock }
    const maxBytes = Math.min(LIST_LIMITS.maxBytes, Math.max(budget || Infinity, MIN_LIST_BYTES))
    const changes = await diffLists(base && { root: base.root, get: stored.getBlock }, remote, maxBytes)

    if (!root.equals(base?.root)) {
      await this.#versions.add({ base, changes, root, maxBytes, source: withoutQuery(source) })
    }
    return { root, base: base?.root, changes }
  }

  /** Step 2. */
  async #acceptSequences(follow: StoredFollow, records: readonly NameRecord[]): Promise<void> {
    const withOldBytes = records.map((each) => {
      const old = follow.records.find(({ name }) => name === each.name)
      return { ...each, bytes: old?.bytes ?? new Uint8Array() }
    })
    await acceptRecords(this.#components.consensus, follow, withOldBytes, this.#signal)
  }

  /**
   * Step 3. After a refusal or an error, the next poll compares the whole list again.
   *
   * @returns why the first refused pin was refused.
   */
  async #recordPins(list: StoredList): Promise<string | undefined> {
    const denylist = readDenylist(this.#components.consensus)
    const before = this.#findRecorded(list.base)
    this.#pins = { kind: 'unknown' }

    const { wanted, share } = (before && (await planChanges(list, before))) ?? (await this.#planWhole(list))
    const refusal = await this.#write(wanted)

    if (refusal === undefined) this.#pins = { kind: 'recorded', root: list.root, share, denylist }
    return refusal
  }

  /** Step 4. */
  async #passOn(follow: StoredFollow, records: readonly NameRecord[]): Promise<void> {
    await acceptRecords(this.#components.consensus, follow, records, this.#signal)
    this.#records = 'passed-on'
  }

  /** Compares the whole list with the pinset. */
  async #planWhole({ root, base, changes }: StoredList): Promise<Plan> {
    const { cluster, consensus } = this.#components
    const { maxBytes: budget } = this.#follow
    using stored = await cluster.content.open(root, { offline: true, signal: this.#signal })
    const all = base === undefined ? changes : await diffLists(undefined, { root, get: stored.getBlock })

    const share = budget === 0 ? undefined : new Share(consensus.status().clusterId ?? '', budget)
    return { wanted: await this.#addUnlisted((await share?.update(all)) ?? all), share }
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
  async #write(wanted: ListChanges): Promise<string | undefined> {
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

/** Looks only at the changes of the list. Undefined: the share needs the whole list. */
async function planChanges({ changes }: StoredList, { share }: Recorded): Promise<Plan | undefined> {
  const wanted = share === undefined ? changes : await share.update(changes)
  return wanted && { wanted, share }
}
