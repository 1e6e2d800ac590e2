import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { onTestFinished } from 'vitest'

/** A TCP proxy in front of a peer. */
export interface Firewall {
  /** The multiaddr of the peer, with the port of the proxy. */
  readonly address: string
  /** For new connections. `silent` accepts them and forwards nothing. */
  mode: 'open' | 'closed' | 'silent'
  /** Number of connections so far. */
  dials: number
  /** The present connections stay open and lose all data, as after a change of address. */
  dropPresent(): void
  /** @returns a function that closes the present connections, and leaves later ones open. */
  selectPresent(): () => void
}

export async function createFirewall(address: string, mode: Firewall['mode']): Promise<Firewall> {
  const [, port = ''] = /\/tcp\/(\d+)/u.exec(address) ?? []
  const sockets: Socket[] = []
  const keep = (socket: Socket): Socket => (sockets.push(socket.on('error', () => {})), socket)
  const server = createServer({ noDelay: true }, (client) => {
    firewall.dials++
    keep(client)
    if (firewall.mode === 'closed') client.destroy()
    if (firewall.mode !== 'open') return
    const peer = keep(connect({ port: Number(port), host: '127.0.0.1', noDelay: true }))
    peer.once('error', () => client.destroy())
    client.once('error', () => peer.destroy())
    client.pipe(peer).pipe(client)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  const firewall: Firewall = {
    address: address.replace(`/tcp/${port}`, `/tcp/${(server.address() as AddressInfo).port}`),
    mode,
    dials: 0,
    selectPresent: () => {
      const present = [...sockets]
      return () => present.forEach((socket) => socket.destroy())
    },
    dropPresent: () =>
      sockets.forEach((socket) =>
        socket
          .unpipe()
          .removeAllListeners('error')
          .on('error', () => {}),
      ),
  }
  return firewall
}
