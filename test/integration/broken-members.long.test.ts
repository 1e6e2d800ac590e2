/** A member whose disk fails is named, and reads go on at the others. `test/end-to-end` breaks real disks. */
import { CID } from 'multiformats/cid'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'

import { PinTracker } from '../../packages/tracker/src/pin-tracker.ts'
import { type InProcessCluster, type InProcessPeer, startCluster, until } from '../support/peers/index.ts'
import { randomFiles } from '../support/peers/pool.ts'

describe('a member with a broken disk', { timeout: 180_000 }, () => {
  let cluster: InProcessCluster
  let healthy: InProcessPeer
  let broken: InProcessPeer
  const listProblems = (): string =>
    (healthy.cluster.clusterStatus().ipfsProblems ?? []).map(({ message }) => message).join()

  beforeAll(async () => {
    cluster = await startCluster(2)
    ;[healthy, broken] = cluster.peers as [InProcessPeer, InProcessPeer]
  }, 180_000)
  afterAll(() => cluster.stop())

  it('is named while its writes fail, and gets its copy afterwards', async () => {
    broken.breakWrites()
    const { '': root } = await healthy.add('root', '', { file: randomBytes(1000) })

    await until(() => /p1 cannot store content: the disk of .* is read-only/u.test(listProblems()))
    expect((await healthy.ask('root', 'GET /health/alerts')).text).toContain('p1 cannot store content')
    expect((await broken.admin.id()).writeError).toContain('read-only')
    expect(await broken.cluster.metrics()).toContain('\npinset_ipfs_writable 0\n')
    expect(await healthy.cluster.metrics()).toContain('\npinset_ipfs_writable 1\n')

    broken.healWrites()
    await until(() => listProblems() === '')
    await healthy.untilPinned(root)
  })

  it('is named if only the table of its pin tracker has failed', async () => {
    using error = vi.spyOn(PinTracker.prototype, 'error', 'get').mockReturnValue('its table has failed')
    await until(() => listProblems().includes('p1 cannot store content: its table has failed'))
    expect((await healthy.ask('root', 'GET /health/alerts')).text).toContain('its table has failed')

    error.mockReturnValue(undefined)
    await until(() => listProblems() === '')
  })

  it('serves the pins of others before anybody has noticed that its writes fail', async () => {
    const { '': root } = await healthy.add('root', `replication=1&user-allocations=${healthy.peerId}`, {
      file: 'there',
    })

    broken.breakWrites()
    const response = await broken.ask('root', `GET /ipfs/${root}/file`).finally(broken.healWrites)

    expect(response.text).toBe('there')
    await until(async () => (await broken.admin.id()).writeError === undefined && listProblems() === '')
  })

  it('still learns that a pin is private while its reads hang', async () => {
    const { '': root } = await healthy.add('root', 'name=poster&visibility=public', { file: 'poster' })
    const isServed = (): boolean => broken.node.access.publicPins(CID.parse(root)).length > 0
    await healthy.untilPinned(root)
    await until(isServed)

    using readError = vi.spyOn(broken.node.store.disk, 'readError', 'get').mockReturnValue('reads hang')
    await until(() => listProblems() === 'the IPFS node of p1 does not work: reads hang')
    expect((await broken.visit(`/ipfs/${root}/file`)).text).toBe('poster')

    await healthy.must(['pin', 'add', root, '--name', 'poster', '--private', '--no-status'])
    await until(() => !isServed())

    readError.mockReturnValue(undefined)
    await until(() => listProblems() === '')
  })

  it('serves files from the others while its disk sleeps, and waits for the only copy', async () => {
    const files = randomFiles(40, 20_000)
    const { '': root } = await broken.add('root', '', files)
    const alone = await broken.add('root', `replication=1&user-allocations=${broken.peerId}`, { file: 'only here' })
    await broken.untilPinned(root)

    // The disk stops in the middle of a block stream.
    const { disk } = broken.node.store
    const [read, awake] = [disk.read.bind(disk), Promise.withResolvers<void>()]
    let reads = 0
    disk.read = async (location, into) => {
      reads += 1
      if (reads > 20 || location.length === 'only here'.length) await awake.promise
      return await read(location, into)
    }

    const waiting = broken.ask('root', `GET /ipfs/${alone['']}/file`)
    const output = join(await broken.writeFiles({}), 'output')
    await broken.must(['get', root, '--output', output]).finally(awake.resolve)

    expect(Object.entries(files).filter(([name, bytes]) => !readFileSync(join(output, name)).equals(bytes))).toEqual([])
    expect((await waiting).text).toBe('only here')
    expect(listProblems()).toBe('')
  })
})
