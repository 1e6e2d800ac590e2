/** Kubo refuses some content for good. Its other errors may pass, and say nothing about the content. */
import { NoSpaceError, silentLogger } from '@pinset/interface'
import { pinStored, unpinAll } from '@pinset/model'
import { mkdirSync, readdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { KuboConnector } from '../src/index.ts'
import { blockOf, fetchPin, leaf, parent, pinOf, store, storeAndPin } from './conformance/blocks.ts'
import { flipBit } from './conformance/kinds.ts'
import { expectAllResults } from './conformance/unusable.ts'
import { collect, must } from './samples.ts'

describe.skipIf(!hasKubo)('a Kubo', () => {
  const resources = new AsyncDisposableStack()
  const [denied, pinned] = [leaf(), leaf()]
  let kubo: TestKubo
  let ipfs: KuboConnector

  function connect({ socket: api }: TestKubo, maxBytes = Infinity): KuboConnector {
    const connector = new KuboConnector({ api, maxBytes, clusterId: () => '0123456789abcdef', logger: silentLogger })
    return resources.adopt(connector, () => connector.stop())
  }

  /** Kubo cannot open the file of this block until the result is disposed. */
  function hide(bytes: Uint8Array): Disposable {
    const directory = join(dirname(kubo.socket), 'blocks')
    const files = readdirSync(directory, { recursive: true, encoding: 'utf8' }).map((name) => join(directory, name))
    const file = must(files.find((path) => path.endsWith('.data') && readFileSync(path).equals(bytes)))
    renameSync(file, `${file}.away`)
    symlinkSync(file, file)
    return { [Symbol.dispose]: () => renameSync(`${file}.away`, file) }
  }

  beforeAll(async () => {
    kubo = resources.use(await TestKubo.start())
    ipfs = connect(kubo)
    await store(ipfs, denied)
    await storeAndPin(ipfs, pinned)
    await kubo.stop()
    mkdirSync(join(dirname(kubo.socket), 'denylists'))
    writeFileSync(
      join(dirname(kubo.socket), 'denylists', 'test.deny'),
      `/ipfs/${denied.cid.toString()}\n/ipfs/${pinned.cid.toString()}\n`,
    )
    await kubo.resume()
  })
  afterAll(() => resources.disposeAsync())

  it('has a result for each CID, although one is on its denylist', () => expectAllResults(ipfs, denied.cid))

  it('removes a pin from before its denylist', async () => {
    const other = leaf()
    await storeAndPin(ipfs, other)
    expect(await unpinAll(ipfs, [pinned.cid, denied.cid, other.cid])).toMatchObject([
      'unpinned',
      'unpinned',
      'unpinned',
    ])
    expect((await collect(ipfs.ownPins())).flat().map(String)).toEqual([])
  })

  it('does not count a block as stored that only Pinset can read', async () => {
    const [block, body] = [blockOf(0x51, Uint8Array.of(0xff)), new FormData()]
    body.append('file', new Blob([Uint8Array.of(0xff)]))
    await kubo.call('block/put', body)
    expect(await pinStored(ipfs, [pinOf(block)], { isThorough: true })).toEqual([undefined])
    // A direct anchor has a raw link, so Kubo need not decode the block.
    expect(await pinStored(ipfs, [pinOf(block, 'direct')], { isThorough: true })).toMatchObject([{ bytes: 1 }])
  })

  it('fails a thorough check when it cannot open a file', async () => {
    const [child, other] = [leaf(), leaf()]
    const top = parent(child)
    await store(ipfs, top, child, other)
    {
      using _ = hide(child.bytes)
      for (const pin of [pinOf(top), pinOf(child, 'direct')]) {
        await expect(pinStored(ipfs, [pin], { isThorough: true })).rejects.toThrow(/symbolic links/u)
      }
      expect(await pinStored(ipfs, [pinOf(top), pinOf(other)])).toMatchObject([undefined, { bytes: 100 }])
      expect(await ipfs.stat([child.cid, other.cid])).toMatchObject([{ has: 'nothing' }, { bytes: 100 }])
    }
    expect(await pinStored(ipfs, [pinOf(top)], { isThorough: true })).not.toEqual([undefined])
  })

  it('keeps a recursive pin that should become direct when it cannot open a file', async () => {
    const block = leaf()
    await storeAndPin(ipfs, block)
    using _ = hide(block.bytes)
    await pinStored(ipfs, [{ ...pinOf(block, 'direct'), mayWeaken: true }])
    expect(await ipfs.findPins([block.cid])).toMatchObject([{ mode: 'recursive' }])
  })

  it('is refused while it announces only roots', async () => {
    const connector = connect(kubo)
    await kubo.call('config?arg=Provide.Strategy&arg=roots')
    await expect(connector.state()).rejects.toThrow('ipfs config Provide.Strategy pinned')

    await kubo.call('config?arg=Provide.Strategy&arg=pinned')
    await expect(connector.state()).resolves.toBeDefined()
  })

  it('repairs a block below a pin of its owner, if it cannot decode this block', async () => {
    await using source = await TestKubo.start()
    const child = leaf()
    const top = parent(child)
    for (const node of [ipfs, connect(source)]) await store(node, top, child)
    await kubo.call(`pin/add?arg=${top.cid.toString()}`)
    await kubo.call(`swarm/connect?arg=${await source.address()}`)
    flipBit(join(dirname(kubo.socket), 'blocks'), top.bytes)

    await fetchPin(ipfs, top.cid)

    expect(await ipfs.copies([pinOf(top)])).toMatchObject([{ state: 'complete' }])
  })

  it('keeps a direct pin when the recursive one exceeds the storage limit', async () => {
    const source = resources.use(await TestKubo.start())
    const child = leaf(1_000_000)
    const top = parent(child)
    await store(connect(source), top, child)
    await store(ipfs, top)
    await fetchPin(ipfs, top.cid, { mode: 'direct' })
    await kubo.call(`swarm/connect?arg=${await source.address()}`)
    const { RepoSize } = JSON.parse(await kubo.call('repo/stat')) as { readonly RepoSize: number }
    for (const maxBytes of [1, RepoSize + 500_000]) {
      await expect(fetchPin(connect(kubo, maxBytes), top.cid)).rejects.toThrow(NoSpaceError)
      expect(await ipfs.findPins([top.cid])).toMatchObject([{ mode: 'direct', isOwn: true }])
    }
  })
})
