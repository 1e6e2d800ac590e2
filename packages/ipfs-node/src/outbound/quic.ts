/**
 * Dials QUIC. It has its own encryption and streams, so the read limits are added here. Loading this module fails
 * without the native code.
 */
import { quic } from '@chainsafe/libp2p-quic'
import { type Startable, type StreamMuxerFactory, StreamMessageEvent, type Upgrader } from '@libp2p/interface'
import type { AbstractStream } from '@libp2p/utils'
import { type Components, limitNegotiation, multiaddrToEndpoint, type MuxerInit, textToMultiaddr } from '@pinset/libp2p'
import { lookup } from 'node:dns/promises'
import { raceSignal } from 'race-signal'

import type { Dialer } from './dialer.ts'

/** As in Kubo. Keep-alive packets hold a healthy connection open. */
const IDLE_TIMEOUT_MS = 30_000

export function createQuicDialer(components: Components, init: MuxerInit): Dialer {
  const transport = quic({ maxIdleTimeout: IDLE_TIMEOUT_MS })(components)
  return {
    async dial(address, options) {
      const { host = '', family = 0 } = multiaddrToEndpoint(address) ?? {}
      // The library takes no DNS names, and uses the signal only after its handshake.
      const ip = await raceSignal(lookup(host, { family }), options.signal)
      const resolved = textToMultiaddr(address.toString().replace(/^\/[^/]+\/[^/]+/, `/ip${ip.family}/${ip.address}`))

      const upgradeOutbound: Upgrader['upgradeOutbound'] = (connection, { muxerFactory, ...rest }) =>
        options.upgrader.upgradeOutbound(connection, {
          ...rest,
          ...(muxerFactory && { muxerFactory: limitStreams(muxerFactory, init) }),
        })
      const upgrader = { upgradeOutbound } as Upgrader
      return await raceSignal(transport.dial(resolved, { ...options, upgrader }), options.signal)
    },
    stop: async () => await (transport as unknown as Startable).stop(),
  }
}

function limitStreams(factory: StreamMuxerFactory, { maxStreamBytes }: MuxerInit): StreamMuxerFactory {
  return {
    protocol: factory.protocol,
    createStreamMuxer(connection) {
      const muxer = factory.createStreamMuxer(connection)
      const watch = (stream: AbstractStream): AbstractStream => {
        limitNegotiation(stream, maxStreamBytes)

        // On the other transports, all bytes pass the connection. `NodeInit.onData` relies on that.
        const onData = stream.onData.bind(stream)
        stream.onData = (data) => {
          connection.dispatchEvent(new StreamMessageEvent(data))
          onData(data)
        }
        return stream
      }

      const createStream = muxer.createStream.bind(muxer)
      muxer.createStream = async (options) => watch((await createStream(options)) as AbstractStream)
      // This listener runs before the listener of libp2p, which starts the negotiation.
      muxer.addEventListener('stream', ({ detail }) => watch(detail as AbstractStream))
      return muxer
    },
  }
}
