/**
 * Receives snapshots on streams that other peers open.
 *
 * The sender may send more only after `sink.write` has resolved. So this peer never holds more than one window in
 * memory.
 */
import { messageOf } from '@pinset/interface'
import type { InstallSnapshot, RaftTransportHandler, SnapshotSink } from '@pinset/raft'

import { admit } from '../handshake.ts'
import type { ByteStream, Connection } from '../network/network.ts'
import type { ProtocolContext } from '../protocol-context.ts'
import { SnapshotChannel } from './snapshot-channel.ts'

/** Serves one stream. Never rejects: the sender and the logger get the reason of a failure. */
export async function receiveSnapshot(
  context: ProtocolContext,
  handler: RaftTransportHandler,
  stream: ByteStream,
  connection: Connection,
): Promise<void> {
  const { connections, localPeer, logger, notices } = context
  const peer = connection.remotePeer
  const channel = new SnapshotChannel(stream, context)
  const release = connections.keepOpen(connection)

  try {
    if ((await admit(context, { protocol: 'snapshot', frames: channel.frames, connection })) === null) return

    channel.open()
    connections.heard(peer)
    await respond(channel, handler, { from: peer, to: localPeer }).catch((err: unknown) => {
      logger.warn('A snapshot could not be received', { peer, err })
      channel.fail(err as Error)
    })
  } catch (err) {
    notices.warn(peer, 'snapshot opening', `A snapshot stream could not be opened: ${messageOf(err)}`)
    channel.abort(err as Error)
  } finally {
    release()
  }
}

async function respond(
  channel: SnapshotChannel,
  handler: RaftTransportHandler,
  peers: Pick<InstallSnapshot, 'from' | 'to'>,
): Promise<void> {
  const install = await channel.take()
  if (install.kind !== 'install') throw new Error(`the stream opens with "${install.kind}"`)

  const { term, id, at, membership, membershipIndex } = install
  const snapshot = { id, ...at, membership, membershipIndex }
  const response = await channel.working(handler.onSnapshot({ kind: 'installSnapshot', ...peers, term, snapshot }))
  if (response.kind === 'refused') {
    channel.send({ kind: 'refuse', reason: response.reason })
    channel.frames.finish()
    return
  }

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
