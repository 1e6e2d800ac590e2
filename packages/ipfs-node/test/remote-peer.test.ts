import type { Libp2p, PeerId } from '@libp2p/interface'
import { cidOf } from '@pinset/dag'
import { silentLogger } from '@pinset/interface'
import { expect, it } from 'vitest'

import { RemotePeer, WANT_HAVE } from '../src/bitswap/remote-peer.ts'

const ROUNDS = 50
const WANTS = 1000

it('stops reading blocks for a node that does not read the responses', async () => {
  let lookUps = 0
  const store = {
    get: async () => undefined,
    size: (): undefined => {
      lookUps += 1
    },
  }
  const stream = { status: 'open', send: () => false, onDrain: () => new Promise(() => {}), abort() {} }
  const connection = { status: 'open', newStream: async () => stream }
  const libp2p = { getConnections: () => [connection] } as unknown as Libp2p
  const access = { isMember: () => true, isPublic: () => true }
  const peer = new RemotePeer({ libp2p, store, access, logger: silentLogger }, {} as PeerId)
  peer.useNewestConnection()
  for (let round = 0; round < ROUNDS; round += 1) {
    const cids = Array.from({ length: WANTS }, (_, n) => cidOf(Buffer.from(`${round} ${n}`), 'raw', 'sha2-256', 1))
    const entries = cids.map((cid) => ({
      cid,
      priority: 1,
      isCancelled: false,
      kind: WANT_HAVE,
      sendDontHave: true,
    }))
    peer.receive(entries, false)
    for (let turn = 0; turn < 10; turn += 1) await new Promise((resolve) => setImmediate(resolve))
  }
  peer.close()
  expect(lookUps).toBeLessThan(10_000)
})
