import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddr } from '@multiformats/multiaddr'
import { InvalidRequestError, parseCid, type PinInput, type PinsetNode, startPinset } from '@pinset/consensus'
import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

const cid = 'bafkqac3imvwgy3zao5xxe3de'

async function start(kind: 'found' | 'wait'): Promise<PinsetNode> {
  const directory = await mkdtemp(join(tmpdir(), 'pinset-library-'))
  onTestFinished(() => rm(directory, { recursive: true }))

  const listen = [multiaddr('/ip4/127.0.0.1/tcp/0')]
  const node = await startPinset({ directory, listen, secret: 'ab'.repeat(32), mode: { kind } })
  onTestFinished(() => node.stop())
  return node
}

async function listCids(node: PinsetNode): Promise<string[]> {
  const cids: string[] = []
  for await (const pin of node.pins()) cids.push(pin.cid.toString())
  return cids
}

describe('startPinset()', () => {
  it.each([cid, parseCid(cid)])('pins and unpins with only a CID (%#)', async (given) => {
    const node = await start('found')

    expect((await node.logPin({ cid: given })).outcome.kind).toBe('pinned')
    expect(await listCids(node)).toEqual([cid])

    expect((await node.logUnpin(given)).outcome.kind).toBe('unpinned')
    expect(await listCids(node)).toEqual([])
  })

  it('refuses the mistakes that JavaScript allows, and pins nothing', async () => {
    const node = await start('found')
    const mistakes: unknown[] = [
      cid,
      {},
      { cid: 'hello' },
      { cid, expireAt: 1 },
      { cid, expireAtMs: 1 },
      { cid, mode: 'deep' },
      { cid, name: 5 },
      { cid, visibility: 'Private' },
      { cid, replicationFactorMin: 1.5 },
      { cid, metadata: null },
      { cid, userAllocations: ['bob'] },
    ]

    for (const mistake of mistakes) {
      await expect(node.logPin(mistake as PinInput), JSON.stringify(mistake)).rejects.toThrow(InvalidRequestError)
    }
    expect(await listCids(node)).toEqual([])
  })

  it.each([
    { form: 'text', toAddress: String, toPeerId: String },
    { form: 'objects of libp2p', toAddress: multiaddr, toPeerId: peerIdFromString },
  ])('adds and removes a peer that is given as $form', async ({ toAddress, toPeerId }) => {
    const alice = await start('found')
    const bob = await start('wait')

    await alice.addPeer(toAddress(bob.addresses[0] ?? ''))
    await bob.ready()
    expect(bob.members()).toHaveLength(2)

    await alice.rmPeer(toPeerId(bob.peerId))
    expect(alice.members().map(({ peerId }) => peerId)).toEqual([alice.peerId])
  })
})
