/**
 * The handshake of all connections that carry content between members: TLS 1.3 with a pre-shared key.
 *
 * The server sends a random key on a libp2p connection. So the key proves who both sides are. It works once, and
 * neither side accepts a certificate. Each connection has a TLS context of its own, so it cannot resume a session.
 */
import { NotAdmittedError } from '@pinset/interface'
import { randomBytes } from 'node:crypto'
import { addAbortListener } from 'node:events'
import type { OnReadOpts, Socket } from 'node:net'
import * as tls from 'node:tls'

import type { Endpoint } from './endpoint.ts'

/** A key begins with its identity, which the handshake does not hide. The rest is secret. */
export const KEY_IDENTITY_BYTES = 16
export const HANDSHAKE_KEY_BYTES = KEY_IDENTITY_BYTES + 32
const TLS_OPTIONS: tls.SecureContextOptions = { minVersion: 'TLSv1.3', ciphers: 'TLS_AES_128_GCM_SHA256', ca: [] }

/** The end of a handshake in which the client has named the key of this holder. Only `secured` proves the key. */
export type Handshake<Holder> =
  | { readonly kind: 'secured'; readonly holder: Holder; readonly socket: tls.TLSSocket }
  | { readonly kind: 'failed'; readonly holder: Holder; readonly error: Error }

/** The side of the server. */
export class HandshakeKeys<Holder> {
  readonly #keys = new Map<string, { readonly holder: Holder; readonly psk: Uint8Array }>()
  readonly #timeoutMs: number

  /** @param timeoutMs - how long a key is valid, and how long a handshake may take. */
  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs
  }

  /** Returns a key for one connection. The signal revokes it. */
  issue(holder: Holder, signal?: AbortSignal): Uint8Array {
    signal?.throwIfAborted()
    const key = randomBytes(HANDSHAKE_KEY_BYTES)
    const { identity, psk } = splitKey(key)
    this.#keys.set(identity, { holder, psk })

    const revoke = (): void => void this.#keys.delete(identity)
    setTimeout(revoke, this.#timeoutMs).unref()
    signal?.addEventListener('abort', revoke)
    return Buffer.from(key)
  }

  /**
   * Runs the handshake, and closes the connection if it fails. Never rejects.
   *
   * @returns undefined if the client has named no valid key.
   */
  async accept(socket: Socket): Promise<Handshake<Holder> | undefined> {
    if (this.#keys.size === 0) {
      socket.destroy()
      return undefined
    }

    let named: { readonly holder: Holder; readonly psk: Uint8Array } | undefined
    const pskCallback = (_: Socket, identity: string): Uint8Array | null => {
      // With a second key, a client could be taken for the holder of the first.
      if (named !== undefined) return null
      named = this.#keys.get(identity)
      this.#keys.delete(identity)
      return named?.psk ?? null
    }

    // The server has no certificate, so no handshake succeeds without the key.
    const server = tls.createServer({ ...TLS_OPTIONS, pskCallback, handshakeTimeout: this.#timeoutMs })
    return await new Promise((resolve) => {
      server.on('secureConnection', (secured) => {
        secured.on('error', () => {}) // 'close' follows
        resolve(named && { kind: 'secured', holder: named.holder, socket: secured })
      })
      server.on('tlsClientError', (error, secured) => {
        secured.destroy()
        resolve(named && { kind: 'failed', holder: named.holder, error: explainFailure(error) })
      })
      server.emit('connection', socket)
    })
  }
}

/**
 * The side of the client. Resolves after the handshake; the signal has no effect afterwards.
 *
 * @throws {NotAdmittedError} when the server does not know the key.
 */
export async function connectWithKey(
  target: { readonly socket: Socket } | (Pick<Endpoint, 'host' | 'port'> & { readonly onread: OnReadOpts }),
  key: Uint8Array,
  signal: AbortSignal,
): Promise<tls.TLSSocket> {
  const socket = tls.connect({
    ...TLS_OPTIONS,
    ...target,
    pskCallback: () => splitKey(key),
    // Node.js calls this only if the server has ignored the key.
    checkServerIdentity: () => new Error('it has sent a certificate'),
    rejectUnauthorized: true,
  })

  const { promise, resolve, reject } = Promise.withResolvers<void>()
  socket.setNoDelay().once('secureConnect', resolve)
  socket.on('error', (error: Error) => reject(explainFailure(error)))
  using _ = addAbortListener(signal, () => reject(signal.reason))

  try {
    await promise
    return socket
  } catch (error) {
    socket.destroy()
    throw error
  }
}

function splitKey(key: Uint8Array): { readonly identity: string; readonly psk: Uint8Array } {
  return {
    identity: Buffer.from(key.subarray(0, KEY_IDENTITY_BYTES)).toString('hex'),
    psk: key.subarray(KEY_IDENTITY_BYTES),
  }
}

/** A failure of the network, such as `ECONNRESET` or `EAI_AGAIN`, says nothing about the key. */
function explainFailure(cause: NodeJS.ErrnoException): Error {
  const isNetwork = cause.code === 'ERR_TLS_HANDSHAKE_TIMEOUT' || /^E(?!RR|PROTO)/u.test(cause.code ?? '')
  return isNetwork ? cause : new NotAdmittedError('the other side does not know the key of the connection', { cause })
}
