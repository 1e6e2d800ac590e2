import { onTestFinished } from 'vitest'

import { createTransport, generateSecret, type PrivateKey } from '../src/index.ts'
import { Lab, type LabPeer, type PeerInit } from './conformance/lab.ts'

const secrets = [generateSecret()]

/** Starts a peer with this key, until the end of the test. Several peers may have the same key. */
export async function startMachine(
  privateKey: PrivateKey,
  { listen = ['/ip4/127.0.0.1/tcp/0'], ...init }: PeerInit & { readonly listen?: readonly string[] } = {},
): Promise<LabPeer> {
  const lab = new Lab({
    create: ({ logger, electionTimeoutMs, limits }) =>
      createTransport({ logger }, { privateKey, secrets, listen, electionTimeoutMs, limits }),
  })
  onTestFinished(() => lab.close())
  return await lab.peer('', init)
}
