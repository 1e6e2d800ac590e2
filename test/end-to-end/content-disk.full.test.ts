/** The folder `ipfs` of one peer has its own disk, which dies, becomes read-only, is not mounted, or is replaced. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, it } from 'vitest'

import { StoredFiles } from '../campaigns/processes/stored-files.ts'
import { packFiles } from '../support/pack-files.ts'
import { canMountLoopDisks, LoopDisks } from '../support/processes/loop-disks.ts'
import { bytesOf, type Host, SpawnedCluster, SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

interface File {
  readonly cid: string
  readonly bytes: Buffer
}

async function add(peer: SpawnedPeer, name: string, options = ''): Promise<File> {
  const bytes = Buffer.from(bytesOf(name, 100_000))
  const body = new FormData()
  body.append('file', new Blob([bytes]), name)
  const text = await (await peer.fetch(`/add?${options}`, { method: 'POST', body })).text()
  return { cid: (JSON.parse(text) as { readonly cid: string }).cid, bytes }
}

const stores = (folder: string, { cid, bytes }: File): boolean =>
  new StoredFiles([folder]).missing(cid, new Map([['', bytes]])).length === 0
const statusOn = async (peer: SpawnedPeer, { cid }: File): Promise<string | undefined> =>
  (await peer.statuses(cid))[peer.runFile.peerId]
const becomes = (peer: SpawnedPeer, file: File, status: string): Promise<boolean> =>
  until(`the status on ${peer.name} is ${status}`, async () => (await statusOn(peer, file)) === status)

/** Waits until the alerts and `cluster status` of `asked` have this text, and the log of `peer`. */
async function expectWarning(peer: SpawnedPeer, asked: SpawnedPeer, text: string): Promise<void> {
  await until(`an alert says "${text}"`, async () =>
    (await (await asked.fetch('/health/alerts')).text()).includes(text),
  )
  await until(`the status says "${text}"`, async () => (await asked.must('cluster', 'status')).includes(text))
  expect(peer.log).toContain(text)
}

it('a peer does not fill its emptied content folder again until a person accepts this', async () => {
  await using cluster = await SpawnedCluster.of(1)
  const peer = cluster.peer(1)
  const folder = join(peer.directory, 'ipfs')
  await peer.stop()
  rmSync(folder, { recursive: true })
  mkdirSync(folder)
  await peer.start()
  await expectWarning(peer, peer, `the disk of ${folder} seems not to be mounted`)
  expect((await peer.cli('add', import.meta.filename)).stderr).toContain('seems not to be mounted')
  expect(readdirSync(folder)).toEqual([])

  const [, file = ''] = /delete the file (\S+\.json)/u.exec(await peer.must('cluster', 'status')) ?? []
  rmSync(file)
  await until('the peer takes files', async () => stores(folder, await add(peer, 'accepted')))
})

const canMount = canMountLoopDisks('content disks')

