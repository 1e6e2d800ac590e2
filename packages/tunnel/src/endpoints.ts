/** Makes the TCP connections of tunnels. */
import type { MultiaddrText } from '@pinset/interface'
import { type Endpoint as AnyEndpoint, multiaddrToEndpoint } from '@pinset/libp2p'
import type { Route } from '@pinset/transport'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

export type Endpoint = Pick<AnyEndpoint, 'host' | 'port' | 'family'>

/** Time limit for one of several addresses of the IPFS node, which is on this machine or near it. */
const NEAR_MS = 2_000

/**
 * Where the connection to a member ends. Null unless it is plain TCP.
 *
 * The result has an IP address. A name may have several addresses, and its lookup could wait for many seconds: Node.js
 * runs only a few lookups at a time, and those of absent members may hang.
 */
export function routeToEndpoint({ remoteAddress, remoteIp }: Extract<Route, { kind: 'direct' }>): Endpoint | null {
  const endpoint = endpointOf(remoteAddress)
  return endpoint === null ? null : { ...endpoint, host: remoteIp ?? endpoint.host }
}

/** @returns null unless the address is plain TCP. */
function endpointOf(address: MultiaddrText): Endpoint | null {
  const endpoint = multiaddrToEndpoint(address)
  return endpoint?.kind === 'tcp' ? endpoint : null
}

/**
 * Where a peer may reach its own IPFS node, the most likely first.
 *
 * @param addresses - what the node tells about itself. On another host or in a container, its loopback addresses are
 *   not those of the peer.
 * @param apiHost - the host at which the peer reaches the node's RPC API.
 */
export function nodeEndpoints(addresses: readonly MultiaddrText[], apiHost: string): readonly Endpoint[] {
  const announced = addresses.flatMap((address) => endpointOf(address) ?? [])
  const local = announced.filter(({ host }) => isLoopback(host))
  const others = announced.filter(({ host }) => !isLoopback(host))
  const besideApi = announced.map(({ port }): Endpoint => ({ host: apiHost, port, family: 0 }))

  // A Kubo that filters loopback connections does not tell a loopback address.
  const all = isLoopback(apiHost) ? [...local, ...others, ...besideApi] : [...besideApi, ...others]
  return [...new Map(all.map((endpoint) => [`${endpoint.host} ${endpoint.port}`, endpoint])).values()]
}

/**
 * Tries the endpoints in order.
 *
 * @throws {Error} of the last endpoint, when none accepts the connection.
 */
export async function connectToFirst(endpoints: readonly Endpoint[], signal: AbortSignal): Promise<Socket> {
  let failure: unknown = new Error('it listens on no TCP address')
  for (const endpoint of endpoints) {
    try {
      return await connectTo(endpoint, AbortSignal.any([signal, AbortSignal.timeout(NEAR_MS)]))
    } catch (err) {
      signal.throwIfAborted()
      failure = err
    }
  }
  throw failure
}

export async function connectTo(endpoint: Endpoint, signal: AbortSignal): Promise<Socket> {
  const socket = connect(endpoint).on('error', () => {}) // `once` reports it
  try {
    await once(socket, 'connect', { signal })
    return socket
  } catch (err) {
    socket.destroy()
    throw err
  }
}

/**
 * The two ends of a new loopback connection. The first one is paused. Another process could connect in between, so the
 * user must authenticate the other side.
 */
export async function createSocketPair(signal: AbortSignal): Promise<[Socket, Socket]> {
  const host = '127.0.0.1'
  const server = createServer({ pauseOnConnect: true })
  server.maxConnections = 1
  await once(server.listen(0, host), 'listening')

  const socket = connect({ host, port: (server.address() as AddressInfo).port, noDelay: true }).on('error', () => {})
  try {
    const [[accepted]] = await Promise.all([once(server, 'connection', { signal }), once(socket, 'connect')])
    return [accepted as Socket, socket]
  } catch (err) {
    socket.destroy()
    throw err
  } finally {
    server.close()
  }
}

function isLoopback(host: string): boolean {
  return /^(?:127\.[\d.]+|::1|localhost)$/u.test(host)
}
