/**
 * QUIC, WebSockets and TLS, only for connections that this node opens. Their code is loaded by the first dial that
 * needs it.
 */
import { type ConnectionEncrypter, type Transport, transportSymbol } from '@libp2p/interface'
import {
  type Components,
  type Endpoint,
  limitHandshake,
  multiaddrToEndpoint,
  type MuxerInit,
  offerOnlyOutbound,
  type TransportFactory,
} from '@pinset/libp2p'

import type { Dialer } from './dialer.ts'

/** The native code of QUIC is missing, or cannot run on this machine. */
export class QuicUnavailableError extends Error {
  override readonly name = 'QuicUnavailableError'
  readonly code = 'ERR_QUIC_UNAVAILABLE'

  constructor(cause: unknown) {
    super(`QUIC is not available in this installation (${process.platform}, ${process.arch})`, { cause })
  }
}

export function outboundTransports(init: MuxerInit): TransportFactory[] {
  return [
    (components) =>
      lazyTransport(['ws', 'wss'], async () => (await import('./websocket.ts')).createWebSocketDialer(components)),
    (components) =>
      lazyTransport(['quic'], () =>
        import('./quic.ts')
          .then(({ createQuicDialer }) => createQuicDialer(components, init))
          .catch((cause: unknown) => Promise.reject(new QuicUnavailableError(cause))),
      ),
  ]
}

/** A service of libp2p that offers TLS to nodes that refuse noise. */
export function outboundTls(components: Components): object {
  const secureOutbound: ConnectionEncrypter['secureOutbound'] = async (connection, options) => {
    const { tls } = await import('@libp2p/tls')
    return await limitHandshake(tls()(components)).secureOutbound(connection, options)
  }
  offerOnlyOutbound(components.upgrader, { protocol: '/tls/1.0.0', secureOutbound })
  return {}
}

function lazyTransport(kinds: readonly Endpoint['kind'][], load: () => Promise<Dialer>): Transport {
  let loading: Promise<Dialer> | undefined
  const transport: Transport = {
    [transportSymbol]: true,
    [Symbol.toStringTag]: kinds.join(),
    dialFilter: (addresses) => addresses.filter((to) => kinds.some((kind) => kind === multiaddrToEndpoint(to)?.kind)),
    dial: async (address, options) => {
      loading ??= load()
      const dialer = await loading
      return await dialer.dial(address, options)
    },
    listenFilter: () => [],
    createListener: () => {
      throw new Error('this transport only dials')
    },
  }

  return Object.assign(transport, {
    start: () => {},
    stop: () => {},
    // libp2p closes its connections first.
    afterStop: async () => await (await loading?.catch(() => undefined))?.stop?.(),
  })
}