describe('a restore with --force names the folder with the old content', () => {
  async function expectImportAfterRestore(peer: SpawnedPeer, backup: string): Promise<void> {
    const file = await add(peer, 'kept')
    await peer.must('state', 'export', backup)
    const newer = await add(peer, 'newer')
    await peer.stop()

    const advice = await peer.must('cluster', 'restore', '--force', backup)
    const [, oldContent = ''] = /import-blocks .*?(\S+replaced-[^`]+)`/u.exec(advice) ?? []
    await peer.start()
    const imported = await peer.cli('state', 'import-blocks', oldContent)

    expect(imported).toMatchObject({ code: 0 })
    expect(imported.stderr).toContain(newer.cid)
    await becomes(peer, file, 'pinned')
  }

  it('if it was in the data directory', async () => {
    await using cluster = await SpawnedCluster.of(1)
    await expectImportAfterRestore(cluster.peer(1), cluster.directoryOf('backup'))
  })

  it.skipIf(!canMount)('if it has its own disk', async () => {
    using disks = new LoopDisks()
    await using cluster = new (class extends SpawnedCluster {
      protected override createPeer(name: string): SpawnedPeer {
        return new SpawnedPeer(name, this.directoryOf(name), disks.host)
      }
    })()
    const peer = await cluster.add()
    await peer.stop()
    await disks.create(join(peer.directory, 'ipfs'))
    await peer.start()

    await expectImportAfterRestore(peer, cluster.directoryOf('backup'))
  })
})

describe.skipIf(!canMount)('the content disk of a peer (N=3)', () => {
  const stack = new AsyncDisposableStack()
  let disks: LoopDisks
  let cluster: SpawnedCluster
  let peer: SpawnedPeer
  let folder: string
  let file: File

  class Cluster extends SpawnedCluster {
    protected override createPeer(name: string): SpawnedPeer {
      const spawn: Host['spawn'] = (command, args, options) =>
        disks.host.spawn(command, args, { ...options, env: { ...options.env, PINSET_CLUSTER_REPIN_AFTER: '3s' } })
      return new SpawnedPeer(name, this.directoryOf(name), { ...disks.host, spawn })
    }
  }

  beforeAll(async () => {
    disks = stack.use(new LoopDisks())
    cluster = stack.use(new Cluster())
    const first = await cluster.add()
    const invitation = ['--join', (await first.must('invite')).trim()]
    await Promise.all([cluster.add(invitation), cluster.add(invitation)])
    await cluster.allVoters(3)
    peer = cluster.peer(3)
    folder = join(peer.directory, 'ipfs')
    await disks.create(folder)
  })
  afterAll(() => stack.disposeAsync())

  // Each test gets a new disk. The mount point still has the store of the peer's first start.
  beforeEach(async ({ task }) => {
    await peer.kill()
    await disks.unmount(folder)
    await disks.create(folder)
    await peer.start()
    const ids = [cluster.peer(1), peer].map(({ runFile }) => runFile.peerId).join()
    file = await until('the peer has a copy', async () => {
      const added = await add(cluster.peer(1), task.name, `replication=2&user-allocations=${ids}`)
      return (await statusOn(peer, added)) === 'pinned' && added
    })
  })

  it('is filled again with a warning after it was replaced', () => {
    expect(stores(disks.outside(folder), file)).toBe(true)
    expect(peer.log).toMatch(new RegExp(`${folder}.*has lost its content`, 'u'))
  })

  it('counts as down when it is dead, also without traffic, and another peer gets a copy', async () => {
    await disks.shutDown(folder)
    await until('the copy does not count', async () => (await statusOn(peer, file)) !== 'pinned')
    await expectWarning(peer, cluster.peer(1), `the disk of ${join(folder, 'blocks')} does not work`)
    await becomes(cluster.peer(2), file, 'pinned')
    expect(stores(join(cluster.peer(2).directory, 'ipfs'), file)).toBe(true)
  })

  it('stays readable when it is read-only, and counts as down when reads fail too', async ({ skip }) => {
    const trigger = 'echo test > "/sys/fs/ext4/$(basename "$(findmnt -no SOURCE "$0")")/trigger_fs_error"'
    await disks.run('sh', '-c', trigger, folder).catch(() => skip('/sys is not writable'))
    expect((await add(peer, 'refused').catch(() => undefined))?.cid).toBeUndefined()
    await expectWarning(peer, cluster.peer(1), `the disk of ${join(folder, 'blocks')} is read-only`)
    // A garbage collection begins with a health check.
    await (await peer.fetch('/ipfs/gc?local=true', { method: 'POST' })).text()
    expect(await statusOn(peer, file)).toBe('pinned')
    expect(Buffer.from(await (await peer.fetch(`/ipfs/${file.cid}`)).arrayBuffer()).equals(file.bytes)).toBe(true)

    await disks.breakDevice(folder)
    for (const pack of packFiles(disks.outside(folder))) await disks.run('dd', `if=${pack}`, 'iflag=nocache', 'count=0')
    await peer.cli('verify', file.cid)
    await until('the node is down', async () => (await peer.must('cluster', 'status')).includes('does not work (EIO)'))
  })

  it('is named while other files fill it, and its copies still count', async () => {
    const filler = join(folder, 'filler')
    await disks.run(
      'sh',
      '-c',
      'fallocate -l "$(df -B1 --output=avail "$0" | tail -1 | tr -d " ")" "$1"',
      folder,
      filler,
    )
    await expectWarning(peer, cluster.peer(1), `the disk of ${join(folder, 'blocks')} is full`)
    expect(await statusOn(peer, file)).toBe('pinned')

    await disks.run('rm', filler)
    await until('the warning is gone', async () => !(await peer.must('cluster', 'status')).includes('cannot store'))
    expect(stores(disks.outside(folder), await add(peer, 'after the cleanup'))).toBe(true)
  })

  it('is not replaced by the system disk while it is not mounted, and is used again when it is', async () => {
    await peer.stop()
    await disks.unmount(folder)
    await peer.start()
    await expectWarning(peer, cluster.peer(1), `the disk of ${folder} seems not to be mounted`)
    expect(stores(folder, file)).toBe(false)
    await disks.mount(folder)
    await until('the node works', async () => stores(disks.outside(folder), await add(peer, 'mounted late')))
  })

  it('is not called damaged after a power cut that follows a garbage collection', async () => {
    const garbage = await add(peer, 'garbage', 'replication=-1')
    await becomes(peer, garbage, 'pinned')
    await disks.flush(folder)
    await (await peer.fetch(`/pins/${garbage.cid}`, { method: 'DELETE' })).text()
    await until('the file is deleted', async () => {
      await (await peer.fetch('/ipfs/gc?local=true', { method: 'POST' })).text()
      return !stores(disks.outside(folder), garbage)
    })
    // This sync also makes the new sizes of the packs durable.
    writeFileSync(disks.outside(join(folder, 'other')), 'text', { flush: true })
    await Promise.all([peer.kill(), disks.shutDown(folder)])
    await disks.unmount(folder)
    await disks.mount(folder)
    const { length } = peer.log
    await peer.start()
    await until('the node works', async () => stores(disks.outside(folder), await add(peer, 'after the cut')))
    expect(peer.log.slice(length)).not.toContain('check the disk')
  })
})
