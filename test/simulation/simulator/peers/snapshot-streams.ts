/**
 * Sends snapshots in virtual time, chunk by chunk. A transfer can break at any time.
 *
 * The next chunk is sent after the receiver has taken the last one. When a transfer ends, the two peers learn of it at
 * different times.
 */
import { PeerUnreachableError, type PeerId } from '@pinset/interface'
import type { InstallSnapshot, SnapshotResponse, SnapshotSendResult, SnapshotSink } from '@pinset/raft'

import type { SimulatedTransport } from './transport.ts'

/** One transfer, as the sender sees it. */
interface Outgoing {
  readonly to: PeerId
  readonly breakOff: (err: Error) => void
}

export class SnapshotStreams {
  readonly #transport: SimulatedTransport
  readonly #outgoing = new Set<Outgoing>()

  constructor(transport: SimulatedTransport) {
    this.#transport = transport
  }

  get sending(): number {
    return this.#outgoing.size
  }

  /**
   * Break all streams to this peer, or all.
   *
   * @returns how many there were.
   */
  broken(peer: PeerId | null): number {
    const broken = [...this.#outgoing].filter(({ to }) => peer === null || to === peer)
    for (const { to, breakOff } of broken) {
      breakOff(new PeerUnreachableError(`the snapshot stream to ${to} was lost`))
    }
    return broken.length
  }

  async send(
    message: InstallSnapshot,
    open: (resumeAfter: Uint8Array) => AsyncIterable<Uint8Array>,
    { signal }: { readonly signal?: AbortSignal },
  ): Promise<SnapshotSendResult> {
    const to = message.to as PeerId
    const { world } = this.#transport
    signal?.throwIfAborted()
    const broken = Promise.withResolvers<never>()
    broken.promise.catch(() => {})
    const outgoing: Outgoing = { to, breakOff: broken.reject }
    const onAbort = (): void => broken.reject(signal?.reason as Error)
    signal?.addEventListener('abort', onAbort)
    this.#outgoing.add(outgoing)
    let sink: SnapshotSink | null = null
    try {
      const response = await Promise.race([this.#offer(message), broken.promise])
      if (response.kind === 'refused') {
        world.count('snapshot refused')
        return response
      }
      ;({ sink } = response)
      world.count(response.resumeAfter.length > 0 ? 'snapshot resumed' : 'snapshot begun')
      const receiving = sink
      for await (const chunk of open(response.resumeAfter)) {
        const copy = chunk.slice()
        await Promise.race([this.#atReceiver(to, () => receiving.write(copy), copy.length), broken.promise])
      }
      await Promise.race([this.#atReceiver(to, () => receiving.end()), broken.promise])
      world.count('snapshot sent')
      return { kind: 'received' }
    } catch (err) {
      world.count('snapshot stream broken')
      this.#abort(to, sink, err as Error)
      if (signal?.aborted === true) {
        throw err
      }
      throw new PeerUnreachableError(`the snapshot stream to ${to} broke`, { cause: err })
    } finally {
      this.#outgoing.delete(outgoing)
      signal?.removeEventListener('abort', onAbort)
    }
  }

  async #offer(message: InstallSnapshot): Promise<SnapshotResponse> {
    const { peer, identity } = this.#transport
    const copy: InstallSnapshot = { ...message, snapshot: { ...message.snapshot } }
    return await this.#atReceiver(message.to as PeerId, async (receiver) => {
      if (receiver.handler === null || !receiver.admits(peer.id, identity)) {
        return { kind: 'refused', reason: 'not admitted' }
      }
      return await receiver.handler.onSnapshot(copy)
    })
  }

  /** also a receiver that takes note of a broken stream only after the sender has. */
  #abort(to: PeerId, sink: SnapshotSink | null, reason: Error): void {
    if (sink !== null) {
      const { world } = this.#transport
      const receiver = world.transportOf(to)
      world.schedule(world.network.delay(), () => {
        if (receiver !== undefined && receiver === world.transportOf(to)) {
          receiver.process.when(() => sink.abort(reason))
        }
      })
    }
  }

  /** Have that process do it, one way there, one way back. Rejects when it is out of reach or goes down meanwhile. */
  #atReceiver<Value>(to: PeerId, act: (receiver: SimulatedTransport) => Promise<Value>, bytes = 0): Promise<Value> {
    const { world, peer, process } = this.#transport
    return new Promise((resolve, reject) => {
      const failed = (): void => process.when(() => reject(new PeerUnreachableError(`${to} is out of reach`)), to)
      const lost = (): void => world.schedule(world.network.delay(), failed)
      const back = (settle: () => void): void =>
        world.network.send({ from: to, to: peer.id, arrive: () => process.when(settle, to), lost })
      let hasArrived = false
      this.#transport.transmit('snapshot', {
        from: peer.id,
        to,
        bytes,
        lost,
        arrive: () => {
          if (hasArrived) {
            return // What the network carries twice, a stream does not.
          }
          hasArrived = true
          const receiver = world.transportOf(to)
          if (receiver === undefined) {
            lost()
            return
          }
          const run = (): void => {
            const forget = receiver.process.onEnd(lost)
            act(receiver)
              .finally(forget)
              .then(
                (value) => back(() => resolve(value)),
                (err: unknown) => back(() => reject(err)),
              )
          }
          receiver.process.when(run, peer.id, lost)
        },
      })
    })
  }
}
