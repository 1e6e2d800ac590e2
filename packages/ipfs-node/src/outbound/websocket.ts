/** Dials WebSockets with `ws`. docs/decisions/libraries.md says why this is not `@libp2p/websockets`. */
import { AbstractMultiaddrConnection, type AbstractMultiaddrConnectionInit, type SendResult } from '@libp2p/utils'
import { type Components, type Endpoint, multiaddrToEndpoint } from '@pinset/libp2p'
import { once } from 'node:events'
import { isIP } from 'node:net'
import { WebSocket } from 'ws'

import type { Dialer } from './dialer.ts'

const HTTPS_PORT = 443
/** Noise and TLS send at most 64 KiB at once. Some nodes put several such parts into one message. */
const MAX_MESSAGE_BYTES = 4 << 20
const MAX_BUFFERED_BYTES = 1 << 20

export function createWebSocketDialer({ logger }: Components): Dialer {
  const log = logger.forComponent('pinset:websocket')
  return {
    async dial(remoteAddr, options) {
      const endpoint = multiaddrToEndpoint(remoteAddr)
      if (endpoint === undefined) throw new Error(`${remoteAddr.toString()} is not the address of a WebSocket`)

      const { hostname, port, ...target } = endpointToRequestOptions(endpoint)
      const url = `${endpoint.kind}://${hostname.includes(':') ? `[${hostname}]` : hostname}:${port}`
      const limits = { followRedirects: false, maxPayload: MAX_MESSAGE_BYTES, perMessageDeflate: false }
      const socket = new WebSocket(url, { ...target, ...limits })
      const connection = new WebSocketConnection(socket, { remoteAddr, direction: 'outbound', log })

      try {
        await once(socket, 'open', { signal: options.signal })
        return await options.upgrader.upgradeOutbound(connection, options)
      } catch (err) {
        connection.abort(err as Error)
        throw err
      }
    },
  }
}

/** The options of `node:http` and `node:https` that connect to `host`, and ask for `name`. */
function endpointToRequestOptions({ host, family, port, name }: Endpoint): RequestOptions {
  const authority = name.includes(':') ? `[${name}]` : name
  const headers = { host: port === HTTPS_PORT ? authority : `${authority}:${port}` }
  return { hostname: host, family, port, servername: isIP(name) === 0 ? name : '', headers }
}

interface RequestOptions extends Pick<Endpoint, 'family' | 'port'> {
  readonly hostname: string
  readonly servername: string
  readonly headers: { readonly host: string }
}

class WebSocketConnection extends AbstractMultiaddrConnection {
  readonly #socket: WebSocket

  constructor(socket: WebSocket, init: AbstractMultiaddrConnectionInit) {
    super(init)
    this.#socket = socket
    socket.on('message', (data) => this.onData(data as Buffer))
    socket.on('error', (err) => this.abort(err))
    socket.on('close', () => this.onTransportClosed())
  }

  sendData(data: Parameters<AbstractMultiaddrConnection['sendData']>[0]): SendResult {
    const canSendMore = this.#socket.bufferedAmount + data.byteLength < MAX_BUFFERED_BYTES
    this.#socket.send(data.subarray(), () => {
      if (!canSendMore) this.safeDispatchEvent('drain')
    })
    return { sentBytes: data.byteLength, canSendMore }
  }

  /** `ws` destroys the socket if the other node does not respond within 30 s. */
  async sendClose(): Promise<void> {
    this.#socket.close()
  }

  sendReset(): void {
    this.#socket.terminate()
  }

  sendPause(): void {
    this.#socket.pause()
  }

  sendResume(): void {
    this.#socket.resume()
  }
}
