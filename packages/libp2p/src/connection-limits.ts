/** Limits the memory and the CPU time that one connection can take. libp2p has no such limits by default. */
import type { MessageStream, Stream } from '@libp2p/interface'

/** Our senders obey backpressure, and stay far below this limit. */
const MAX_UNSENT_BYTES = 32 << 20
/** A frame takes much more memory than its bytes. Yamux allows 1,000 streams, and each queues only a few frames. */
const MAX_QUEUED_FRAMES = 16_384
/** A usual node tries only a few protocols that this node lacks. */
const MAX_FAILED_STREAMS = 1_000
const FAILURE_WINDOW_MS = 60_000

/** Aborts the connection when too many bytes wait to be sent. Each layer of a connection has its own buffer. */
export function limitUnsentBytes(connection: MessageStream): void {
  connection.maxWriteBufferLength = MAX_UNSENT_BYTES
}

/** Aborts the connection of a muxer when too many frames were queued since its buffer was last empty. */
export function limitQueuedFrames(connection: MessageStream): void {
  const send = connection.send.bind(connection)
  let queuedFrames = 0

  connection.send = (frame) => {
    queuedFrames = connection.writeBufferLength === 0 ? 0 : queuedFrames + 1
    const canSendMore = send(frame)
    if (queuedFrames > MAX_QUEUED_FRAMES) connection.abort(new Error('too many frames wait to be sent'))
    return canSendMore
  }
}

/**
 * Aborts the connection when too many of its inbound streams end before they have a protocol.
 *
 * @returns a function to call with each inbound stream.
 */
export function limitFailedStreams(connection: MessageStream): (stream: Stream) => void {
  let windowStartMs = performance.now()
  let failures = 0

  const countFailure = (): void => {
    if (performance.now() - windowStartMs > FAILURE_WINDOW_MS) {
      windowStartMs = performance.now()
      failures = 0
    }

    failures += 1
    if (failures > MAX_FAILED_STREAMS) connection.abort(new Error('too many streams have failed'))
  }

  return (stream) => {
    stream.addEventListener('close', () => {
      if (stream.protocol === '') countFailure()
    })
  }
}
