/** What a peer with a store of 2 MB does with content from other machines. */
import { createClient } from '@pinset/client'
import { type Block, cidOf } from '@pinset/dag'
import { randomBytes } from 'node:crypto'
import { afterAll, beforeEach, describe, expect, it, vi } from 'vitest'

import { dagPb } from '../../packages/dag/src/codecs/ipld-codecs.ts'
import { leaf } from '../../packages/ipfs-connector/test/conformance/blocks.ts'
import { serve } from '../../packages/sources/test/web-server.ts'
import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import {
  blocksToCar,
  cidText,
  type Files,
  folderToCar,
  type InProcessPeer,
  startPeer,
  until,
} from '../support/peers/index.ts'
import { findShards } from '../support/peers/pool.ts'

const KB = 1000
const SMALL = { 'ipfs.storageMax': '2MB' }
const peer = await startPeer({ settings: SMALL })
afterAll(peer.stop)

const offered = new Map<string, Uint8Array>()
let sentBytes = 0
const gateway = await serve(({ pathname, searchParams }) => {
  const bytes = searchParams.get('format') === 'car' ? undefined : offered.get(pathname.slice('/ipfs/'.length))
  sentBytes += bytes?.length ?? 0
  return bytes ?? 404
})
afterAll(() => gateway[Symbol.dispose]())

let thesis: string

beforeEach(async () => {
  for (const { cid } of await Array.fromAsync(peer.admin.requests())) await peer.admin.unpin(cid)
  await untilNoPins(peer)
  await peer.admin.collectGarbage()
  thesis = await addAndRemove(peer)
  sentBytes = 0
})

function untilNoPins({ node }: InProcessPeer): Promise<void> {
  return until(() => [...node.pins.table.list()].length === 0)
}

async function addAndRemove(at: InProcessPeer): Promise<string> {
  const { '': cid } = await at.add('root', 'name=thesis', { thesis: randomBytes(300 * KB) })
  await at.untilPinned(cid)
  await at.admin.unpin(cid)
  await untilNoPins(at)
  return cid
}

/** The root comes last. */
async function pinBlocks(blocks: readonly Block[], at = peer): Promise<string> {
  for (const { cid, bytes } of blocks) offered.set(cid.toString(), bytes)
  const root = String(blocks.at(-1)?.cid)
  await at.must(['pin', 'add', root, '--origin', gateway.url])
  return root
}

async function pinFolder(files: Files, at = peer): Promise<string> {
  return await pinBlocks((await folderToCar(files)).blocks, at)
}

function declare(...links: readonly (readonly [Block, number])[]): Block {
  const bytes = dagPb.encode({ Links: links.map(([{ cid }, Tsize]) => ({ Hash: cid, Tsize })) })
  return { cid: cidOf(bytes, 'dag-pb', 'sha2-256', 1), bytes }
}

/** @returns the message. */
async function untilRefused(cid: string, at = peer): Promise<string | undefined> {
  let message: string | undefined
  await until(async () => {
    message = (await at.admin.status(cid)).peers.find(({ errorCode }) => errorCode === 'ERR_NO_SPACE')?.error
    return message !== undefined
  })
  return message
}

async function acceptsOneCopy(): Promise<boolean> {
  const { status } = await peer.ask('root', 'POST /pins/bafkqaaa?replication=1')
  await peer.ask('root', 'DELETE /pins/bafkqaaa')
  return status === 200
}

/** Resolves when the leader knows that the store is full. */
async function fillStore(): Promise<string> {
  const { '': film } = await peer.add('root', 'name=film', { film: randomBytes(1985 * KB) })
  await until(async () => !(await acceptsOneCopy()))
  return film
}

