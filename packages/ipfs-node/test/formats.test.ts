/**
 * The built-in node holds the codecs and hash functions that Kubo holds. Kubo makes the blocks, and says which blocks a
 * DAG has.
 */
import * as dagCbor from '@ipld/dag-cbor'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { carOf } from '../../ipfs-connector/test/samples.ts'
import { KuboNode, type TestNode, TestNodes } from './test-nodes.ts'

const nodes = new TestNodes()
afterAll(() => nodes.close())

describe.skipIf(!hasKubo)('content of Kubo', () => {
  let daemon: TestKubo
  let kubo: KuboNode
  let first: TestNode
  let second: TestNode
  beforeAll(async () => {
    ;[daemon, first, second] = await Promise.all([TestKubo.start(), nodes.start(), nodes.start()])
    kubo = new KuboNode(await daemon.url())
    await second.connect(first)
  })
  afterAll(() => daemon[Symbol.asyncDispose]())

  const put = async (query: string, content: string | Uint8Array): Promise<CID> =>
    CID.parse((await kubo.one<{ Key: string }>(`block/put?${query}`, { files: [{ path: 'block', content }] })).Key)

  /** One node imports the DAG, another one fetches it, and both keep exactly the blocks of Kubo. */
  const expectHeld = async (cid: CID): Promise<void> => {
    const content = await kubo.exportDag(cid)
    await first.importCar(content)
    await first.pin(cid, { signal: AbortSignal.timeout(10_000) })
    await second.pin(cid, { signal: AbortSignal.timeout(10_000) })
    for (const node of [first, second]) await node.collectGarbage()
    for (const node of [first, second]) expect(await node.exportDag(cid, { offline: true })).toEqual(content)
  }

  it.each(
    [
      ['sha1', 'sha2-256', 'sha2-256&mhlen=20', 'sha2-512', 'sha2-512&mhlen=32', 'dbl-sha2-256'],
      ['sha3-224', 'sha3-256', 'sha3-384', 'sha3-512', 'keccak-256', 'keccak-512', 'shake-256', 'shake-256&mhlen=24'],
      ['blake2b-160', 'blake2b-256', 'blake2b-384', 'blake2b-512', 'blake2s-256'],
      ['blake3', 'blake3&mhlen=20', 'blake3&mhlen=128'],
    ].flat(),
  )('holds a block with the hash function %s', async (hash) => {
    await expectHeld(await put(`mhtype=${hash}`, `a block with ${hash}`))
  })

  it('holds plain CBOR', async () => {
    await expectHeld(await put('cid-codec=cbor', dagCbor.encode({ list: [1, 2] })))
  })

  it('holds a signature of dag-jose with its payload, and an encrypted block', async () => {
    const bytes = new Uint8Array(16)
    const payload = (await put('cid-codec=raw', 'signed')).bytes
    await expectHeld(
      await put(
        'cid-codec=dag-jose',
        dagCbor.encode({ payload, signatures: [{ protected: bytes, signature: bytes }] }),
      ),
    )
    await expectHeld(
      await put('cid-codec=dag-jose', dagCbor.encode({ ciphertext: bytes, iv: bytes, protected: bytes, tag: bytes })),
    )
  })

  it('holds the tags, commits, trees and files of Git', async () => {
    const object = async (type: string, ...parts: readonly (string | Uint8Array)[]): Promise<CID> => {
      const body = Buffer.concat(parts.map((part) => Buffer.from(part)))
      return await put('cid-codec=git-raw&mhtype=sha1', Buffer.concat([Buffer.from(`${type} ${body.length}\0`), body]))
    }
    const hex = (cid: CID): string => Buffer.from(cid.multihash.digest).toString('hex')
    const person = 'Alice <alice@example.org> 1700000000 +0000'
    const commit = async (text: string, parents: readonly CID[] = [], more = ''): Promise<CID> => {
      const blob = await object('blob', text)
      const inner = await object('tree', '100644 a b\0', blob.multihash.digest)
      const tree = await object('tree', '40000 dir\0', inner.multihash.digest, '100644 file\0', blob.multihash.digest)
      const parentLines = parents.map((parent) => `parent ${hex(parent)}\n`).join('')
      const message = `parent ${'0'.repeat(40)}\n`
      return await object(
        'commit',
        `tree ${hex(tree)}\n${parentLines}author ${person}\ncommitter ${person}\n${more}\n${message}`,
      )
    }
    const mergeTag = `mergetag object ${hex(await commit('tagged'))}\n type commit\n tag v0\n tagger ${person}\n \n text\n`
    const merge = await commit('merged', [await commit('one'), await commit('two')], mergeTag)
    await expectHeld(await object('tag', `object ${hex(merge)}\ntype commit\ntag v1\ntagger ${person}\n\ntext\n`))
  })
})

describe('content that no IPFS node holds', () => {
  it('is not called damaged', async () => {
    const node = await nodes.start()
    const bytes = Buffer.from('unknown')
    const imported = (cid: CID): Promise<unknown> => node.importCar(carOf([], [{ cid, bytes }]))
    await expect(imported(CID.createV1(0x55, createDigest(0x1053, new Uint8Array(20))))).rejects.toThrow(
      /hash function 0x1053, which this node cannot compute/,
    )
    const { multihash } = CID.parse(await node.add(bytes))
    const unknown = CID.createV1(0xb0, multihash)
    await imported(unknown)
    await expect(node.pin(unknown)).rejects.toThrow(/codec 0xb0, which this node cannot read/)
  })
})
