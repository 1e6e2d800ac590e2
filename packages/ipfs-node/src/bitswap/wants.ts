/**
 * Gets blocks from connected IPFS nodes.
 *
 * A session (one pin, one download) remembers the peers that have its content. Each block is requested from the least
 * busy of them. If none of them has the block, all connected peers are asked whether they have it, and then the routing
 * servers.
 *
 * - A block is requested from one peer at a time. The request moves if this peer does not have the block, or is silent
 *   while another peer has it.
 * - A request is repeated only if it seems lost. A slow line does not cause that, as long as a block arrives every two
 *   minutes.
 * - At most `MAX_PENDING` blocks are requested from a peer at the same time. The other requests wait here.
 * - Outsiders and routing servers hear of a block only if `Access.mayAskOutsiders` allows it.
 * - When the last caller stops waiting for a block, all requests for it are cancelled.
 */
import { Listeners, waitBriefly } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'
import { raceSignal } from 'race-signal'

import type { Access } from '../access.ts'
import { blockKey } from './keys.ts'
import { type RemotePeer, WANT_BLOCK, WANT_HAVE } from './remote-peer.ts'

/**
 * Blocks of any size that a session has in flight. This limits its memory. Links with false sizes can add the extra
 * slots of `Bitswap`.
 */
const SESSION_SLOTS = 32

/** One pin or download. */
export class Session {
  readonly limit = pLimit(SESSION_SLOTS)
  /** Links that say that their block is small. */
  readonly smallBlocks = new WeakSet<CID>()
  /** The peers that have sent blocks. */
  readonly havers = new Set<string>()
  /** The result of the last search for nodes, as a sentence for people. */
  searched = ''
  /** The gateways that the pin names, by URL, each with the reason why it has failed. Empty: it has not failed. */
  readonly gateways = new Map<string, string>()
  /** Why the nodes that the pin names cannot be reached. */
  readonly dialFailures: string[] = []
  /** Called when a peer says that it has a block. Returns true if the caller fetches the block in another way. */
  takeOver: ((peer: string) => boolean) | undefined
  /** Undefined for a download. `upload`: the blocks have no pin yet, so only members are asked. */
  readonly pin: CID | 'upload' | undefined
  /** See `PinToFetch.shardOf`. */
  readonly shardOf: CID | undefined
  /** The blocks are stored, and only an outsider can prove that they are foreign. */
  skipsMembers = false
  /** Called again and again while no member sends a block, and outsiders must not be asked for it. */
  onBlocked: (() => void) | undefined
  /** Called when one of `gateways` does not send a block. */
  onRefusal: ((url: string) => void) | undefined

  constructor(pin?: CID | 'upload', shardOf?: CID) {
    this.shardOf = shardOf
    this.pin = pin
  }

  /** Why no block comes, for people. Empty if no reason is known. */
  get problem(): string {
    return [...this.gateways.values(), ...this.dialFailures, this.searched].filter(Boolean).join('; ')
  }
}

/** A connected node, or a gateway. */
export type BlockSource = Pick<RemotePeer, 'pending' | 'heardAtMs' | 'lastBlock' | 'unansweredMs' | 'want' | 'cancel'>

interface Want {
  readonly cid: CID
  readonly session: Session
  readonly block: PromiseWithResolvers<Uint8Array>
  callers: number
  /** The peer that should send the block, and the time of the request. */
  asked: { readonly peer: string; readonly atMs: number } | undefined
  /** Peers that were asked whether they have the block, or do not have it, with the time. */
  readonly queried: Map<string, number>
  /** When to search for more nodes. */
  searchAtMs: number
  search: AbortController | undefined
}

/** Gets every response of every peer. */
type Listener = (peer: string, key: string, has: boolean) => void

/**
 * Finds other nodes that have a block, and connects to them. Never called for private content.
 *
 * @returns the result as a sentence for people.
 */
export type Search = (cid: CID, signal: AbortSignal) => Promise<string>

export type WantsAccess = Pick<Access, 'isMember' | 'mayAskOutsiders' | 'mayHaveUploads' | 'requestSearch'>

/** This says nothing about the pin: after a start, the node does not know yet which pins are public. */
const ONLY_MEMBERS = 'only members were asked'

const TICK_MS = 500
const MAX_PENDING = 256
/** After this time without a byte from the asked peer, the other peers are asked whether they have the block. */
const SILENT_MS = 3_000
/** After this time without a byte from the asked peer, the request counts as lost. */
const LOST_MS = 12_000
/**
 * A request also counts as lost if the peer sends no block for this time, or sends blocks that were requested this much
 * later.
 */
