/** What somebody without keys can read on the network. */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { type AddressInfo, createServer, Socket, type TcpSocketConnectOpts } from 'node:net'
import { describe, expect, it, onTestFinished } from 'vitest'

import { startCluster } from '../support/peers/index.ts'

/** One direction of a connection to this port. */
interface Recording {
  readonly port: number
  readonly chunks: Buffer[]
}

/** Peers tell each other their real ports. So this redirects every TCP connection of the process to the proxy. */
async function startRecordingProxy(): Promise<readonly Recording[]> {
  const prototype = Socket.prototype as { connect: (this: Socket, ...given: unknown[]) => Socket }
  const { connect } = prototype
  const ports = new Map<Socket, number>()
  const recordings: Recording[] = []

  const forward = (from: Socket, to: Socket, port: number): void => {
    const chunks: Buffer[] = []
    recordings.push({ port, chunks })
    from.on('data', (chunk: Buffer) => chunks.push(chunk))
    from.on('error', () => to.destroy()).pipe(to)
  }
  const proxy = createServer({ noDelay: true }, (client) => {
    const [, port] = [...ports].findLast(([socket]) => socket.localPort === client.remotePort) ?? []
    if (port === undefined) return void client.destroy()

    const server = connect.call(new Socket(), port, '127.0.0.1').setNoDelay()
    forward(client, server, port)
    forward(server, client, port)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')

  prototype.connect = function (...given) {
    const [options, ...rest] = given.flat() as [Partial<TcpSocketConnectOpts>, ...unknown[]]
    if (options.port === undefined) return connect.apply(this, given)

    ports.set(this, options.port)
    return connect.call(this, { ...options, port: (proxy.address() as AddressInfo).port }, ...rest)
  }
  onTestFinished(() => {
    prototype.connect = connect
    proxy.close()
  })
  return recordings
}

describe('a TCP proxy between two peers', { timeout: 60_000 }, () => {
  it('sees neither the name of a pin nor its content', async () => {
    const recordings = await startRecordingProxy()
    await using cluster = await startCluster(2)
    const [peer] = cluster.peers
    const name = 'a-confidential-name'
    const [small, large] = [randomBytes(32), randomBytes(5_000_000)]

    const { '': root } = await peer.add('root', `name=${name}`, { small, large })
    await peer.untilPinned(root)

    const apiPort = Number(new URL(peer.urls.api).port)
    const plainHttp = Buffer.concat(recordings.flatMap(({ port, chunks }) => (port === apiPort ? chunks : [])))
    const betweenPeers = Buffer.concat(recordings.flatMap(({ port, chunks }) => (port === apiPort ? [] : chunks)))
    const secrets = [name, small, large.subarray(0, 32), large.subarray(-32)]
    const findSecrets = (traffic: Buffer) => secrets.filter((secret) => traffic.includes(secret))
    expect(findSecrets(plainHttp)).toEqual(secrets)
    expect(betweenPeers.length).toBeGreaterThan(large.length)
    expect(findSecrets(betweenPeers)).toEqual([])
  })
})
