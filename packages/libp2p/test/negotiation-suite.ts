/**
 * Tests for each node that Pinset runs. The client offers protocols that the node does not know, one after another, as
 * the specification allows.
 */
import type { Connection } from '@libp2p/interface'
import { tcp } from '@libp2p/tcp'
import { multiaddr } from '@multiformats/multiaddr'
import { createLibp2p } from 'libp2p'
import { expect, it, onTestFinished } from 'vitest'

import { createEncrypter, createMuxer } from '../src/encrypter-and-muxer.ts'

const FEW = 3
const MANY = 30

export interface NodeUnderTest {
  readonly address: string
  readonly secret?: Uint8Array
  /** A protocol that the node accepts from every client. */
  readonly protocol: string
}

function unknown(count: number): string[] {
  return Array.from({ length: count }, (_, at) => `/unknown/${at}`)
}

export interface Client {
  /** The numbers of unknown protocols that the client offers first. */
  readonly encrypters?: number
  readonly muxers?: number
  /**
   * The client names the protocol of this secret.
   *
   * @default the secret that it uses
   */
  readonly namedSecret?: Uint8Array
}

export async function dial({ address, secret }: NodeUnderTest, client: Client = {}): Promise<Connection> {
  const { encrypters = 0, muxers = 0, namedSecret = secret } = client
  const node = await createLibp2p({
    transports: [tcp()],
    connectionEncrypters: [...unknown(encrypters), undefined].map((name) => (components) => {
      const encrypter = createEncrypter(components, secret)
      const secureOutbound = encrypter.secureOutbound.bind(encrypter)
      encrypter.protocol = name ?? createEncrypter(components, namedSecret).protocol
      encrypter.secureOutbound = async (connection, options) =>
        await secureOutbound(connection, { ...options, skipStreamMuxerNegotiation: muxers > 0 })
      return encrypter
    }),
    streamMuxers: [
      ...unknown(muxers).map((protocol) => () => Object.assign(createMuxer(), { protocol })),
      () => createMuxer(),
    ],
  })
  onTestFinished(() => node.stop())
  return await node.dial(multiaddr(address))
}

export function negotiationSuite(start: () => Promise<NodeUnderTest>): void {
  it.each(['encrypters', 'muxers'])('closes a connection that offers too many %s', async (kind) => {
    const node = await start()
    await expect(dial(node, { [kind]: MANY })).rejects.toBeInstanceOf(Error)
    expect((await dial(node, { [kind]: FEW })).status).toBe('open')
  })

  it('resets a stream that offers too many protocols, and keeps its connection', async () => {
    const node = await start()
    const connection = await dial(node)
    await expect(connection.newStream([...unknown(MANY), node.protocol])).rejects.toThrow(/reset/)
    expect((await connection.newStream([...unknown(FEW), node.protocol])).protocol).toBe(node.protocol)
  })
}
