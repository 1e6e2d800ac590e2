/**
 * Two costs of each noise message. A small message, such as a Raft response, needs a third less CPU time without them.
 */
import type { MessageStream } from '@libp2p/interface'

/** For a longer message, the copy costs more than the writes. */
const MAX_JOINED_BYTES = 16 * 1024
const LENGTH_BYTES = 2

/** The private member of an encrypted connection that finds the ends of messages. */
interface Decoding {
  readonly decoder?: {
    lengthDecoder?: (bytes: { readonly byteLength: number }) => number
    readonly encodingLength?: (length: number) => number
  }
}

/** `@libp2p/tcp` makes a system call, and so a packet, for each part of a message. Noise has up to four parts. */
export function joinWrites(connection: MessageStream): void {
  const send = connection.send.bind(connection)
  connection.send = (data) => send(data.byteLength > MAX_JOINED_BYTES ? data : data.subarray())
}

/**
 * After each message, `@libp2p/noise` throws an error with a stack trace to say that the next length is missing. With a
 * length of 0, it waits as well.
 */
export function awaitLengthsQuietly(encrypted: MessageStream): void {
  const { decoder } = encrypted as Decoding
  if (typeof decoder?.lengthDecoder !== 'function' || decoder.encodingLength?.(0) !== LENGTH_BYTES) return

  const { lengthDecoder } = decoder
  decoder.lengthDecoder = (bytes) => (bytes.byteLength < LENGTH_BYTES ? 0 : lengthDecoder(bytes))
}