describe('a pin', () => {
  it('costs no download and no removed content if it declares too much', async () => {
    const film = await pinFolder({ film: randomBytes(2500 * KB) })

    expect(await untilRefused(film)).toContain('needs 2.5 MB, but there is room for 2.0 MB')
    expect(sentBytes).toBeLessThan(10 * KB)
    expect(await peer.admin.has([thesis])).toEqual([true])
  })

  it('needs room only for the blocks that no other pin has', async () => {
    const old = randomBytes(1200 * KB)
    await peer.untilPinned(await pinFolder({ 'a/b/old': old }))
    await peer.untilPinned(await pinFolder({ 'a/b/old': old, 'a/b/new': randomBytes(200 * KB) }))

    const third = await pinFolder({ 'a/b/old': old, 'a/b/new': randomBytes(700 * KB) })
    expect(await untilRefused(third)).toMatch(/needs 70\d/u)
    expect(await peer.admin.has([thesis])).toEqual([true])
  })

  it('counts a repeated block once, and gets the room of removed content', async () => {
    await peer.untilPinned(await pinFolder({ zeros: new Uint8Array(4 << 20), film: randomBytes(1600 * KB) }))

    expect(await peer.admin.has([thesis])).toEqual([false])
  })

  it('gets the shards that it asks for, also while the leader knows of no room', async () => {
    await fillStore()

    const { '': root } = await peer.add('root', 'shard=true', { note: 'a note' })

    expect(await findShards(peer, root)).toHaveLength(1)
  })

  it('gets a peer for one copy within seconds after everything was removed from a full store', async () => {
    const film = await fillStore()

    // The leader learns of the room with the next report.
    await peer.admin.unpin(film)
    await until(acceptsOneCopy)
    expect(await peer.admin.has([film])).toEqual([true])

    const { '': sequel } = await peer.add('root', 'replication=1', { sequel: randomBytes(1500 * KB) })
    await peer.untilPinned(sequel)
  })

  it('keeps its stored blocks if it declares too much, and is fetched after `pinset recover`', async () => {
    const [stored, inflated, missing] = [leaf(KB), leaf(KB), leaf(KB)]
    await peer.addCar('root', '', blocksToCar([], [stored]))
    const root = await pinBlocks([inflated, missing, declare([stored, KB], [inflated, 1e9], [missing, KB])])
    await untilRefused(root)
    await peer.admin.collectGarbage()
    expect(await peer.admin.has([stored.cid])).toEqual([true])

    await peer.must(['recover', root])
    await peer.untilPinned(root)
  })

  it('deletes no removed content after `pinset recover` if it is really too large', async () => {
    const film = await pinFolder({ film: randomBytes(2500 * KB) })
    await untilRefused(film)

    await peer.run(['recover', film])
    await until(async () => (await untilRefused(film))?.includes('needs') === false)
    expect(await untilRefused(film)).toContain('removed content; see `pinset ipfs gc')
    expect(await peer.admin.has([thesis])).toEqual([true])
  })

  it('finds the stored files deep in many changed folders', async () => {
    const files = Array.from({ length: 20 }, () => randomBytes(60 * KB))
    for (const version of [1, 2]) {
      const entries = files.flatMap((file, at) => [
        [`${at}/data/file`, file] as const,
        [`${at}/data/note`, Buffer.from(`${at} ${version}`)] as const,
      ])
      await peer.untilPinned(await pinFolder(Object.fromEntries(entries)))
    }

    expect(await peer.admin.has([thesis])).toEqual([true])
  })

  it('deletes no removed content, and fails only for now, if another fetch has reserved the room', async () => {
    using other = peer.node.store.begin(leaf(KB).cid)
    other.reserve(1200 * KB)
    const film = await pinFolder({ film: randomBytes(1800 * KB) })

    await until(async () => {
      for (const each of peer.node.store.transfers.list()) each.activeMs = performance.now() // The machine may be slow.
      return (await peer.admin.status(film)).peers.some(({ error }) => error?.includes('Other downloads'))
    })
    expect(await peer.admin.has([thesis])).toEqual([true])
  })

  it('reserves only the new part of a next version', async () => {
    const old = randomBytes(600 * KB)
    for (const _ of [1, 2, 3]) await addAndRemove(peer)
    await peer.untilPinned(await pinFolder({ 'a/old': old }))
    using other = peer.node.store.begin(leaf(KB).cid)
    other.reserve(700 * KB)
    using reserve = vi.spyOn(peer.node.store.transfers, 'reserve')

    await peer.untilPinned(await pinFolder({ 'a/old': old, 'a/new': randomBytes(400 * KB) }))

    expect(reserve.mock.calls.map(([, bytes]) => bytes)).toEqual([expect.closeTo(400 * KB, -4)])
  })

  it('gives up its blocks if it declares too little', async () => {
    const leaves = Array.from({ length: 25 }, () => leaf(100 * KB))
    await untilRefused(await pinBlocks([...leaves, declare(...leaves.map((each) => [each, 1] as const))]))

    expect(await peer.admin.has(leaves.map(({ cid }) => cid))).not.toContain(true)
  })

  it('keeps its blocks if it fills the store, but was complete before its removal', async () => {
    const leaves = Array.from({ length: 12 }, () => leaf(100 * KB))
    const blocks = [...leaves, declare(...leaves.map((each) => [each, 1] as const))]
    const root = await pinBlocks(blocks)
    await until(async () => (await peer.admin.status(root)).bytes !== undefined)
    await peer.admin.unpin(root)
    await untilNoPins(peer)
    await peer.admin.collectGarbage()
    await peer.add('root', 'name=film', { film: randomBytes(1200 * KB) })
    await peer.addCar('root', 'no-pin=true', blocksToCar([], leaves.slice(0, 1)))

    await untilRefused(await pinBlocks(blocks))

    expect((await peer.admin.has(leaves.map(({ cid }) => cid)))[0]).toBe(true)
  })

  it.skipIf(!hasKubo)('costs a Kubo no download if it declares too much', async () => {
    await using kubo = await TestKubo.start()
    await using other = await startPeer({ settings: { ...SMALL, 'ipfs.api': kubo.socket } })

    expect(await untilRefused(await pinFolder({ film: randomBytes(2500 * KB) }, other), other)).toContain(
      'needs 2.5 MB',
    )
    expect(sentBytes).toBeLessThan(10 * KB)
    await other.untilPinned(await pinFolder({ zeros: new Uint8Array(4 << 20) }, other))
  })
})

