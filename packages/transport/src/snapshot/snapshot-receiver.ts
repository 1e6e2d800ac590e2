/**
 * Receives snapshots on streams that other peers open.
 *
 * The sender may send more only after `sink.write` has resolved. So this peer never holds more than one window in memory.
 */
import type { PeerId } from '@pinset/interface'
import type { InstallSnapshot, SnapshotResponse, SnapshotSink } from '@pinset/raft'

import { admit } from '../handshake.ts'
import type { ByteStream, Link } from '../network/network.ts'
import type { ProtocolContext } from '../protocol-context.ts'
import { SnapshotChannel } from './snapshot-channel.ts'

export type OnSnapshot = (message: InstallSnapshot) => Promise<SnapshotResponse>

export class SnapshotReceiver {
  readonly #context: ProtocolContext
  readonly #onSnapshot: OnSnapshot

  constructor(context: ProtocolContext, onSnapshot: OnSnapshot) {
    this.#context = context
    this.#onSnapshot = onSnapshot
  }

  accept(stream: ByteStream, link: Link): void {
    const { links, notices } = this.#context
    const channel = new SnapshotChannel(stream, this.#context)
    const release = links.hold(link)
    this.#serve(channel, link.remotePeer)
      .catch((err: unknown) => {
        const { message } = err as Error
        notices.warn(link.remotePeer, 'snapshot opening', `A snapshot stream could not be opened: ${message}`)
        channel.abort(err as Error)
      })
      .finally(release)
  }

  async #serve(channel: SnapshotChannel, peer: PeerId): Promise<void> {
    if ((await admit(this.#context, { protocol: 'snapshot', frames: channel.frames, peer })) === null) return
    channel.open()
    this.#context.links.heard(peer)
    try {
      const install = await channel.take()
      if (install.kind !== 'install') throw new Error(`the stream opens with "${install.kind}"`)
      const { term, id, at, membership, membershipIndex } = install
      const snapshot = { id, ...at, membership, membershipIndex }
      const message = { kind: 'installSnapshot', from: peer, to: this.#context.localPeer, term, snapshot } as const
      const response = await channel.working(this.#onSnapshot(message))
      if (response.kind === 'refused') {
        channel.send({ kind: 'refuse', reason: response.reason })
        channel.frames.finish()
        return
      }
      await receive(channel, response)
    } catch (err) {
      this.#context.logger.warn('A snapshot could not be received', { peer, err })
      channel.fail(err as Error)
    }
  }
}

async function receive(
  channel: SnapshotChannel,
  response: Extract<SnapshotResponse, { kind: 'accepted' }>,
): Promise<void> {
  const { sink, resumeAfter } = response
  try {
    channel.send({ kind: 'accept', resumeAfter })
    await receiveChunks(channel, sink)
    await channel.working(sink.end())
  } catch (err) {
    sink.abort(err as Error)
    throw err
  }
  // The snapshot is complete, even if this response is lost.
  channel.send({ kind: 'received' })
  channel.frames.finish()
}

async function receiveChunks(channel: SnapshotChannel, sink: SnapshotSink): Promise<void> {
  for (;;) {
    const frame = await channel.take()
    if (frame.kind === 'end') return
    if (frame.kind !== 'chunk') throw new Error(`"${frame.kind}" came instead of a chunk`)
    await channel.working(sink.write(frame.data))
    if (frame.data.byteLength > 0) channel.send({ kind: 'credit', bytes: frame.data.byteLength })
  }
}