const LATE_MS = 120_000
/**
 * After this time without a byte, a peer counts as dead. Every peer is asked repeatedly, and has to answer even if it
 * has no block.
 */
const DEAD_MS = 30_000
const QUERY_AGAIN_MS = 10_000
/** Connected peers that work well have answered by then. */
const FIRST_SEARCH_MS = 400
const SEARCH_AGAIN_MS = 60_000
/** A question to an origin waits this long for the permits of its CIDs. */
const PERMIT_MS = 1_000

export class Wants {
  readonly #peers: ReadonlyMap<string, BlockSource>
  readonly #access: WantsAccess
  readonly #wants = new Map<string, Want>()
  /** Requests for which every peer that has the block is busy. */
  readonly #waiting = new Set<Want>()
  readonly #listeners = new Listeners<Parameters<Listener>>()
  readonly #search: Search
  readonly #onDead: (peer: string) => void
  readonly #onForeign: (cid: CID) => void
  readonly #stopped = new AbortController()
  #timer: ReturnType<typeof setInterval> | undefined

  /**
   * @param init.onDead - called when a peer was asked but has sent nothing for a long time.
   * @param init.onForeign - called when an outsider has sent a wanted block.
   */
  constructor(
    components: { readonly peers: ReadonlyMap<string, BlockSource>; readonly access: WantsAccess },
    init: { readonly search: Search; readonly onDead: (peer: string) => void; readonly onForeign: (cid: CID) => void },
  ) {
    this.#peers = components.peers
    this.#access = components.access
    this.#search = init.search
    this.#onDead = init.onDead
    this.#onForeign = init.onForeign
  }

  /** Waits until a node sends the block, or a signal is aborted. */
  async get(cid: CID, session: Session, signal: AbortSignal | undefined): Promise<Uint8Array> {
    signal?.throwIfAborted()
    this.#stopped.signal.throwIfAborted()

    const key = blockKey(cid)
    let want = this.#wants.get(key)
    if (want === undefined) {
      want = {
        cid,
        session,
        block: Promise.withResolvers(),
        callers: 0,
        asked: undefined,
        queried: new Map(),
        searchAtMs: performance.now() + FIRST_SEARCH_MS,
        search: undefined,
      }
      want.block.promise.catch(() => {})
      this.#wants.set(key, want)
      this.#ask(want, performance.now())
      this.#timer ??= setInterval(() => this.#tick(), TICK_MS)
    }

    want.callers += 1
    try {
      return await raceSignal(want.block.promise, signal)
    } finally {
      want.callers -= 1
      if (want.callers === 0) this.#end(key, want)
    }
  }