describe('a small member', () => {
  it('refuses a pin with a known size, and reads it from others, but keeps its removed content', async () => {
    await using large = await startPeer()
    await using small = await startPeer({ settings: SMALL, joins: large })
    const removed = await addAndRemove(small)

    const film = randomBytes(1500 * KB).toString('hex')
    const { '': cid } = await large.add('root', 'name=film', { film })
    expect(await untilRefused(cid, small)).toContain('needs 3.0 MB')
    expect((await small.ask('root', `GET /ipfs/${cid}/film`)).text === film).toBe(true)
    expect(await small.admin.has([removed])).toEqual([true])
  })
})

describe('an import', () => {
  it('names a pin that cannot fit, and copies versions that fit only because they share blocks', async () => {
    await using home = await startPeer()
    const shared = randomBytes(1200 * KB)
    const { '': film } = await home.add('root', 'name=film', { film: randomBytes(2500 * KB) })
    const versions = await Promise.all(['1', '2'].map((note) => home.add('root', `name=${note}`, { shared, note })))
    const folder = await peer.writeFiles({ token: home.tokens.reader })

    const from = [home.urls.api, '--token-file', `${folder}/token`]
    const { stderr } = await peer.run(['state', 'import', ...from])

    expect(stderr).toContain(`${film}: The content needs 2.5 MB`)
    for (const version of versions) await peer.untilPinned(version[''])
    expect(await peer.admin.has([thesis])).toEqual([true])
  })

  it('waits only for the pins that fit, and advises more room', async () => {
    await using home = await startPeer()
    await home.add('root', 'name=film&visibility=private', { film: randomBytes(2500 * KB) })
    await home.add('root', 'name=note', { note: 'small' })
    const folder = await peer.writeFiles({ token: home.tokens.reader })

    const from = [home.urls.api, '--token-file', `${folder}/token`]
    const { code, stdout, stderr } = await peer.run(['state', 'import', ...from, '--wait'])

    expect(code).toBe(2)
    expect(stdout).toMatch(/verified on 1 machine: 1 of 2 pins.*reason: The content needs 2.5 MB/su)
    expect(stderr).toContain('too little room')
    expect(stdout + stderr).not.toContain('add the same files')
  })
})

describe('a quota', () => {
  it('counts large metadata', async () => {
    const token = (await peer.must(['users', 'add', 'carol', '--max-bytes', '6kB'])).trim()
    const carol = createClient({ url: peer.urls.api, token })
    const metadata = Object.fromEntries(['a', 'b', 'c', 'd'].map((key) => [key, 'x'.repeat(999)]))
    const [first, second] = [await cidText('first'), await cidText('second')]

    await carol.pin(first, { metadata })
    expect(await carol.me()).toMatchObject({ bytes: 3500 })
    await expect(carol.pin(second, { metadata })).rejects.toThrow('quota')
    await carol.unpin(first)
    await carol.pin(second, { metadata })
  })
})
