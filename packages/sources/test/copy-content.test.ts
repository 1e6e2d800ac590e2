import { cidOf, dagCbor } from '@pinset/dag'
import type { CID } from 'multiformats/cid'
import { describe, expect, it } from 'vitest'

import { dagPb } from '../../dag/src/codecs/ipld-codecs.ts'
import { copyContent, type Destination, type PinToCopy } from '../src/index.ts'

const hashText = (text: string): CID => cidOf(Buffer.from(text), 'raw', 'sha2-256', 1)
const [leaf, shard] = [hashText('leaf'), hashText('shard')]
const rootBlock = dagCbor.encode([leaf])
const root = cidOf(rootBlock, 'dag-cbor', 'sha2-256', 1)

/**
 * Copies to a cluster that lacks the only shard of `root`.
 *
 * @param chunksBeforeLeaf - the source is silent until an upload has sent so many chunks.
 */
async function copy(pins: readonly PinToCopy[], chunksBeforeLeaf = 1) {
  const asked = new Set<string>()
  const leafBlock = Promise.withResolvers<Uint8Array>()
  const getBlock = async (cid: CID): Promise<Uint8Array> => {
    asked.add(String(cid))
    return cid.equals(leaf) ? await leafBlock.promise : rootBlock
  }

  let isPassedOn = false
  const destination: Destination = {
    retry: async (cids) => cids.flatMap((cid) => (cid.equals(root) ? [root, shard] : cid)),
    has: async (cids) => cids.map(() => isPassedOn),
    find: async () => undefined,
    storage: async () => undefined,
    async store(car, route) {
      const chunks: Uint8Array[] = []
      for await (const chunk of car) {
        if (chunks.push(chunk) === chunksBeforeLeaf) leafBlock.resolve(Buffer.from('leaf'))
      }
      isPassedOn ||= route !== undefined
    },
  }

  const { failures } = await copyContent({ title: 'the source', getBlock }, pins, destination)
  return { asked: [...asked], isPassedOn, failures }
}

describe('copyContent for a sharded pin', () => {
  const pin = { cid: root, mode: 'recursive' } as const

  it('does not ask a foreign source for the list of a shard', async () => {
    expect((await copy([pin])).asked).toEqual([root, leaf].map(String))
  })

  it('reads only the first block for a direct pin', async () => {
    expect((await copy([{ ...pin, mode: 'direct' }])).asked).toEqual([String(root)])
  })

  it('passes the pin on if its shard is a pin of the same batch', async () => {
    expect((await copy([pin, { ...pin, cid: shard }])).isPassedOn).toBe(true)
  })

  it('expects no bytes for the stored files deep in many changed folders', async () => {
    const blocks = new Map<string, Uint8Array>()
    const link = (cids: readonly CID[], Tsize: number): CID => {
      const bytes = dagPb.encode({ Links: cids.map((Hash) => ({ Hash, Tsize })) })
      const cid = cidOf(bytes, 'dag-pb', 'sha2-256', 1)
      blocks.set(String(cid), bytes)
      return cid
    }
    const folders = Array.from({ length: 20 }, (_, at) => link([link([hashText(`${at}`)], 5e6)], 5e6 + 50))
    const top = link(folders, 5e6 + 100)

    let expectedBytes: number | undefined
    const destination: Destination = {
      retry: async () => [top, shard],
      has: async (cids) => cids.map((cid) => expectedBytes !== undefined || !blocks.has(String(cid))),
      find: async () => ({ placement: { kind: 'peers', peers: ['member'] }, replicationFactorMin: 1 }) as never,
      storage: async () => undefined,
      async store(car, route) {
        await Array.fromAsync(car)
        expectedBytes ??= route?.expectedBytes
      },
    }
    const getBlock = async (cid: CID): Promise<Uint8Array> => blocks.get(String(cid)) ?? new Uint8Array()
    await copyContent({ title: 'the source', getBlock }, [{ ...pin, cid: top }], destination)

    expect(expectedBytes).toBeLessThan(10_000)
  })

  it('keeps the upload alive while the source is silent', { timeout: 60_000 }, async () => {
    expect((await copy([pin], 2)).failures.size).toBe(0)
  })
})
