/**
 * The pins of this node.
 *
 * A pin is written only after all its blocks are synced. If blocks are lost later, the pin stays and keeps the other
 * blocks. Pinning it again fetches the lost blocks.
 */
import { checkDagSpace, CidSet, type DagSpaceComponents, RAW, storedLinks, sumStoredBytes, visitDag } from '@pinset/dag'
import {
  type CompleteCopy,
  type ExpectedSize,
  type Fetched,
  IpfsError,
  NoSpaceError,
  NotArrivedError,
  type PinnedCopy,
  toError,
} from '@pinset/interface'
import { parseGateway } from '@pinset/sources'
import type { CID } from 'multiformats/cid'
import { setMaxListeners } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { raceSignal } from 'race-signal'

import type { Bitswap } from '../bitswap/bitswap.ts'
import type { Gateways } from '../bitswap/gateways.ts'
import { Session } from '../bitswap/wants.ts'
import { PROVENANCE_RANKS } from '../blockstore/block-index.ts'
import type { BlockStore, Transfer } from '../blockstore/block-store.ts'
import type { DagTransfer } from '../dag-transfer/dag-transfer.ts'
import type { Origins } from '../routing/origins.ts'
import { type Pin, PinTable } from './pin-table.ts'

/** `Bitswap` lets only small blocks reach this limit. */
const FETCH_CONCURRENCY = 256
const STALL_MS = 120_000
const ASK_ORIGINS_MS = 2_000
/** The time limit of the search for stored parts. Without a limit, one lost block would stall the whole fetch. */
const SEARCH_STORED_MS = 5_000
const PROVE_AGAIN_MS = 10_000
const REREAD_AGAIN_MS = 60_000
const FOUND = new Error('a member has the block')
const WHOLE_COPY = `SELECT dagBytes AS bytes, checkedMs, length, provenance FROM blocks
  WHERE multihash = ? AND codec = ? AND pending = 0`
const DIRECT_COPY = `SELECT length AS bytes, checkedMs, length, provenance FROM blocks
  WHERE multihash = ? AND codec = ? AND +pack IS NOT NULL AND NOT isDamaged`

type CopyRow = CompleteCopy & { readonly length: number; readonly provenance: number }

/** A pin that may exist already. Then it moves to this cluster, but stays recursive unless `mayWeaken` is set. */
export interface PinToAdd extends Pin {
  /** See `PinToFetch.shardOf`. */
  readonly shardOf?: CID | undefined
  readonly mayWeaken?: boolean | undefined
  readonly needsReport?: boolean | undefined
  readonly keepsIncomplete?: boolean | undefined
  /** Addresses of nodes that are likely to have the content. */
  readonly origins?: readonly string[] | undefined
  /** See `PinToFetch.size`. */
  readonly size?: ExpectedSize | undefined
}

export interface PinProgress {
  /** The blocks that a call has fetched or found. */
  blocks: number
  /** The bytes that the call has fetched. A quota stops the pin by this number, so no block may count twice. */
  bytes: number
  session?: Session
}

export interface FetchOptions {
  readonly signal: AbortSignal
  /** The ids of members that have just said that they have the first blocks. They are asked first. */
  readonly holderNodes?: readonly string[] | undefined
  /** See `ApplyOptions.speculativeBytes`. */
  readonly speculativeBytes?: number | undefined
  /** Updated while blocks are fetched. */
  readonly progress?: PinProgress | undefined
}

export interface PinsComponents {
  readonly store: BlockStore
  readonly bitswap: Pick<Bitswap, 'get'> & Partial<Pick<Bitswap, 'askHas' | 'proveForeign'>>
  readonly dagTransfer?: Pick<DagTransfer, 'pull' | 'canPullFrom'>
  readonly gateways?: Pick<Gateways, 'expect' | 'pull' | 'rereadParents'>
  readonly origins?: Pick<Origins, 'connect'>
}

/** What the pins of one call share. */
interface Call extends FetchOptions {
  readonly onBlock: (bytes: number) => void
}

interface Fetch extends Call {
  readonly transfer: Transfer
  readonly session: Session
}

/** Undefined: the pin was not written. */
type Recorded = { readonly cid: CID; readonly copy: CompleteCopy | undefined } | undefined

