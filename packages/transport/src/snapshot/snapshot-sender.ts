/**
 * Sends one snapshot on its own stream.
 *
 * At most `snapshotWindowBytes` are sent before the receiver has written them. A larger chunk is sent alone.
 */
import { InvalidRequestError, messageOf, NotAdmittedError, type PeerId, PeerUnreachableError } from '@pinset/interface'
import type { InstallSnapshot, SnapshotSendOptions, SnapshotSendResult } from '@pinset/raft'
import { addAbortListener } from 'node:events'

import { greet } from '../handshake.ts'
import type { TransportLimits } from '../limits.ts'
import type { ProtocolContext } from '../protocol-context.ts'
import { SnapshotChannel } from './snapshot-channel.ts'

export type OpenChunks = (resumeAfter: Uint8Array) => AsyncIterable<Uint8Array>

/**
 * Resolves when the receiver has taken or refused the snapshot. An error of the chunks passes unchanged.
 *
 * @throws {NotAdmittedError} when the receiver does not accept this peer as a member.
 * @throws {PeerUnreachableError} when the connection fails, the transfer stalls, or the receiver cannot write.
 */
export async function sendSnapshot(
  context: ProtocolContext,
  message: InstallSnapshot,
  open: OpenChunks,
  { signal, onWritten = () => {} }: SnapshotSendOptions = {},
): Promise<SnapshotSendResult> {
  const peer = message.to as PeerId
  const stop = signal === undefined ? context.stopping : AbortSignal.any([context.stopping, signal])
  stop.throwIfAborted()

  const connection = await context.connections.acquire(peer, 'now')
  const release = context.connections.keepOpen(connection)
  let channel: SnapshotChannel | null = null
  using _ = addAbortListener(stop, () => channel?.abort(stop.reason as Error))

  try {
    const handshake = AbortSignal.any([stop, AbortSignal.timeout(context.limits.handshakeMs)])
    channel = new SnapshotChannel(await connection.openStream('snapshot', handshake), context)
    await greet(context, { protocol: 'snapshot', frames: channel.frames, connection }, handshake)
    return await transfer(channel, message, open, context.limits, onWritten)
  } catch (err) {
    channel?.abort(err as Error)

    // Blame the network only if nothing else explains the failure.
    stop.throwIfAborted()
    if (err instanceof ChunkSourceError) throw err.cause
    if (err instanceof NotAdmittedError) {
      context.notices.warn(peer, `snapshot out ${err.message}`, `A peer does not accept a snapshot: ${err.message}`)
      throw err
    }
    const message = messageOf(err)
    throw new PeerUnreachableError(`the snapshot for ${peer} was not completed: ${message}`, { cause: err })
  } finally {
    release()
  }
}

/** The snapshot could not be read on this side. The network is not the cause. */
class ChunkSourceError extends Error {}

async function transfer(
  channel: SnapshotChannel,
  message: InstallSnapshot,
  open: OpenChunks,
  limits: TransportLimits,
  onWritten: (bytes: number) => void,
): Promise<SnapshotSendResult> {
  channel.open()
  const { id, term, index, membership, membershipIndex } = message.snapshot
  channel.send({ kind: 'install', term: message.term, id, at: { term, index }, membership, membershipIndex })

  const response = await channel.take()
  if (response.kind === 'refuse') {
    channel.frames.finish()
    return { kind: 'refused', reason: response.reason }
  }
  if (response.kind !== 'accept') throw new Error(`the snapshot got the response "${response.kind}"`)

  await sendChunks(channel, open(response.resumeAfter)[Symbol.asyncIterator](), limits, onWritten)
  channel.send({ kind: 'end' })

  // Credits for the last chunks come before the result.
  for (;;) {
    const last = await takeResponse(channel)
    if (last.kind === 'credit') {
      onWritten(last.bytes)
      continue
    }

    if (last.kind !== 'received') throw new Error(`the end of the snapshot got the response "${last.kind}"`)
    channel.frames.finish()
    return { kind: 'received' }
  }
}

async function sendChunks(
  channel: SnapshotChannel,
  chunks: AsyncIterator<Uint8Array>,
  { maxBodyBytes, snapshotWindowBytes }: TransportLimits,
  onWritten: (bytes: number) => void,
): Promise<void> {
  let bytesInFlight = 0
  try {
    for (;;) {
      const next = await channel.working(chunks.next().catch(throwSourceError))
      if (next.done === true) return

      const bytes = next.value.byteLength
      if (bytes > maxBodyBytes) {
        throwSourceError(
          new InvalidRequestError(`a snapshot chunk of ${bytes} bytes is over the limit of ${maxBodyBytes}`),
        )
      }

      while (bytesInFlight > 0 && bytesInFlight + bytes > snapshotWindowBytes) {
        const frame = await takeResponse(channel)
        if (frame.kind !== 'credit' || frame.bytes > bytesInFlight) {
          throw new Error(`a chunk got the response "${frame.kind}"`)
        }
        bytesInFlight -= frame.bytes
        onWritten(frame.bytes)
      }

      bytesInFlight += bytes
      channel.send({ kind: 'chunk', data: next.value })
    }
  } finally {
    // The source may be reading. Tell it to stop, but do not wait for it.
    chunks.return?.().catch(() => undefined)
  }
}

async function takeResponse(channel: SnapshotChannel): ReturnType<SnapshotChannel['take']> {
  const frame = await channel.take()
  if (frame.kind === 'failed') throw new Error(`the receiver could not take it: ${frame.reason}`)
  return frame
}

function throwSourceError(cause: unknown): never {
  throw new ChunkSourceError('', { cause })
}
