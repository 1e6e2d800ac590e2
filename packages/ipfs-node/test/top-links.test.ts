import { type Block, cidOf, dagCbor, RAW } from '@pinset/dag'
import { silentLogger } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

import { Access } from '../src/access.ts'
import { BlockStore } from '../src/blockstore/block-store.ts'
import { TopLinks } from '../src/top-links.ts'
import { until } from './test-nodes.ts'

const asRaw = ({ cid }: Block): CID => CID.createV1(RAW, cid.multihash)

function encode(value: unknown): Block {
  const bytes = dagCbor.encode(value)
  return { cid: cidOf(bytes, 'dag-cbor', 'sha2-256', 1), bytes }
}

async function setUp() {
  const directory = mkdtempSync(join(tmpdir(), 'pinset-tops-'))
  const store = await BlockStore.open({ directory, logger: silentLogger })
  const access = new Access(store, { isPrivate: true, onChange: () => {}, onRemoved: () => {} })
  const tops = new TopLinks({ store, logger: silentLogger, onLinked: () => {} })
  onTestFinished(async () => {
    await tops.stop()
    await store.close()
    rmSync(directory, { recursive: true })
  })
  access.changeRoots([], 'first')
  await tops.start()

  /** The top arrives after its root has become public. */
  async function publish(root: Block, ...below: readonly Block[]): Promise<void> {
    const top = encode([root, ...below].map(asRaw))
    access.changeRoots([{ cid: root.cid, state: 'public', mode: 'recursive', top: top.cid }], 'changes')
    tops.wake()
    await tops.settle()

    using transfer = store.begin()
    for (const block of [root, ...below]) await transfer.put(asRaw(block), block.bytes)
    await transfer.put(top.cid, top.bytes)
    await transfer.flush()
    tops.pinAdded(top.cid)
    await until(() => tops.hasRoot(root.cid))
  }
  return { access, store, publish }
}

describe('TopLinks', () => {
  it('follows no links of a list, or of a block that the root links as raw', async () => {
    const { access, publish } = await setUp()
    const secret = encode('private')
    const [file, list] = [encode({ file: secret.cid }), encode({ list: secret.cid })]

    await publish(encode([asRaw(file)]), file, list)

    expect([file, list].map((block) => access.publicPins(asRaw(block)).length)).toEqual([1, 1])
    expect([file, list, secret].flatMap(({ cid }) => access.publicPins(cid))).toEqual([])
  })

  it('deletes the links of an old version, and keeps the shared links', async () => {
    const { access, store, publish } = await setUp()
    const [kept, dropped] = [encode('kept'), encode('dropped')]
    const [shared, own] = [encode([kept.cid]), encode([dropped.cid])]
    const [old, next] = [encode([shared.cid, own.cid]), encode([shared.cid])]
    await publish(old, shared, own)

    access.changeRoots([{ cid: old.cid, state: 'private', mode: 'recursive' }], 'changes')
    expect(access.publicPins(dropped.cid)).toEqual([])
    await publish(next, shared)

    await until(() => store.db.all('SELECT 1 FROM topBlocks').length === 2)
    expect(access.publicPins(kept.cid).map(String)).toEqual([String(next.cid)])
  })
})
