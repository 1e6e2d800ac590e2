import type { Libp2p, PeerId } from '@libp2p/interface'
import { cidOf } from '@pinset/dag'
import { silentLogger } from '@pinset/interface'
import * as lengthPrefixed from 'it-length-prefixed'
import { CID } from 'multiformats/cid'
import type { Uint8ArrayList } from 'uint8arraylist'
import { describe, expect, it } from 'vitest'

import { cidPrefix } from '../src/bitswap/keys.ts'
import { bitswapMessage } from '../src/bitswap/messages.ts'
import { RemotePeer, WANT_BLOCK, WANT_HAVE } from '../src/bitswap/remote-peer.ts'
import { until } from './test-nodes.ts'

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

describe('CIDs with the same hash', () => {
  const bytes = Uint8Array.of(10, 2, 8, 1)
  const v0 = cidOf(bytes, 'dag-pb', 'sha2-256', 0)
  const [v1, raw] = [v0.toV1(), CID.createV1(0x55, v0.multihash)]

  function connect(isStored: () => boolean) {
    const sent = { prefixes: [] as Uint8Array[], missing: [] as CID[] }
    const send = (frame: Uint8ArrayList): boolean => {
      for (const message of lengthPrefixed.decode([frame])) {
        const { blocks, presences } = bitswapMessage.decode(message.subarray())
        sent.prefixes.push(...blocks.map(({ prefix }) => new Uint8Array(prefix)))
        sent.missing.push(...presences.map(({ cid }) => cid))
      }
      return true
    }
    const connection = { status: 'open', newStream: async () => ({ status: 'open', send }) }
    const libp2p = { getConnections: () => [connection] } as unknown as Libp2p
    const store = { get: async () => (isStored() ? bytes : undefined), size: () => undefined }
    const access = { isMember: () => true, isPublic: () => true }
    const peer = new RemotePeer({ libp2p, store, access, logger: silentLogger }, {} as PeerId)
    peer.useNewestConnection()

    const receive = (cids: readonly CID[], isCancelled = false): void => {
      const entries = cids.map((cid) => ({ cid, priority: 1, isCancelled, kind: WANT_BLOCK, sendDontHave: true }))
      peer.receive(entries, false)
    }
    return { peer, sent, receive }
  }

  it('each get the block', async () => {
    const { sent, receive } = connect(() => true)
    receive([v0, v1, raw])
    await until(async () => sent.prefixes.length > 0)
    expect(sent.prefixes).toEqual([v0, v1, raw].map(cidPrefix))
  })

  it('each get a block that arrives later, unless their own request was cancelled', async () => {
    let isStored = false
    const { peer, sent, receive } = connect(() => isStored)
    receive([v0, v1, raw])
    await until(async () => sent.missing.length > 0)
    expect(sent.missing.map(String)).toEqual([v0, v1, raw].map(String))

    receive([v1], true)
    isStored = true
    peer.offer(v1)
    await until(async () => sent.prefixes.length > 0)
    expect(sent.prefixes).toEqual([v0, raw].map(cidPrefix))
  })
})
