/** The blocks of an upload go only to its named peers and the asked peer. The packs and a Kubo are the oracles. */
import { randomUUID } from 'node:crypto'
import { describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { blocksToCar, folderToCar, type InProcessPeer, multipart, startCluster, until } from '../support/peers/index.ts'
import { bytesOnDisk, filesOnDisk, randomFiles, startPool } from '../support/peers/pool.ts'

const KB = 1e3
const MB = 1e6
type Three = [InProcessPeer, InProcessPeer, InProcessPeer]

async function switchOff(peer: InProcessPeer, observer: InProcessPeer): Promise<void> {
  await peer.shutDown()
  await until(() => observer.cluster.clusterStatus().members.some(({ reachable }) => !reachable))
}

/**
 * Leaves about 80 kB on a disk of 2 MB. Each version reserves its whole size, so the leader expects more than 2 MB.
 *
 * @returns the options that name this peer.
 */
async function fillWithVersions(peer: InProcessPeer): Promise<string> {
  const options = `replication=1&user-allocations=${peer.peerId}`
  const first = randomFiles(18, 100 * KB)
  for (const files of [first, { ...first, ...randomFiles(1, 100 * KB, 'new') }]) {
    const { '': root } = await peer.add('root', `name=drafts&keep=0&${options}`, files)
    await peer.untilPinned(root)
  }
  return options
}

describe('an upload for a named peer', { timeout: 120_000 }, () => {
  it.each(['off', 'too small'])('is refused in each way if this peer is %s', async (state) => {
    await using pool = await startPool([2, state === 'off' ? 50 : 2, 50])
    const [asked, named, other] = pool.peers as Three
    const options = `replication=1&user-allocations=${named.peerId}`
    const { '': first } = await asked.add('root', `name=drafts&keep=0&${options}`, { note: 'first' })
    await asked.untilPinned(first)
    await asked.must(['cluster', 'set', 'replication', '1'])
    if (state === 'off') await switchOff(named, asked)

    const files = randomFiles(12, MB / 4)
    const folder = await asked.writeFiles(files)
    const { cid, blocks } = await folderToCar(files)
    const body = multipart([{ path: 'file', content: Buffer.concat(Object.values(files)) }])
    const ways = {
      command: () => asked.run(['add', '--no-wait', '--private', '--replication', '1', '--allocations', 'p1', folder]),
      'next version': () => asked.run(['add', '--no-wait', '--name', 'drafts', folder]),
      update: () => asked.ask('root', `POST /add?pin-update=${first}`, body),
      'unknown size': () => asked.ask('root', `POST /add?${options}&expected-bytes=0`, body),
      shards: () => asked.ask('root', `POST /add?${options}&shard=true`, body),
      car: () => asked.addCar('root', options, blocksToCar([cid], blocks)),
      proxy: () => asked.ask('root', 'POST /api/v0/add?pin-name=drafts', body),
    }

    for (const [way, upload] of Object.entries(ways)) {
      expect.soft(JSON.stringify(await upload()), way).toMatch(/named peer/u)
      expect.soft(bytesOnDisk(other), way).toBe(0)
    }
  })

  it('waits on the asked peer while the named peer is off', async () => {
    await using pool = await startPool([4, 50, 50])
    const [asked, named, other] = pool.peers as Three
    const files = randomFiles(12, MB / 4)
    await switchOff(named, asked)

    const { '': root } = await asked.add('root', `replication=1&user-allocations=${named.peerId}`, files)
    await named.start()
    await asked.untilPinned(root)

    expect(filesOnDisk(named, files)).toHaveLength(12)
    expect(bytesOnDisk(other)).toBe(0)
  })

  it('deletes no removed content of the asked peer if it cannot wait there', async () => {
    await using pool = await startPool([4, 50, 50])
    const [asked, named] = pool.peers as Three
    const removed = randomFiles(8, MB / 4)
    const { '': root } = await asked.add('root', `replication=1&user-allocations=${asked.peerId}`, removed)
    await asked.untilPinned(root)
    await asked.admin.unpin(root)
    await switchOff(named, asked)

    // An import sends these options, because the pin has reserved its size on the named peer.
    const options = `replication=1&user-allocations=${named.peerId}&counted=true&expected-bytes=0`
    await expect(asked.add('root', options, randomFiles(20, MB / 4))).rejects.toThrow('Start p1')

    expect(filesOnDisk(asked, removed)).toHaveLength(8)
  })

  it('is refused if it is small, and the leader would give its pin to another peer', async () => {
    await using pool = await startPool([50, 1, 50])
    const [asked, named] = pool.peers as Three

    const adding = asked.add('root', `replication=1&user-allocations=${named.peerId}`, randomFiles(2, MB))

    await expect(adding).rejects.toThrow('p1: it can store only 1')
  })

  it('is refused if it is small, and two versions have just filled this peer', async () => {
    await using pool = await startPool([50, 2, 50])
    const [asked, named] = pool.peers as Three
    const options = await fillWithVersions(named)

    await expect(asked.add('root', options, randomFiles(1, 120 * KB))).rejects.toThrow('a named peer cannot keep')
  })

  it.each(['on', 'off'])('is accepted if it fits beside two new versions, and this peer is %s', async (state) => {
    await using pool = await startPool([50, 2, 50])
    const [asked, named] = pool.peers as Three
    const options = await fillWithVersions(named)
    const files = randomFiles(1, 20 * KB)
    if (state === 'off') await switchOff(named, asked)

    const { '': root } = await asked.add('root', options, files)
    if (state === 'off') await named.start()
    await asked.untilPinned(root)

    expect(filesOnDisk(named, files)).toHaveLength(1)
  })

  it('is refused if it is a small update, and this peer is full', async () => {
    await using pool = await startPool([50, 2, 50])
    const [asked, named] = pool.peers as Three
    const options = `replication=1&user-allocations=${named.peerId}`
    const { '': first } = await named.add('root', options, randomFiles(10, 190 * KB))
    await named.untilPinned(first)

    const adding = asked.add('root', `pin-update=${first}`, randomFiles(1, 190 * KB))

    await expect(adding).rejects.toThrow('a named peer cannot keep')
  })

  it('needs room only once for the blocks of its first attempt', async () => {
    await using pool = await startPool([1, 4, 50])
    const [asked, named] = pool.peers as Three
    const options = `replication=1&user-allocations=${named.peerId}`
    await named.add('root', options, randomFiles(16, 100 * KB))
    const { '': removed } = await named.add('root', options, randomFiles(10, 100 * KB))
    await named.untilPinned(removed)
    await named.admin.unpin(removed)

    // Like `pinset add`: the first attempt takes only unused space, and the second one counts all blocks.
    const files = randomFiles(20, 100 * KB)
    const { cid, blocks } = await folderToCar(files)
    const leaves = blocks.filter((block) => block.cid.toString() !== cid)
    const folders = blocks.filter((block) => block.cid.toString() === cid)
    const upload = `${options}&upload-id=${randomUUID()}&expected-bytes=${2 * MB}`
    await asked.addCar('root', `${upload}&counted=false`, blocksToCar([], leaves.slice(0, 8)))
    const rest = blocksToCar([cid], [...folders, ...leaves.slice(8)])
    const { text } = await asked.addCar('root', `${upload}&counted=true`, rest)

    expect(text).toContain(cid)
    expect(filesOnDisk(named, files)).toHaveLength(20)
  })

  it('is refused if all peers would keep it', async () => {
    await using pool = await startPool([50, 50])
    const [asked, named] = pool.peers as Three

    await expect(asked.add('root', `user-allocations=${named.peerId}`, { a: 'a' })).rejects.toThrow('--replication')
    expect(bytesOnDisk(asked)).toBe(0)
  })

  it.skipIf(!hasKubo)('goes past the Kubo of the asked peer', async () => {
    await using kubo = await TestKubo.start()
    await using pool = await startCluster([{ 'ipfs.api': await kubo.url() }, {}, {}])
    const [asked, named] = pool.peers as Three
    const flags = ['--private', '--replication', '1', '--allocations', 'p1', '--no-preserve', '--cid-version', '1']
    const before = await kubo.run('refs', 'local')
    const files = randomFiles(3, 1000)

    const root = await asked.must(['add', '-Q', '--no-wait', ...flags, await asked.writeFiles(files)])
    expect(await kubo.run('refs', 'local')).toHaveLength(before.length)
    await asked.untilPinned(root.trim())
    expect(filesOnDisk(named, files)).toHaveLength(3)

    await switchOff(named, asked)
    const refused = await asked.run(['add', '--no-wait', ...flags, await asked.writeFiles(randomFiles(3, 1000))])

    expect(await kubo.run('refs', 'local')).toHaveLength(before.length)
    expect(refused.stderr).toContain('Start p1')
  })

  it.skipIf(!hasKubo)('is read past the Kubo of the asked peer', async () => {
    await using kubo = await TestKubo.start()
    await using pool = await startCluster([{ 'ipfs.api': await kubo.url() }, {}])
    const [asked, named] = pool.peers as Three
    const before = await kubo.run('refs', 'local')
    const query = `name=drafts&visibility=private&replication=1&user-allocations=${named.peerId}`
    const cids = await named.add('root', query, { 'notes/one': 'first', 'notes/two': 'second', '.env': 'KEY=1' })
    await named.untilPinned(cids[''])

    await asked.must(['get', 'drafts', '--output', `${await asked.writeFiles({})}/copy`])
    expect((await asked.ask('root', `GET /ipfs/${cids['notes']}/one`)).text).toBe('first')
    expect(String(await asked.cluster.content.resolve(`/ipfs/${cids['']}/notes/two`))).toBe(cids['notes/two'])
    await expect(asked.must(['pin', 'set', 'drafts', '--public'])).rejects.toThrow('.env')

    await named.shutDown()
    await expect(asked.cluster.content.resolve(`/ipfs/${cids['']}/notes/one`)).rejects.toThrow('no running peer')

    expect(await kubo.run('refs', 'local')).toHaveLength(before.length)
  })

  it.skipIf(!hasKubo)('gets no further copy on a Kubo, and does not move to it, until it is public', async () => {
    await using kubo = await TestKubo.start()
    await using pool = await startCluster([{ 'ipfs.api': await kubo.url() }, {}])
    const [asked] = pool.peers
    const flags = ['--private', '--replication', '1', '--allocations', 'p1', '--name', 'drafts']
    const before = await kubo.run('refs', 'local')
    const root = (await asked.must(['add', '-Q', ...flags, await asked.writeFiles(randomFiles(3, 1000))])).trim()

    await expect(asked.must(['pin', 'add', root, '--name', 'other', '--replication', '2'])).rejects.toThrow(
      'its Kubo would',
    )
    await expect(asked.must(['pin', 'set', 'drafts', '--replication', '2'])).rejects.toThrow('its Kubo would')
    await expect(asked.must(['peers', 'rm', 'p1'])).rejects.toThrow('its Kubo would')
    expect(await kubo.run('refs', 'local')).toHaveLength(before.length)

    await asked.must(['pin', 'set', 'drafts', '--public', '--replication', '2'])
    await until(async () => (await kubo.run('refs', 'local')).length > before.length)
  })
})