  /**
   * Asks one peer in one message which roots of pins it has. An outsider hears of no private content.
   *
   * @returns the roots that the peer has confirmed before the signal was aborted.
   */
  async askHas(name: string, roots: readonly CID[], signal: AbortSignal): Promise<CID[]> {
    const isAllowed = (cid: CID): boolean => this.#access.isMember(name) || this.#access.mayAskOutsiders(cid, cid)
    const requests = roots.flatMap((cid) => (isAllowed(cid) ? [] : this.#access.requestSearch(cid, cid)))
    if (requests.length > 0) await waitBriefly(Promise.all(requests), PERMIT_MS)

    const peer = this.#peers.get(name)
    if (peer === undefined || signal.aborted) return []

    const allowed = roots.filter(isAllowed)
    const asked = new Map(allowed.map((cid) => [blockKey(cid), cid]))
    const answers = new Map<string, boolean>()
    const answered = Promise.withResolvers<void>()
    const listener: Listener = (sender, key, has) => {
      if (sender !== name || !asked.has(key)) return
      answers.set(key, has)
      if (answers.size === asked.size) answered.resolve()
    }
    const stopListening = this.#listeners.add(listener)

    for (const [key, cid] of asked) {
      // A question would replace the running request for this block.
      if (this.#wants.get(key)?.asked?.peer === name) listener(name, key, true)
      else peer.want(cid, WANT_HAVE)
    }
    if (asked.size > 0) await raceSignal(answered.promise, signal).catch(() => {})

    stopListening()
    for (const [key, cid] of asked) {
      if (answers.get(key) !== true && !this.#wants.has(key)) peer.cancel(cid)
    }
    return allowed.filter((cid) => answers.get(blockKey(cid)))
  }

  /** Gives a block to its callers. The bytes must already be checked against the multihash in `key`. */
  receiveBlock(peer: string, key: string, bytes: Uint8Array, { isForMember = false } = {}): void {
    this.#listeners.emit(peer, key, true)
    const want = this.#wants.get(key)
    if (want === undefined || !this.#mayAsk(peer, want)) return

    // This node may not have heard of a new or returning member yet.
    if (!isForMember && !this.#access.mayHaveUploads(peer)) this.#onForeign(want.cid)

    want.session.havers.add(peer)
    const sender = this.#peers.get(peer)
    if (sender !== undefined && want.asked?.peer === peer) {
      sender.lastBlock = { atMs: performance.now(), askedAtMs: want.asked.atMs }
    }
    this.#resolve(key, want, bytes, peer)
  }

  /** The block has come in another way, such as an upload. The caller may reuse its buffer. */
  stored(cid: CID, bytes: Uint8Array): void {
    if (this.#wants.size === 0) return
    const key = blockKey(cid)
    const want = this.#wants.get(key)
    if (want !== undefined) this.#resolve(key, want, Buffer.from(bytes))
  }

  #resolve(key: string, want: Want, bytes: Uint8Array, sender?: string): void {
    this.#end(key, want, sender)
    want.block.resolve(bytes)

    for (const waiting of this.#waiting) {
      this.#ask(waiting, performance.now())
      if (this.#waiting.has(waiting)) break // all peers are still busy
    }
  }

  receivePresence(peer: string, cid: CID, has: boolean, failure = ''): void {
    const key = blockKey(cid)
    this.#listeners.emit(peer, key, has)
    const want = this.#wants.get(key)
    // A reaction would tell an outsider that this node wants the block.
    if (want === undefined || !this.#mayAsk(peer, want)) return
    if (want.session.gateways.has(peer)) {
      want.session.gateways.set(peer, failure)
      if (!has) want.session.onRefusal?.(peer)
    }

    if (has) {
      want.session.havers.add(peer)
      want.queried.delete(peer)
      if (want.session.takeOver?.(peer) === true) return
      const nowMs = performance.now()
      if (want.asked !== undefined && want.asked.peer !== peer && this.#silentMs(want, nowMs) >= SILENT_MS) {
        // Otherwise the silent peer would delay the next blocks too.
        want.session.havers.delete(want.asked.peer)
        this.#withdraw(want, nowMs)
      }
    } else {
      want.queried.set(peer, performance.now())
      if (want.asked?.peer === peer) this.#release(want)
    }
    if (want.asked === undefined) this.#ask(want, performance.now())
  }

  /** There is a new connection to the peer. Requests on an older connection may be lost. */
  connected(peer: string): void {
    for (const want of this.#wants.values()) {
      want.queried.delete(peer)
      if (want.asked?.peer === peer) this.#release(want)
      if (want.asked === undefined) this.#ask(want, performance.now())
    }
  }

  /** Call this when more nodes may be asked. */
  askAgain(): void {
    for (const want of this.#wants.values()) {
      if (want.asked === undefined) this.#ask(want, performance.now())
      this.#searchIfDue(want, performance.now())
    }
  }

  disconnected(peer: string): void {
    for (const want of this.#wants.values()) {
      want.session.havers.delete(peer)
      want.queried.delete(peer)
      if (want.asked?.peer !== peer) continue
      want.asked = undefined
      this.#ask(want, performance.now())
    }
  }

  stop(reason: Error): void {
    this.#stopped.abort(reason)
    clearInterval(this.#timer)
    for (const want of this.#wants.values()) want.block.reject(reason)
    this.#wants.clear()
  }

  #mayAsk(peer: string, want: Want): boolean {
    if (want.session.skipsMembers && this.#access.mayHaveUploads(peer)) return false
    return this.#access.isMember(peer) || this.#mayAskOutsiders(want)
  }

  /** Requests a permit if there is none. `askAgain` follows when it has come. */
  #mayAskOutsiders({ cid, session: { pin } }: Want): boolean {
    if (pin === 'upload') return false
    if (this.#access.mayAskOutsiders(cid, pin)) return true

    void this.#access.requestSearch(cid, pin)
    return false
  }

  #ask(want: Want, nowMs: number): void {
    let best: [string, BlockSource] | undefined
    let isSomebodyBusy = false
    for (const name of want.session.havers) {
      const peer = this.#peers.get(name)
      if (peer === undefined || nowMs - (want.queried.get(name) ?? Number.NEGATIVE_INFINITY) < QUERY_AGAIN_MS) continue
      if (!this.#mayAsk(name, want)) continue
      if (peer.pending >= MAX_PENDING) isSomebodyBusy = true
      else if (best === undefined || peer.pending < best[1].pending) best = [name, peer]
    }

    this.#waiting.delete(want)
    if (best !== undefined) {
      const [name, peer] = best
      want.asked = { peer: name, atMs: nowMs }
      peer.pending += 1
      peer.want(want.cid, WANT_BLOCK)
    } else if (isSomebodyBusy) {
      this.#waiting.add(want)
    } else {
      this.#query(want, nowMs)
    }
  }

  #query(want: Want, nowMs: number): void {
    let isPublic: boolean | undefined
    for (const [name, peer] of this.#peers) {
      if (name === want.asked?.peer) continue
      if (nowMs - (want.queried.get(name) ?? Number.NEGATIVE_INFINITY) < QUERY_AGAIN_MS) continue
      if (want.session.skipsMembers && this.#access.mayHaveUploads(name)) continue
      if (!this.#access.isMember(name)) {
        isPublic ??= this.#mayAskOutsiders(want)
        if (!isPublic) continue
      }
      want.queried.set(name, nowMs)
      peer.want(want.cid, WANT_HAVE)
    }
  }

  #tick(): void {
    const nowMs = performance.now()
    for (const want of this.#wants.values()) {
      if (want.asked !== undefined && !this.#isLost(want, nowMs)) {
        if (this.#silentMs(want, nowMs) >= SILENT_MS) this.#query(want, nowMs)
        continue
      }

      this.#withdraw(want, nowMs)
      this.#ask(want, nowMs)
      this.#searchIfDue(want, nowMs)
    }

    for (const [name, peer] of this.#peers) {
      if (peer.unansweredMs >= DEAD_MS) this.#onDead(name)
    }

    if (this.#wants.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
  }

  /** How long the asked peer has sent nothing since the request. 0 if no peer is asked. */
  #silentMs({ asked }: Want, nowMs: number): number {
    return asked === undefined ? 0 : nowMs - Math.max(asked.atMs, this.#peers.get(asked.peer)?.heardAtMs ?? 0)
  }

  #isLost(want: Want, nowMs: number): boolean {
    const peer = want.asked && this.#peers.get(want.asked.peer)
    if (want.asked === undefined || peer === undefined || this.#silentMs(want, nowMs) >= LOST_MS) return true
    const { atMs, askedAtMs } = peer.lastBlock
    return nowMs - Math.max(want.asked.atMs, atMs) >= LATE_MS || askedAtMs - want.asked.atMs >= LATE_MS
  }

  /** Cancels the request, and does not ask this peer again for a while. */
  #withdraw(want: Want, nowMs: number): void {
    if (want.asked === undefined) return
    want.queried.set(want.asked.peer, nowMs)
    this.#peers.get(want.asked.peer)?.cancel(want.cid)
    this.#release(want)
  }

  #searchIfDue(want: Want, nowMs: number): void {
    if (want.asked !== undefined || this.#waiting.has(want) || nowMs < want.searchAtMs) return

    if (this.#mayAskOutsiders(want)) {
      void this.#searchFor(want)
    } else {
      want.session.searched = ONLY_MEMBERS
      want.session.onBlocked?.()
    }
  }

  async #searchFor(want: Want): Promise<void> {
    want.searchAtMs = Number.POSITIVE_INFINITY
    if (want.session.searched === ONLY_MEMBERS) want.session.searched = ''
    want.search = new AbortController()
    const { signal } = want.search
    const { pin, shardOf } = want.session
    const mayNameRoot = shardOf !== undefined && typeof pin === 'object' && this.#access.mayAskOutsiders(pin, pin)
    // A mirror may have only the shard, and other providers may announce only the root.
    const [ofRoot, ofBlock] = await Promise.all([
      mayNameRoot ? this.#search(shardOf, signal) : undefined,
      this.#search(want.cid, signal),
    ])
    want.session.searched = ofRoot ?? ofBlock
    want.searchAtMs = performance.now() + SEARCH_AGAIN_MS
  }

  #release(want: Want): void {
    const peer = want.asked === undefined ? undefined : this.#peers.get(want.asked.peer)
    if (peer !== undefined) peer.pending -= 1
    want.asked = undefined
  }

  /** Forgets a want, and cancels its requests. The `sender` of the block needs no cancel message. */
  #end(key: string, want: Want, sender?: string): void {
    if (this.#wants.get(key) !== want) return
    this.#wants.delete(key)
    this.#waiting.delete(want)
    want.search?.abort(new Error('the block is no longer looked for'))

    const asked = new Set(want.queried.keys())
    if (want.asked !== undefined) asked.add(want.asked.peer)
    this.#release(want)
    for (const peer of asked) {
      if (peer !== sender) this.#peers.get(peer)?.cancel(want.cid)
    }
  }
}
