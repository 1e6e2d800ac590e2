/** The clients during lasting faults. Each peer has one, which writes, reads, and then begins again. */
import type { SimulatedPeer } from '../peers/peer.ts'
import type { Reply } from '../peers/responses.ts'
import type { Calls } from '../peers/workload.ts'
import type { World } from '../peers/world.ts'
import type { Random } from '../random.ts'
import type { Lifetime } from './lifetime.ts'

/** The state machine of a world. */
export interface Service {
  /** Whether the machine obeys `SimulatedPeer.applyTime`. */
  readonly canApplySlowly: boolean
  /** All writes through one peer have the same key, so each needs its own entry. */
  readonly write: (peer: SimulatedPeer) => Promise<Reply<unknown>>
  /** Adds a new row of 15 to 30 kB. */
  readonly writeLarge: (peer: SimulatedPeer) => Promise<Reply<unknown>>
  /** A linearizable read. */
  readonly read: (peer: SimulatedPeer) => Promise<Reply<unknown>>
}

export class Load {
  readonly #world: World
  readonly #calls: Calls
  readonly #service: Service
  readonly #lifetime: Lifetime
  /** When the last successful pair of a write and a read began. */
  readonly #servedAt = new Map<SimulatedPeer, number>()
  readonly #errors = new Map<SimulatedPeer, string>()

  constructor(world: World, calls: Calls, service: Service, lifetime: Lifetime) {
    this.#world = world
    this.#calls = calls
    this.#service = service
    this.#lifetime = lifetime
  }

  /** @param meanPause - of each client, in µs. */
  start(random: Random, meanPause: number): void {
    const useLater = (peer: SimulatedPeer): void => {
      this.#lifetime.later(2 * random.float() * meanPause, async () => {
        await this.#use(peer)
        useLater(peer)
      })
    }
    for (const peer of this.#world.peers) useLater(peer)
  }

  burst(peer: SimulatedPeer, writes: number): void {
    for (let left = writes; left > 0; left--) this.#calls.watch(`burst at ${peer.name}`, this.#service.write(peer))
  }

  /** Makes large writes, all at once. Returns a function that tells whether they have ended. */
  fill(peer: SimulatedPeer, writes: number): () => boolean {
    const what = `fill at ${peer.name}`
    for (let left = writes; left > 0; left--) this.#calls.watch(what, this.#service.writeLarge(peer))
    return () => !this.#calls.open.includes(what)
  }

  /** Null if the peer has served a write and a read that began at this time or later. */
  unserved(peer: SimulatedPeer, since: number): string | null {
    if ((this.#servedAt.get(peer) ?? -1) >= since) return null
    return `${peer.name} serves no write and read (${this.#errors.get(peer) ?? 'no error'})`
  }

  async #use(peer: SimulatedPeer): Promise<void> {
    const began = this.#world.now
    for (const send of [this.#service.write, this.#service.read]) {
      const call = send(peer)
      this.#calls.watch(`load at ${peer.name}`, call)
      const reply = await call
      if (reply.kind !== 'answered') {
        this.#errors.set(peer, reply.kind === 'failed' ? reply.error.message : reply.kind)
        return
      }
    }
    this.#servedAt.set(peer, began)
    this.#errors.delete(peer)
  }
}
