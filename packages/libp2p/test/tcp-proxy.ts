import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { onTestFinished } from 'vitest'

export interface TcpProxy {
  /** The multiaddr of the node, with the port of the proxy. */
  readonly address: string
  /** Resolves when the proxy has stalled. */
  readonly stalled: Promise<void>
}

/**
 * Forwards connections to a node until the node has sent `maxBytes`. Then they stay open and silent, as after a change
 * of address. Later connections work, as at the entrance of a tunnel.
 */
export async function stallingProxy(address: string, maxBytes: number): Promise<TcpProxy> {
  const [, port = ''] = /\/tcp\/(\d+)/u.exec(address) ?? []
  const sockets: Socket[] = []
  const stalled = Promise.withResolvers<void>()
  let bytes = 0
  const server = createServer((client) => {
    const node = connect(Number(port), '127.0.0.1')
    for (const socket of [client, node]) sockets.push(socket.on('error', () => {}))
    if (bytes > maxBytes) return void client.pipe(node).pipe(client)
    client.on('data', (data) => bytes <= maxBytes && node.write(data))
    node.on('data', (data: Buffer) => {
      bytes += data.byteLength
      if (bytes <= maxBytes) client.write(data)
      else stalled.resolve()
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  const own = (server.address() as AddressInfo).port
  return { address: address.replace(`/tcp/${port}`, `/tcp/${own}`), stalled: stalled.promise }
}

/** Forwards connections to a node like a slow line: it takes 16 KiB from the node in each turn of the event loop. */
export async function slowProxy(address: string): Promise<string> {
  const [, port = ''] = /\/tcp\/(\d+)/u.exec(address) ?? []
  const sockets: Socket[] = []
  const server = createServer((client) => {
    const callback = (length: number, buffer: Uint8Array): false => {
      client.write(Buffer.from(buffer.subarray(0, length)))
      setImmediate(() => node.resume())
      return false
    }
    const node = connect({
      port: Number(port),
      host: '127.0.0.1',
      onread: { buffer: Buffer.alloc(16 << 10), callback },
    })
    for (const socket of [client, node]) sockets.push(socket.on('error', () => {}))
    client.pipe(node)
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close()
    for (const socket of sockets) socket.destroy()
  })
  return address.replace(`/tcp/${port}`, `/tcp/${(server.address() as AddressInfo).port}`)
}
