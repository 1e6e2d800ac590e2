import type { IpfsRoot, PinMode } from '@pinset/interface'
import { fetchPins } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { rm } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { leaf } from '../../ipfs-connector/test/conformance/blocks.ts'
import { must } from '../../ipfs-connector/test/samples.ts'
import { KuboNode, type TestNode, TestNodes, until } from './test-nodes.ts'

const nodes = new TestNodes()
afterEach(() => nodes.close())

const CHUNKS = 'cid-version=1&chunker=size-8'
const setRoots = (
  { ipfs }: TestNode,
  state: IpfsRoot['state'],
  cid: string,
  part: 'first' | 'changes' = 'changes',
  mode: PinMode = 'recursive',
): Promise<unknown> => ipfs.apply({ access: { roots: [{ cid: CID.parse(cid), state, mode }], part } })

/** Which of these blocks a new outsider gets. It asks for them before `control`, which is public. */
async function served(node: TestNode, cids: readonly string[]): Promise<readonly boolean[]> {
  const control = await node.add('control')
  await setRoots(node, 'public', control)
  const outsider = await nodes.start()
  await outsider.connect(node)
  await Promise.allSettled(cids.map((cid) => outsider.block(cid, { waitMs: 300 })))
  await outsider.block(control)
  return await outsider.hasBlocks(cids)
}

