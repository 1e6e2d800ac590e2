/** Programs that pin and unpin while a test changes the cluster. They know what the pinset must contain afterwards. */
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'

import { inlineCidOf, type SpawnedPeer } from './spawned-cluster.ts'

const MAX_PINS_PER_CLIENT = 200
/** Before a write is repeated. */
const RETRY_PAUSE_MS = 100

export class ClientLoad implements AsyncDisposable {
  /** Whether each CID is pinned. Undefined: the outcome of its last write is not known. */
  readonly expected = new Map<string, boolean | undefined>()
  acknowledged = 0
  /** The longest time between two acknowledged writes. */
  longestPauseMs = 0
  #acknowledgedAtMs = performance.now()
  /** Acknowledged pins that were missing when a client removed them. */
  readonly lost: string[] = []
  /** Writes that failed with two peers. */
  readonly failed: string[] = []
  /** Writes that succeeded with the second peer only. */
  repeated = 0
  readonly #going = new AbortController()
  readonly #clients: readonly Promise<void>[]

  /**
   * @param peers - those that the clients know at present.
   * @param pauseMs - between two writes of a client.
   */
  constructor(clients: number, peers: () => readonly SpawnedPeer[], pauseMs = 10) {
    this.#clients = Array.from({ length: clients }, (_, client) => this.#run(client, peers, pauseMs))
  }

  async stop(): Promise<void> {
    this.#going.abort()
    await Promise.all(this.#clients)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  /** Each of these peers has all acknowledged pins, and none that was unpinned. */
  async check(peers: readonly SpawnedPeer[]): Promise<void> {
    expect(this.lost, 'acknowledged pins that were missing').toEqual([])
    for (const peer of peers) {
      const pins = await peer.pins()
      const wrong = Array.from(this.expected).filter(([cid, isPinned]) => isPinned === !pins.has(cid))
      expect(wrong, `acknowledged writes that ${peer.name} does not have`).toEqual([])
    }
  }

  async #run(client: number, peers: () => readonly SpawnedPeer[], pauseMs: number): Promise<void> {
    const pinned: string[] = []
    for (let n = 0; !this.#going.signal.aborted; n += 1) {
      const cid = inlineCidOf(`client ${client}, pin ${n}`)
      await this.#write('POST', cid, client + n, peers)
      pinned.push(cid)
      const oldest = pinned.length > MAX_PINS_PER_CLIENT ? pinned.shift() : undefined
      if (oldest !== undefined) await this.#write('DELETE', oldest, client + n, peers)
      await sleep(pauseMs)
    }
  }

  /**
   * Asks one peer, and after a failure another one. As a load balancer does, it leaves out those that are still
   * starting.
   */
  async #write(
    method: 'POST' | 'DELETE',
    cid: string,
    turn: number,
    peers: () => readonly SpawnedPeer[],
  ): Promise<void> {
    const problems: string[] = []
    let first: SpawnedPeer | undefined
    for (const attempt of [0, 1]) {
      if (attempt > 0) await sleep(RETRY_PAUSE_MS)
      const others = peers().filter((peer) => peer !== first)
      const ready = others.filter(({ isReady }) => isReady)
      const known = ready.length > 0 ? ready : others
      const peer = known[turn % known.length]
      if (peer === undefined) throw new Error('the clients know no other peer')
      first = peer
      try {
        const res = await peer.fetch(`/pins/${cid}`, { method })
        const response = await res.text()
        const isMissing = method === 'DELETE' && res.status === 404
        // Otherwise, the first attempt may have removed the pin already.
        if (isMissing && attempt === 0 && this.expected.get(cid) === true) this.lost.push(`${cid} on ${peer.name}`)
        if (res.ok || isMissing) {
          this.expected.set(cid, method === 'POST')
          this.repeated += attempt
          this.acknowledged += 1
          this.longestPauseMs = Math.max(this.longestPauseMs, performance.now() - this.#acknowledgedAtMs)
          this.#acknowledgedAtMs = performance.now()
          return
        }
        problems.push(`${peer.name}: ${response}`)
      } catch (error) {
        problems.push(`${peer.name}: ${String(error)}`)
      }
    }
    this.expected.set(cid, undefined)
    this.failed.push(`${method} ${cid}: ${problems.join('; ')}`)
  }
}
