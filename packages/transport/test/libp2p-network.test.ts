import { silentLogger } from '@pinset/interface'
import { expect, it, onTestFinished } from 'vitest'

import { DEFAULT_LIMITS, generatePrivateKey, generateSecret } from '../src/index.ts'
import { createLibp2pNetwork } from '../src/network/libp2p-network.ts'
import type { Network } from '../src/network/network.ts'

const secrets = [generateSecret()]

async function start(): Promise<Network> {
  const init = { privateKey: await generatePrivateKey(), secrets, listen: ['/ip4/127.0.0.1/tcp/0'], announce: [] }
  const network = await createLibp2pNetwork({ ...init, limits: DEFAULT_LIMITS }, silentLogger)
  await network.start({ onConnection: () => {}, onConnectionClosed: () => {}, onStream: () => {}, onSocket: () => {} })
  onTestFinished(() => network.stop())
  return network
}

it('a connection outlives the time limit of its dial', async () => {
  const [one, other] = [await start(), await start()]
  const dialling = new AbortController()
  const connection = await one.dial(other.localPeer, other.listenAddresses(), dialling.signal)
  dialling.abort()

  await expect(connection.openStream('rpc', AbortSignal.timeout(10_000))).resolves.toBeDefined()
})
