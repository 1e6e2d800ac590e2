/** Noise and yamux, with their patches. */
import type { ConnectionEncrypter, StreamMuxerFactory } from '@libp2p/interface'
import { noise } from '@libp2p/noise'
import { yamux } from '@libp2p/yamux'
import { createHash } from 'node:crypto'

import { limitFailedStreams, limitQueuedFrames, limitUnsentBytes } from './connection-limits.ts'
import { endNegotiation, limitNegotiation } from './patches/read-limits.ts'
import { awaitLengthsQuietly } from './patches/small-messages.ts'

type NoiseComponents = Parameters<ReturnType<typeof noise>>[0]

export interface MuxerInit {
  /**
   * A fixed receive window for each stream, from 256 KiB to 4 MiB.
   *
   * @default grows from 256 KiB to 4 MiB
   */
  readonly streamWindowBytes?: number
  /**
   * By protocol, how many bytes a stream may receive. A longer stream is aborted.
   *
   * @default no limit
   */
  readonly maxStreamBytes?: ReadonlyMap<string, number>
}

/**
 * With a secret, only nodes that know it can finish the handshake. The name of the protocol then contains a hash of the
 * secret. So two nodes find out at once that their secrets differ, and a node can accept two secrets while the secret
 * is changed.
 */
export function createEncrypter(components: NoiseComponents, secret?: Uint8Array): ConnectionEncrypter {
  // Both sides mix the prologue into every authenticated message.
  const encrypter = noise(secret === undefined ? {} : { prologueBytes: secret })(components)
  if (secret !== undefined) {
    encrypter.protocol = `/noise/${createHash('sha256').update('name').update(secret).digest('hex').slice(0, 16)}`
  }
  return limitHandshake(encrypter)
}

/**
 * Lifts the read limit for the handshake, which has its own limits, and sets it again for the negotiation of the muxer.
 * Also makes small messages cheaper.
 */
export function limitHandshake(encrypter: ConnectionEncrypter): ConnectionEncrypter {
  for (const method of ['secureInbound', 'secureOutbound'] as const) {
    const secure = encrypter[method].bind(encrypter)
    encrypter[method] = async (connection, options) => {
      endNegotiation(connection)
      const secured = await secure(connection, options)
      limitNegotiation(secured.connection)

      awaitLengthsQuietly(secured.connection)
      return secured
    }
  }
  return encrypter
}

/** Two pings fit into the two minutes after which TCP connections and tunnels close without traffic. */
const PING_PAUSE_MS = 45_000

/** Yamux, with limits for its connection, and a read limit for the negotiation of each stream in both directions. */
export function createMuxer({ streamWindowBytes, maxStreamBytes }: MuxerInit = {}): StreamMuxerFactory {
  const window = streamWindowBytes !== undefined && {
    initialStreamWindowSize: streamWindowBytes,
    maxStreamWindowSize: streamWindowBytes,
  }
  const factory = yamux({ keepAliveInterval: PING_PAUSE_MS, ...(window && { streamOptions: window }) })()

  const createStreamMuxer = factory.createStreamMuxer.bind(factory)
  factory.createStreamMuxer = (connection) => {
    endNegotiation(connection)
    limitUnsentBytes(connection)
    limitQueuedFrames(connection)
    const watchForFailure = limitFailedStreams(connection)

    const muxer = createStreamMuxer(connection)
    const onRemoteStream = muxer.onRemoteStream.bind(muxer)
    const createStream = muxer.createStream.bind(muxer)

    muxer.onRemoteStream = (stream) => {
      limitNegotiation(stream, maxStreamBytes)
      watchForFailure(stream)
      onRemoteStream(stream)
    }
    muxer.createStream = async (options) => {
      const stream = await createStream(options)
      limitNegotiation(stream, maxStreamBytes)
      return stream
    }
    return muxer
  }

  return factory
}
