import type { Connection, Libp2p, MessageStream, PeerId } from '@libp2p/interface'
import { cidOf } from '@pinset/dag'
import { silentLogger } from '@pinset/interface'
import { createNode, textToMultiaddr } from '@pinset/libp2p'
import { sumBy } from '@pinset/model'
import * as lengthPrefixed from 'it-length-prefixed'
import { CID } from 'multiformats/cid'
import type { Uint8ArrayList } from 'uint8arraylist'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { slowProxy } from '../../libp2p/test/tcp-proxy.ts'
import { cidPrefix } from '../src/bitswap/keys.ts'
import { bitswapMessage } from '../src/bitswap/messages.ts'
import { PROTOCOL, RemotePeer, WANT_BLOCK, WANT_HAVE } from '../src/bitswap/remote-peer.ts'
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
  const stream = {
    status: 'open',
    writableNeedsDrain: true,
    send: () => false,
    onDrain: () => new Promise(() => {}),
    abort() {},
  }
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

describe('a node on a slow line', () => {
  const block = new Uint8Array(1 << 20)

  /** The receiver begins with a window as large as that of Kubo, so only the line holds the sender back. */
  async function connectSlowly() {
    const streamWindowBytes = 16 << 20
    const sender = await createNode({ listen: ['/ip4/127.0.0.1/tcp/0'], streamWindowBytes })
    const receiver = await createNode({ listen: [], streamWindowBytes })
    for (const node of [sender, receiver]) {
      onTestFinished(() => node.stop())
      await node.start()
    }
    await receiver.dial(textToMultiaddr(await slowProxy(String(sender.getMultiaddrs()[0]))))
    await until(() => sender.getConnections().length > 0)

    const store = { get: async () => block, size: () => block.length }
    const access = { isMember: () => false, isPublic: () => true }
    const peer = new RemotePeer({ libp2p: sender, store, access, logger: silentLogger }, receiver.peerId)
    onTestFinished(() => peer.close())
    peer.useNewestConnection()

    const request = (length: number): void => {
      const cids = Array.from({ length }, (_, n) => cidOf(Buffer.from(`${n}`), 'raw', 'sha2-256', 1))
      const entries = cids.map((cid) => ({
        cid,
        priority: 1,
        isCancelled: false,
        kind: WANT_BLOCK,
        sendDontHave: true,
      }))
      peer.receive(entries, false)
    }
    return { sender, receiver, peer, request }
  }

  it('leaves few unsent bytes and few timers in the sender', async () => {
    const { sender, receiver, request } = await connectSlowly()
    const connection = sender.getConnections()[0] as Connection & { readonly maConn: MessageStream }

    let receivedBytes = 0
    let mostUnsentBytes = 0
    await receiver.handle(PROTOCOL, (stream) => {
      stream.addEventListener('message', ({ data }) => {
        receivedBytes += data.byteLength
        const unsentBytes = sumBy([connection.maConn, ...connection.streams], (each) => each.writeBufferLength)
        mostUnsentBytes = Math.max(mostUnsentBytes, unsentBytes)
      })
    })

    // Nobody can clear the timer of such a signal.
    using timeouts = vi.spyOn(AbortSignal, 'timeout')
    request(32)
    await until(() => receivedBytes >= 32 * block.length)
    expect(mostUnsentBytes).toBeLessThan(256 << 10)
    expect(timeouts.mock.calls.length).toBeLessThan(10)
  })

  it('gets every block, although a second connection interrupts a message', async () => {
    const { sender, receiver, peer, request } = await connectSlowly()
    let blocks = 0
    await receiver.handle(PROTOCOL, async (stream) => {
      for await (const message of lengthPrefixed.decode(stream)) {
        blocks += bitswapMessage.decode(message.subarray()).blocks.length
      }
    })

    // The sender notices the second connection only while it waits for the line.
    await receiver.dial(sender.getMultiaddrs(), { force: true })
    await until(() => sender.getConnections().length === 2)
    request(32)
    await until(() => sender.getConnections().some(({ streams }) => streams.some((each) => each.writableNeedsDrain)))
    peer.useNewestConnection()

    await until(() => blocks >= 32)
    expect(blocks).toBe(32)
  })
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
