/** Rot in whole and sharded pins. test/end-to-end/sound-copies.full.test.ts has more cases, also with a Kubo. */
import { CID } from 'multiformats/cid'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { type PackedBlock, packedBlocks, rot } from '../support/pack-files.ts'
import { cidText, type InProcessCluster, type InProcessPeer, startCluster } from '../support/peers/index.ts'
import { override, recordCalls } from '../support/peers/overrides.ts'
import { randomFiles } from '../support/peers/pool.ts'

describe('sound copies', () => {
  let cluster: InProcessCluster
  let first: InProcessPeer
  let second: InProcessPeer
  let folder: string

  beforeAll(async () => {
    cluster = await startCluster(2)
    first = cluster.peers[0]
    second = cluster.peers.at(1) as InProcessPeer
    folder = await first.writeFiles({})
  })
  afterAll(() => cluster.stop())

  type Files = Record<string, Buffer>

  function findSound(files: Files, peers: readonly InProcessPeer[] = cluster.peers): PackedBlock[] {
    const blocks = peers.flatMap(({ directory }) => packedBlocks(join(directory, 'ipfs')))
    return blocks.filter(({ bytes }) => Object.values(files).some((file) => file.equals(bytes)))
  }

  async function upload(query: string): Promise<Files> {
    const files = randomFiles(3, 200_000)
    await first.untilPinned((await first.add('root', query, files))[''])
    return files
  }

  /** Writes the files anew, so that the command reads them. */
  async function add(name: string, files: Files): ReturnType<InProcessPeer['run']> {
    for (const [path, bytes] of Object.entries(files)) await writeFile(join(folder, path), bytes)
    return await first.run(['add', folder, '--name', name, '--cid-version', '1', '--raw-leaves'])
  }

  it.each([
    ['whole', ''],
    ['sharded', 'replication=2&shard=true&shard-size=262144'],
  ])('add repairs all copies of a %s pin', async (name, query) => {
    const files = await upload(`name=${name}&${query}`)

    for (const damaged of [[second], [first, second]]) {
      findSound(files, damaged).forEach(rot)
      expect(await add(name, files)).toMatchObject({ code: 0 })
      expect(findSound(files)).toHaveLength(6)
    }

    expect(await first.run(['verify', name])).toMatchObject({ code: 0, stderr: 'the pin has 2 sound copies\n' })
  })

  it('add fails if a peer cannot check the copy that it reports', async () => {
    const files = await upload('name=unchecked')
    override(second.node.store, 'checkBlocks', () => () => Promise.reject(new Error('too many open files')))

    expect(await add('unchecked', files)).toMatchObject({
      code: 62,
      stderr: expect.stringContaining('could not check'),
    })
  })

  it('only an owner of a pin can name it in a check', async () => {
    const { '': cid } = await first.add('alice', 'name=owned&replication=2&shard=true', randomFiles(1, 100))
    const pin = CID.parse(cid)
    const options = { checkedWithinMs: 0, peer: first.peerId, pin }

    await expect(second.client('ci').has([pin], options)).resolves.toHaveLength(1)
    await expect(second.client('bob').has([pin], options)).rejects.toThrow('only your own pins')
  })

  it('add of CAR files names each root to a peer that lacks a block, because a Kubo repairs only that pin', async () => {
    const home = await first.writeFiles({})
    const paths = [join(home, 'one.car'), join(home, 'two.car')]
    for (const path of paths) {
      await upload('name=archive')
      await first.must(['get', 'archive', '--format', 'car', '-o', path])
    }
    override(second.node.store, 'checkBlocks', () => (cids) => Promise.resolve(cids.map(() => false)))
    const calls = recordCalls(first.cluster.content, 'has')

    const roots = (await first.must(['add', '-Q', '--format', 'car', ...paths])).trim().split('\n')

    const namedTo = ({ peerId }: InProcessPeer): string[] =>
      calls.flatMap(([, options]) => (options?.peer === peerId ? String(options.pin) : []))
    expect(namedTo(second)).toEqual(roots)
    expect(namedTo(first)).toEqual(roots.slice(0, 1))
  })

  it('arriving bytes replace a rotten block', async () => {
    const files = await upload('name=arriving')
    findSound(files).forEach(rot)

    await first.add('root', 'name=again', files)

    expect(findSound(files, [first])).toHaveLength(3)
  })

  it('verify accepts one copy if the pin wants one, but never none', async () => {
    await upload(`name=single&replication=1&user-allocations=${first.peerId}`)
    await first.must(['pin', 'add', await cidText('absent'), '--name', 'absent', '--replication', '1'])

    expect(await first.run(['verify', 'single'])).toMatchObject({ code: 0 })
    expect(await first.run(['verify', 'absent'])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('absent: 0 of 1 sound copy'),
    })
  })

  it('add does not count a rotten copy whose node cannot report its state', async () => {
    const files = await upload('name=silent')
    findSound(files, [second]).forEach(rot)
    const { store } = second.node
    let isFailing = false
    override(store, 'check', (real) => () => (isFailing ? Promise.reject(new Error('too slow')) : real()))
    override(store, 'checkBlocks', (real) => async (...given) => {
      const areSound = await real(...given)
      isFailing = true
      return areSound
    })

    expect(await add('silent', files)).toMatchObject({ code: 62 })
  })
})
