import { describe, expect, it, onTestFinished } from 'vitest'

import { dial, negotiationSuite, type NodeUnderTest } from '../../libp2p/test/negotiation-suite.ts'
import { generateSecret, PROTOCOLS } from '../src/index.ts'
import { addressOf, Lab } from './conformance/lab.ts'
import { createLibp2pAdapter } from './libp2p-adapter.ts'

const secret = generateSecret()

async function start(): Promise<NodeUnderTest> {
  const lab = new Lab(createLibp2pAdapter(secret))
  onTestFinished(() => lab.close())
  return { address: addressOf(await lab.peer('hub')), secret, protocol: PROTOCOLS.rpc }
}

describe('the libp2p node of a peer', () => {
  negotiationSuite(start)

  it('refuses a stranger who has seen the name of the protocol, but does not know the secret', async () => {
    const node = await start()
    await expect(dial({ ...node, secret: generateSecret() }, { namedSecret: secret })).rejects.toThrow(/handshake/)
    expect((await dial(node)).status).toBe('open')
  })
})