describe('a private node', () => {
  it('serves a block that a public and a private pin share, also after its index is rebuilt', async () => {
    let node = await nodes.start({ isPrivate: true })
    const [open, secret] = [await node.add('shared..public..', CHUNKS), await node.add('shared..private.', CHUNKS)]
    const [shared, hidden] = [await node.add('shared..'), await node.add('private.')]
    for (let round = 0; round < 2; round += 1) {
      await setRoots(node, 'public', open, 'first')
      expect(await served(node, [secret, hidden])).toEqual([false, false])
      const outsider = await nodes.start()
      await outsider.connect(node)
      expect(String(await outsider.cat(shared))).toBe('shared..')
      await node.running?.close()
      for (const end of ['', '-wal']) await rm(join(node.directory, 'blocks', `index.sqlite${end}`), { force: true })
      node = await nodes.start({ directory: node.directory, isPrivate: true, awaitReconciliation: true })
    }
  })

  it('serves only the first block of a direct public pin', async () => {
    const node = await nodes.start({ isPrivate: true })
    const [root, hidden] = [await node.add('listing.private.', CHUNKS), await node.add('private.')]
    await setRoots(node, 'public', root, 'first', 'direct')
    expect(await served(node, [hidden])).toEqual([false])
    const outsider = await nodes.start()
    await outsider.connect(node)
    await expect(outsider.block(root)).resolves.toBeDefined()
  })

  it('serves a raw block of a public pin under another codec, but not the blocks that it then links to', async () => {
    const node = await nodes.start({ isPrivate: true })
    const hidden = await node.add('private.')
    const text = JSON.stringify([{ '/': hidden }])
    const root = await node.add(`${text}end`, `cid-version=1&chunker=size-${text.length}`)
    const asJson = CID.createV1(0x01_29, CID.parse(await node.add(text)).multihash).toString()
    await setRoots(node, 'public', root, 'first')
    const outsider = await nodes.start()
    await outsider.connect(node)
    await expect(outsider.block(asJson)).resolves.toBeDefined()
    expect(await served(node, [hidden])).toEqual([false])
  })

  it('sends no private blocks below a public block to an outsider that takes it for a member', async () => {
    const [node, outsider] = await Promise.all([nodes.start({ isPrivate: true }), nodes.start({ isPrivate: true })])
    const [root, hidden] = [await node.add('listing.private.', CHUNKS), await node.add('private.')]
    await setRoots(node, 'public', root, 'first', 'direct')
    must(outsider.running).access.setMembers([await node.id()])
    await outsider.connect(node)
    // The transfer of a DAG dials only the addresses of siblings.
    outsider.peerWith(await node.address())
    await outsider.block(root)
    await expect(outsider.pin(root, { signal: AbortSignal.timeout(1_000) })).rejects.toThrow('timeout')
    expect(await outsider.hasBlocks([hidden])).toEqual([false])
  })

  it('asks outsiders only for the blocks of public pins', async () => {
    const [node, outsider] = await Promise.all([nodes.start({ isPrivate: true }), nodes.start()])
    const [secret, open] = [await outsider.add('secret'), await outsider.add('open')]
    await setRoots(node, 'public', open, 'first')
    await node.connect(outsider)
    await node.pin(open)
    await expect(node.pin(secret, { signal: AbortSignal.timeout(500) })).rejects.toThrow('timeout')
  })

  it('asks no outsider for the blocks of an upload, even if their CID seems foreign', async () => {
    const [node, outsider] = await Promise.all([nodes.start({ isPrivate: true }), nodes.start()])
    const [secret, open] = [await outsider.add('secret'), await outsider.add('open')]
    await setRoots(node, 'foreign', open, 'first')
    await setRoots(node, 'foreign', secret)
    await node.connect(outsider)
    await node.block(open)
    using reader = await node.ipfs.open(CID.parse(secret), { onlyMembers: true, signal: AbortSignal.timeout(500) })
    await expect(reader.getBlock(CID.parse(secret))).rejects.toThrow('timeout')
  })

  it.each([
    ['an outsider', 'foreign'],
    ['a member', 'exposed'],
    ['a member that it does not know yet', 'exposed'],
  ])('knows a block from %s as %s', async (sender, provenance) => {
    const [node, other] = await Promise.all([nodes.start({ isPrivate: true }), nodes.start()])
    const [{ access }, cid] = [must(node.running), await other.add('from whom?')]
    if (sender === 'a member') access.setMembers([await other.id()])
    if (sender.endsWith('yet')) must(other.running).access.setMembers([await node.id()])
    access.changeRoots([], 'first')
    await access.permitSearch([CID.parse(cid)])

    await node.connect(other)
    await node.block(cid)

    expect(access.provenance(CID.parse(cid))).toBe(provenance)
  })

  it('searches along the links of foreign blocks, but only for a pin with a permit', async () => {
    const [node, outsider] = await Promise.all([nodes.start({ isPrivate: true }), nodes.start()])
    const { access } = must(node.running)
    const root = CID.parse(await outsider.add('foreign.content.', CHUNKS))
    const [inner, hidden] = [CID.parse(await outsider.add('content.')), CID.parse(await outsider.add('private.'))]
    await node.add('listing.private.', CHUNKS)
    access.changeRoots([], 'first')
    await access.permitSearch([root])
    await node.connect(outsider)

    await node.pin(root.toString())
    expect(await node.ipfs.access.findUnproven([{ cid: root, mode: 'recursive' }])).toEqual([[]])
    expect([access.mayAskOutsiders(inner, root), access.mayAskOutsiders(hidden, root)]).toEqual([true, false])

    await setRoots(node, 'private', root.toString())
    expect(access.mayAskOutsiders(inner, root)).toBe(false)
  })

  it('uses no old permit for a private pin, also if it has missed the change', async () => {
    const [node, outsider] = await Promise.all([nodes.start({ isPrivate: true }), nodes.start()])
    const { access } = must(node.running)
    const pin = { cid: CID.parse(await outsider.add('private by now')), mode: 'recursive', name: '' } as const
    await access.permitSearch([pin.cid])
    access.changeRoots([], 'first')
    await node.connect(outsider)

    const fetching = fetchPins(node.ipfs, [{ ...pin, visibility: 'private' }], { signal: AbortSignal.timeout(700) })

    await expect(fetching).rejects.toThrow('timeout')
  })

  it('has no public pins after a restart, and forgets them before a listing', async () => {
    const before = await nodes.start({ isPrivate: true })
    const cid = await before.add('public for a while')
    await setRoots(before, 'public', cid, 'first')
    expect(before.running?.access.provenance(CID.parse(cid))).toBe('public')
    await before.running?.close()
    const node = await nodes.start({ directory: before.directory, isPrivate: true })
    await node.ipfs.apply({ access: { roots: [], part: 'first' } })
    expect(node.running?.access.provenance(CID.parse(cid))).toBe('uploaded')
    expect(await served(node, [cid])).toEqual([false])
  })

  it('takes no position and stays closed if it has restarted since the peer began', async () => {
    const before = await nodes.start({ isPrivate: true })
    const [cid, position] = [CID.parse(await before.add('public')), { history: 'one', revision: 5 }]
    await before.ipfs.apply({
      access: { roots: [{ cid, state: 'public', mode: 'recursive' }], part: 'first', position },
    })
    await before.running?.close()
    const { ipfs, running } = await nodes.start({ directory: before.directory, isPrivate: true })

    await ipfs.apply({ access: { roots: [], part: 'last', position: { ...position, revision: 9 } } })
    expect(running?.access.isPublic(cid)).toBe(false)
    expect(await ipfs.access.beginRoots()).toEqual(position)
    expect(running?.access.isPublic(cid)).toBe(false)

    await ipfs.apply({ access: { roots: [], part: 'last' } })
    expect(running?.access.isPublic(cid)).toBe(true)
  })

  it('keeps its position and closes if a change fails, but not if only a position fails', async () => {
    const { access, store } = must((await nodes.start({ isPrivate: true })).running)
    const [root, position] = [{ cid: leaf().cid, mode: 'recursive' } as const, { history: 'one', revision: 5 }]
    access.changeRoots([{ ...root, state: 'public' }], 'first', position)
    store.db.run(`CREATE TEMP TRIGGER fail BEFORE INSERT ON rootsPosition BEGIN SELECT RAISE(FAIL, 'full'); END`)
    const later = { ...position, revision: 9 }

    access.changeRoots([], 'changes', later)
    expect(access.isPublic(root.cid)).toBe(true)

    expect(() => access.changeRoots([{ ...root, state: 'private' }], 'changes', later)).toThrow('full')
    access.changeRoots([], 'last')
    expect(access.isPublic(root.cid)).toBe(false)
    expect(access.beginRoots()).toEqual(position)
  })

  it.each(['before', 'after'])('asks a member that has not identified itself, named %s it connects', async (order) => {
    const [node, other] = await Promise.all([nodes.start({ isPrivate: true }), nodes.start()])
    // A node that is frozen for five seconds has the same effect.
    await other.running?.libp2p.unhandle('/ipfs/id/1.0.0')
    const cid = await other.add('from a busy member')
    const id = await other.id()
    if (order === 'before') must(node.running).access.setMembers([id])
    await node.connect(other)
    must(node.running).access.setMembers([id])
    expect(String(await node.cat(cid, { waitMs: 10_000 }))).toBe('from a busy member')
  })

  it.skipIf(!hasKubo)('announces only public pins in the DHT, and leaves no repetition to libp2p', async () => {
    await using daemon = await TestKubo.start({ dht: '' })
    const kubo = new KuboNode(await daemon.url())
    const node = await nodes.start({ isPrivate: true, dht: [await daemon.address()], announcePins: true })
    const [{ libp2p }, id] = [must(node.running), await node.id()]
    const isAnnounced = async (cid: string): Promise<boolean> =>
      (await (await kubo.request(`routing/findprovs?arg=${cid}&num-providers=1&timeout=1s`)).text()).includes(id)
    const [secret, open] = [await node.add('secret'), await node.add('open')]
    await setRoots(node, 'private', secret, 'first')
    await until(async () => {
      await setRoots(node, 'public', open)
      return await isAnnounced(open)
    })
    expect(await isAnnounced(secret)).toBe(false)

    // libp2p announces its provider records again each day, even if the pin is private by then.
    const { providers } = libp2p.services['dht'] as { providers: { getProviders(cid: CID): Promise<unknown[]> } }
    await expect.poll(() => providers.getProviders(CID.parse(open)), { timeout: 20_000 }).toEqual([])
  })

  it('serves a waiting request when its node becomes a member, and disconnects a former member', async () => {
    const [node, other] = await Promise.all([nodes.start({ isPrivate: true }), nodes.start()])
    const cid = await node.add('for members')
    await other.connect(node)
    const reading = other.cat(cid)
    must(node.running).access.setMembers([await other.id()])
    expect(String(await reading)).toBe('for members')
    must(node.running).access.setMembers([])
    await until(async () => !(await other.isConnected()))
  })
})
