/**
 * Servers on loopback for the current test: routing servers, and TLS with a certificate for `localhost` from a local
 * CA.
 */
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import { type AddressInfo, connect, type Server, type Socket } from 'node:net'
import { createServer as createTlsServer } from 'node:tls'
import { onTestFinished } from 'vitest'

export const NOBODY = '12D3KooWQrX56nG3yLbNk1xxrCc8XcUxgCVXT1GsGGYrRdTt5pCA'

/** A key and a certificate that is its own CA, in one PEM text. Needs `openssl`. */
export function createCertificate(): string {
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-keyout', '-']
  const subject = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=DNS:localhost']
  return execFileSync('openssl', ['req', '-x509', '-days', '2', ...key, ...subject], { stdio: 'pipe' }).toString()
}

/** @returns the port. */
export async function listen(server: Server): Promise<number> {
  const sockets: Socket[] = []
  server.on('connection', (socket) => sockets.push(socket))
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  return (server.address() as AddressInfo).port
}

/** @returns the URL. */
export async function startServer(listener: RequestListener): Promise<string> {
  return `http://127.0.0.1:${await listen(createServer(listener))}`
}

/** Sends `body`, and ends the connection without notice. `closed` resolves when the client has closed it too. */
export async function startClosingServer(body: string): Promise<{ url: string; closed: Promise<unknown> }> {
  const closed = Promise.withResolvers()
  const url = await startServer(({ socket }, res) => {
    socket.once('close', closed.resolve)
    res.end(body, () => socket.end())
  })

  return { url, closed: closed.promise }
}

/**
 * A routing server that names one provider for each address.
 *
 * @returns its URL.
 */
export function startRoutingServer(addresses: readonly string[]): Promise<string> {
  const Providers = addresses.map((text) => {
    const [address = '', id = NOBODY] = text.split('/p2p/')
    const protocol = /\/https?$/.test(address) ? 'transport-ipfs-gateway-http' : 'transport-bitswap'
    return { Schema: 'peer', ID: id, Addrs: [address], Protocols: [protocol] }
  })
  return startServer((_, res) => res.setHeader('content-type', 'application/json').end(JSON.stringify({ Providers })))
}

/**
 * Decrypts TLS, and forwards the bytes to a port.
 *
 * @returns its own port.
 */
export function startTlsProxy(pem: string, port: number): Promise<number> {
  const server = createTlsServer({ key: pem, cert: pem }, (client) => {
    const target = connect(port, '127.0.0.1')
    client.on('error', () => {}).on('close', () => target.destroy())
    target.on('error', () => client.destroy())
    client.pipe(target).pipe(client)
  })
  return listen(server)
}