export class Pins {
  readonly table: PinTable
  readonly #components: PinsComponents
  readonly #onPin: (cid: CID) => void
  readonly #onUnpin: () => void

  constructor(components: PinsComponents, init: { readonly onPin: (cid: CID) => void; readonly onUnpin: () => void }) {
    this.table = new PinTable(components.store)
    this.#components = components
    this.#onPin = init.onPin
    this.#onUnpin = init.onUnpin
  }

  /**
   * Undefined unless the store has all blocks that this pin would need. Reads no block. In `bytes`, a block counts once
   * for each block that links to it.
   */
  copy({ cid, isRecursive, needsReport }: Omit<PinToAdd, 'clusterId'>): PinnedCopy | undefined {
    const row = this.#components.store.db.get<CopyRow>(
      isRecursive ? WHOLE_COPY : DIRECT_COPY,
      cid.multihash.bytes,
      cid.code,
    )
    if (row === undefined) return undefined

    const { bytes, checkedMs, length, provenance } = row
    if (needsReport !== true) return { bytes, checkedMs }
    const knowsProvenance = provenance === PROVENANCE_RANKS.uploaded || provenance === PROVENANCE_RANKS.foreign
    return { bytes, checkedMs, isExact: bytes === length, knowsProvenance }
  }

  /**
   * Fetches missing and damaged blocks, then pins. Give one pin of any size, or many small ones. The small pins that
   * `holderNodes` have share their requests, their write and their sync. Each other pin searches by itself.
   *
   * @param options.stallMs - the open pins fail when no block has come for this time. Default: two minutes.
   * @returns a result for each pin.
   * @throws only the reason of the signal, unless the sources are a guess.
   */
  async addMany(
    pins: readonly PinToAdd[],
    options: FetchOptions & { readonly stallMs?: number },
  ): Promise<(Fetched | undefined)[]> {
    const { holderNodes = [], speculativeBytes, progress = { blocks: 0, bytes: 0 }, stallMs = STALL_MS } = options
    const stalled = new AbortController()
    const timer = setTimeout(() => stalled.abort(new NotArrivedError(`came for ${stallMs / 1000} s`)), stallMs)
    const signal = AbortSignal.any([options.signal, stalled.signal])
    setMaxListeners(0, signal)

    const onBlock = (bytes: number): void => {
      progress.blocks += 1
      progress.bytes += bytes
      if (!signal.aborted) timer.refresh()
    }
    const call = { signal, holderNodes, speculativeBytes, progress, onBlock }
    try {
      if (speculativeBytes !== undefined) return await this.#addTogether(pins, call)

      // After a failure, each pin tries again and gets its own error.
      const copies =
        pins.length > 1 && holderNodes.length > 0 ? await this.#addTogether(pins, call).catch(() => []) : []
      const results = await Promise.all(pins.map(async (pin, at) => copies[at] ?? (await this.#addAlone(pin, call))))
      options.signal.throwIfAborted()
      return results
    } finally {
      clearTimeout(timer)
    }
  }

  /**
   * Pins the CIDs whose blocks are all stored, in one transaction. An identity CID contains its first block.
   * With `keepsIncomplete`, the first block is enough: this keeps a damaged copy or an unfinished download.
   *
   * @param options.isRestoring - the node may have lost pins. Then `keepsIncomplete` needs no first block if there may
   *   be blocks below it.
   * @returns for each pin its copy, or undefined if blocks are missing.
   */
  async addPresent(
    pins: readonly PinToAdd[],
    { isRestoring = false, signal }: { readonly isRestoring?: boolean; readonly signal?: AbortSignal } = {},
  ): Promise<(PinnedCopy | undefined)[]> {
    const { store } = this.#components
    store.disk.addInline(pins.map(({ cid }) => cid))
    // Blocks that arrive during the sync are not durable yet.
    const found = pins.map((pin) => this.copy(pin))
    const hasFound = found.some((copy) => copy !== undefined)
    if (hasFound) await store.sync()
    signal?.throwIfAborted()

    const isKept = ({ cid, isRecursive, keepsIncomplete }: PinToAdd): boolean =>
      keepsIncomplete === true && (store.size(cid) !== undefined || (isRestoring && isRecursive && cid.code !== RAW))
    if (!hasFound && !pins.some(isKept)) return found

    // Blocks may have gone during the sync, so each copy is checked again.
    const record = (pin: PinToAdd, before: CompleteCopy | undefined): Recorded => {
      if (before !== undefined && this.table.putIfNewAndComplete(pin)) return { cid: pin.cid, copy: before }
      const copy = before && this.copy(pin)
      if (copy === undefined && !isKept(pin)) return undefined
      this.#record(pin)
      return { cid: pin.cid, copy }
    }
    const recorded = await this.table.change(() => pins.map((pin, at) => record(pin, found[at])))
    for (const pin of recorded) {
      if (pin !== undefined) this.#onPin(pin.cid)
    }
    return recorded.map((pin) => pin?.copy)
  }

  /** Whether one of its origins has the first block of each pin. Stores nothing, and takes at most two seconds. */
  async askOrigins(pins: readonly Pick<PinToAdd, 'cid' | 'origins'>[], signal: AbortSignal): Promise<boolean[]> {
    const { bitswap, origins } = this.#components
    const asked = pins.flatMap(({ cid, origins: addresses = [] }) => addresses.map((address) => ({ cid, address })))
    const until = AbortSignal.any([signal, AbortSignal.timeout(ASK_ORIGINS_MS)])
    setMaxListeners(0, until)

    const found = new CidSet()
    await Promise.allSettled(
      [...Map.groupBy(asked, ({ address }) => address)].map(async ([address, group]) => {
        const origin = await raceSignal(origins?.connect(address) ?? Promise.resolve(address), until)
        const roots = group.map(({ cid }) => cid)
        for (const cid of (await bitswap.askHas?.(origin, roots, until)) ?? []) found.add(cid)
      }),
    )
    signal.throwIfAborted()
    return pins.map(({ cid }) => found.has(cid))
  }

  remove(cid: CID): void {
    this.table.delete(cid)
    this.#onUnpin()
  }

  #record(pin: PinToAdd): void {
    const known = this.table.get(pin.cid)
    if (known?.isRecursive !== true || pin.mayWeaken === true) this.table.put(pin)
    else if (known.clusterId !== pin.clusterId) this.table.put({ ...known, clusterId: pin.clusterId })
    if (known?.isRecursive === true && !pin.isRecursive && pin.mayWeaken === true) this.#onUnpin()
  }

  async #addTogether(pins: readonly PinToAdd[], call: Call): Promise<(PinnedCopy | undefined)[]> {
    const { store, dagTransfer } = this.#components
    using transfer = store.begin(...pins.map(({ cid }) => cid))
    for (const [isRecursive, group] of Map.groupBy(pins, (pin) => pin.isRecursive)) {
      const roots = group.map(({ cid }) => cid)
      await dagTransfer?.pull(roots, new Set(call.holderNodes), { ...call, transfer, isDirect: !isRecursive })
    }

    const copies = await this.addPresent(pins, call)
    if (!copies.includes(undefined)) transfer.endAsPinned()
    return copies
  }

  async #addAlone(pin: PinToAdd, call: Call): Promise<Fetched> {
    const session = new Session(pin.cid, pin.shardOf)
    for (const address of pin.origins ?? []) {
      const url = parseGateway(address)?.url
      if (url !== undefined) session.gateways.set(url, '')
      this.#components.origins?.connect(address).catch((err: unknown) => {
        if (url === undefined) session.dialFailures.push(toError(err).message)
        else session.gateways.set(url, toError(err).message)
      })
    }

    let proving: AbortController | undefined
    session.onBlocked = () => {
      if (proving !== undefined || !pin.isRecursive) return
      proving = new AbortController()
      const again = (): void => {
        proving = undefined
      }
      this.#proveParents(pin, proving.signal).then(again, again)
    }

    using _ = this.#rereadAfterRefusals(pin, session)
    try {
      return await this.#add(pin, session, call)
    } catch (cause) {
      const { message } = toError(cause)
      if (cause instanceof NoSpaceError) return cause
      if (!(call.signal.reason instanceof NotArrivedError)) return new IpfsError(message, { cause })
      const nothingCame = `No block of ${pin.cid.toString()} ${call.signal.reason.message}`
      return new NotArrivedError(`${[nothingCame, session.problem].filter(Boolean).join('; ')}.`)
    } finally {
      session.onBlocked = undefined
      proving?.abort()
    }
  }

  /** See `Gateways.rereadParents`. `Wants` repeats the refused requests by itself. */
  #rereadAfterRefusals({ cid, isRecursive, shardOf }: PinToAdd, session: Session): Disposable | undefined {
    const { gateways } = this.#components
    // No gateway has the list of a shard.
    if (gateways === undefined || !isRecursive || shardOf !== undefined) return undefined

    const ended = new AbortController()
    const nextMs = new Map<string, number>()
    session.onRefusal = (url) => {
      if (performance.now() < (nextMs.get(url) ?? 0)) return
      nextMs.set(url, Infinity)
      const pause = (): void => void nextMs.set(url, performance.now() + REREAD_AGAIN_MS)
      gateways.rereadParents(url, cid, ended.signal).then(pause, pause)
    }
    return { [Symbol.dispose]: () => ended.abort() }
  }

  /**
   * Only the links of foreign blocks may leave the cluster. But a stored block may have come from a member, or lost its
   * source in a power cut. So this gets the blocks above the missing ones from outside again, from the top down.
   */
  async #proveParents({ cid: root, shardOf }: PinToAdd, signal: AbortSignal): Promise<void> {
    const { store, bitswap } = this.#components
    const session = new Session(root, shardOf)
    session.skipsMembers = true
    setMaxListeners(0, signal)

    await visitDag(root, FETCH_CONCURRENCY, async (cid) => {
      if (store.isComplete(cid) || store.size(cid) === undefined) return []
      await bitswap.proveForeign?.(cid, session, signal)
      return store.index.links(cid)
    })
    await sleep(PROVE_AGAIN_MS, undefined, { signal })
  }

  async #add(pin: PinToAdd, session: Session, call: Call): Promise<CompleteCopy> {
    const { store } = this.#components
    const { signal, progress } = call
    using transfer = store.begin(pin.cid)
    try {
      if (progress !== undefined) progress.session = session
      let copy: CompleteCopy | undefined
      // A read or a failed sync may find new damage in the meantime.
      do {
        if (this.copy(pin) === undefined) await this.#fetch(pin, { ...call, transfer, session })
        await store.sync()
        signal.throwIfAborted()
        copy = this.copy(pin)
      } while (copy === undefined)

      await this.table.change(() => this.#record(pin))
      transfer.endAsPinned()
      this.#onPin(pin.cid)
      return copy
    } catch (err) {
      // After a pin that does not fit, the caller measures the free space.
      if (!signal.aborted) await store.writer.settled()
      throw err
    }
  }

  async #fetch({ cid: root, isRecursive, origins = [], shardOf, size }: PinToAdd, fetch: Fetch): Promise<void> {
    const { store, gateways } = this.#components
    const visit = async (cid: CID): Promise<readonly CID[]> =>
      store.isComplete(cid) ? [] : storedLinks(cid, await this.#get(cid, fetch), fetch.session.smallBlocks)

    if (isRecursive) {
      // No gateway has the list of a shard.
      const isAtMember = shardOf !== undefined || Boolean(fetch.holderNodes?.length)
      using _ = isAtMember ? undefined : gateways?.expect(root, origins)
      await this.#prepare(root, size, fetch)
      await this.#pull(root, fetch)
      await visitDag(root, FETCH_CONCURRENCY, visit)
    } else {
      await this.#get(root, fetch)
    }
    await fetch.transfer.flush()
    if (isRecursive && !store.isComplete(root) && store.index.missing(root, 1).length === 0) {
      store.db.discard(new Error(`${root.toString()} counts as incomplete, but no block is missing`))
    }
  }

  /**
   * Without `holderNodes`, lets Bitswap find a node with the root. Then checks the size. Nothing is deleted for the
   * blocks that this needs.
   *
   * @throws {NoSpaceError} when the DAG does not fit.
   */
  async #prepare(root: CID, size: ExpectedSize | undefined, fetch: Fetch): Promise<void> {
    const { store, bitswap } = this.#components
    const { holderNodes = [] } = fetch
    using transfer = store.begin()
    transfer.makeOptional()

    const found: number[] = []
    const onBlock = (bytes: number): void => void found.push(bytes)
    if (holderNodes.length === 0) await this.#findSource(root, { ...fetch, transfer, onBlock })
    await transfer.flush()
    // A root without space is dropped. Its bytes count when it is fetched again.
    for (const bytes of found) fetch.onBlock(store.size(root) === undefined ? 0 : bytes)
    if (size === undefined) return

    const read = async (cid: CID, signal: AbortSignal): Promise<Uint8Array> => {
      const block = await bitswap.get(cid, { ...fetch, transfer, signal })
      await transfer.flush()
      return block
    }
    const node: DagSpaceComponents = {
      measureUnlessFits: (bytes) => store.space.measureUnlessFits(bytes),
      has: async (cids) => cids.map((cid) => store.isComplete(cid)),
      read: (cid) => read(cid, fetch.signal),
    }
    const checked = await checkDagSpace(node, root, size)
    if (checked.refusal !== undefined) throw checked.refusal

    const declared = size.ignoresDeclared
      ? await checkDagSpace(node, root, { ...size, ignoresDeclared: false })
      : checked
    if (declared.refusal !== undefined) {
      fetch.transfer.makeTentative()
      return
    }

    // The check ends as soon as the DAG fits. But a next version or a resumed fetch may need much less.
    const { bytes = 0, missingBytes = bytes } = declared
    let storedBytes = 0
    if (await store.space.isScarce(missingBytes)) {
      const deadline = AbortSignal.timeout(SEARCH_STORED_MS)
      const readInTime = (cid: CID): Promise<Uint8Array | undefined> =>
        read(cid, AbortSignal.any([fetch.signal, deadline])).catch(() => undefined)
      storedBytes = (await sumStoredBytes({ ...node, read: readInTime }, root)).bytes
    }
    fetch.transfer.reserve(Math.max(0, Math.min(missingBytes, bytes - storedBytes)))
  }

  /**
   * Fetches from the `holderNodes`, or from the nodes that have the root. If only non-members have the root, the
   * members are not asked. Then a gateway with the root sends the rest.
   */
  async #pull(root: CID, fetch: Fetch): Promise<void> {
    const { store, dagTransfer, gateways } = this.#components
    const { transfer, session, holderNodes = [] } = fetch
    // A transfer that has worked continues when its source is back.
    const pull = async (from: ReadonlySet<string>): Promise<CID | undefined> =>
      (await dagTransfer?.pull([root], from, fetch)) === 'interrupted' ? store.index.missing(root, 1)[0] : undefined
    let next = holderNodes.length > 0 ? ((await pull(new Set(holderNodes))) ?? root) : await pull(session.havers)
    while (next !== undefined && !store.isComplete(root)) {
      await this.#findSource(next, fetch)
      await transfer.flush()
      next = await pull(session.havers)
    }
    await gateways?.pull(root, session.havers, fetch)
  }

  /** Gets a block with Bitswap, unless the DAG transfer can bring it. So a single block also leaves its source once. */
  async #findSource(cid: CID, fetch: Fetch): Promise<void> {
    const { session, signal } = fetch
    const found = new AbortController()
    session.havers.clear()
    session.takeOver = (peer) => {
      if (this.#components.dagTransfer?.canPullFrom(peer) === true) found.abort(FOUND)
      return found.signal.aborted
    }
    try {
      await this.#get(cid, { ...fetch, signal: AbortSignal.any([signal, found.signal]) })
    } catch (err) {
      if (!found.signal.aborted) throw err
    } finally {
      session.takeOver = undefined
    }
  }

  async #get(cid: CID, fetch: Fetch): Promise<Uint8Array> {
    const { store, bitswap } = this.#components
    const isNew = store.size(cid) === undefined

    // Bitswap stores the blocks that it fetches. A block that it finds here is put too: the index may know it only with
    // another codec, or the write of another transfer may still fail.
    let stored: Promise<void> | undefined
    const put: Transfer['put'] = (...block) => {
      stored ??= fetch.transfer.put(...block)
      return stored
    }
    const bytes = await bitswap.get(cid, { ...fetch, transfer: { ...fetch.transfer, put } })
    await put(cid, bytes)
    fetch.onBlock(isNew ? bytes.byteLength : 0)
    return bytes
  }
}
