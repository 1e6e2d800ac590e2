/**
 * A slow uplink that all connections of a peer share. Its queue has no limit, and loses nothing.
 *
 * Each stream runs the real pacer of the transport, with frames of the size of its parcels. A parcel enters the network
 * when its last byte has left the uplink.
 */
import type { StreamedMessage } from '@pinset/transport'

import { FramePacer } from '../../../../packages/transport/src/network/frame-pacer.ts'
import { createSendWindowGroup, type SendWindowGroup } from '../../../../packages/transport/src/network/send-window.ts'
import { orderOf } from '../../../../packages/transport/src/raft/message-order.ts'
import type { Process } from './process.ts'
import { millisecond, second } from './swarm.ts'
import type { Parcel, World } from './world.ts'

/** What a parcel contains. It decides the stream. */
export type Content = StreamedMessage | 'request' | 'response' | 'snapshot'

const headerBytes = 50
/** The pacer takes lower first bytes for its own frames. */
const firstByte = 8

export class Uplink {
  readonly #world: World
  readonly #bytesPerSecond: number
  readonly #windowGroup: SendWindowGroup
  readonly #streams = new Map<string, FramePacer>()
  /** By the number in their frames. */
  readonly #parcels: Parcel[] = []
  /** When the queue is empty. */
  #freeAt = 0

  constructor(world: World, bytesPerSecond: number) {
    this.#world = world
    this.#bytesPerSecond = bytesPerSecond
    this.#windowGroup = createSendWindowGroup(world.swarm.electionTimeoutMs, () => world.now / millisecond)
  }

  send(process: Process, content: Content, parcel: Parcel): void {
    const isRaft = typeof content !== 'string'
    const key = `${process.run} ${parcel.to} ${isRaft ? 'raft' : content}`
    const stream = this.#streams.get(key) ?? this.#open(process, parcel.to)
    this.#streams.set(key, stream)

    const frame = Buffer.alloc(headerBytes + (parcel.bytes ?? 0), firstByte)
    frame.writeUInt32BE(this.#parcels.push(parcel) - 1, 1)
    stream.send(frame, isRaft ? orderOf(content) : {})
  }

  #open(process: Process, to: string): FramePacer {
    const world = this.#world

    const receiver = new FramePacer(this.#windowGroup, (pong) => {
      const back = world.uplinks.get(to)
      const queueTime = back === undefined ? 0 : back.#enqueue(headerBytes)
      world.schedule(queueTime + world.network.delay(), () => sender.receive(pong, Infinity))
    })

    const arrive = (written: Uint8Array): void => {
      const frame = receiver.receive(written, Infinity)
      if (frame === undefined) return

      const parcel = this.#parcels[new DataView(frame.buffer, frame.byteOffset).getUint32(1)] as Parcel
      if (process.alive) world.network.send(parcel)
      else parcel.lost?.()
    }

    // What an ended process has not written takes no time, because it is lost.
    const sender: FramePacer = new FramePacer(this.#windowGroup, (written) => {
      world.schedule(this.#enqueue(process.alive ? written.length : 0), () => arrive(written))
    })
    return sender
  }

  /** @returns after how many µs these bytes have left. */
  #enqueue(bytes: number): number {
    const { now } = this.#world
    this.#freeAt = Math.max(now, this.#freeAt) + Math.ceil((bytes * second) / this.#bytesPerSecond)
    return this.#freeAt - now
  }
}
