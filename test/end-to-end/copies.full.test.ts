/** Faults of the disks under the content. The files on the disks are the oracle, not the peers. */
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../support/kubo/test-kubo.ts'
import { packedBlocks, packFiles, rot } from '../support/pack-files.ts'
import { bytesOf, cidOf, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

const LEAF_BYTES = 1024
const LEAVES = 3

interface File {
  readonly cid: string
  readonly path: string
  readonly leaves: readonly Buffer[]
}

interface Status {
  readonly peername: string
  readonly status: string
  readonly copy?: { readonly state: string; readonly size?: number; readonly checked?: string }
}

describe.skipIf(!hasKubo)('copies on two built-in nodes and a Kubo (N=3)', () => {
  const stack = new AsyncDisposableStack()
  let cluster: SpawnedCluster
  let kubo: TestKubo
  beforeAll(async () => {
    kubo = stack.use(await TestKubo.start())
    cluster = stack.use(new SpawnedCluster())
    const invitation = ['--join', (await (await cluster.add()).must('invite')).trim()]
    await Promise.all([cluster.add(invitation), cluster.add([...invitation, '--ipfs', kubo.socket])])
    await cluster.allVoters(3)
  })
  afterAll(() => stack.disposeAsync())

  const isKubo = (peer: SpawnedPeer): boolean => peer === cluster.peer(3)
  const nodeOf = (peer: SpawnedPeer): string => (isKubo(peer) ? dirname(kubo.socket) : join(peer.directory, 'ipfs'))
  const kuboFiles = (): string[] =>
    readdirSync(join(dirname(kubo.socket), 'blocks'), { recursive: true, withFileTypes: true })
      .filter(({ name }) => name.endsWith('.data'))
      .map(({ parentPath, name }) => join(parentPath, name))

  /** Whether the disk of the peer has all leaves of the file. */
  function stores(peer: SpawnedPeer, { leaves }: File): boolean {
    const blocks = isKubo(peer)
      ? kuboFiles().map((file) => readFileSync(file))
      : packedBlocks(nodeOf(peer)).map(({ bytes }) => bytes)
    return leaves.every((leaf) => blocks.some((block) => block.equals(leaf)))
  }

  function flipBit(peer: SpawnedPeer, file: File, number = 1): void {
    const leaf = file.leaves[number] ?? Buffer.of()
    if (isKubo(peer)) {
      for (const path of kuboFiles()) {
        if (readFileSync(path).equals(leaf)) writeFileSync(path, leaf.with(0, leaf.readUint8(0) ^ 1))
      }
    } else {
      for (const block of packedBlocks(nodeOf(peer))) {
        if (block.bytes.equals(leaf)) rot(block)
      }
    }
    expect(stores(peer, file)).toBe(false)
  }

  async function add(name: string, only?: SpawnedPeer): Promise<File> {
    const path = join(cluster.directory, name)
    const bytes = Buffer.from(bytesOf(name, LEAVES * LEAF_BYTES))
    writeFileSync(path, bytes)
    const placement = only === undefined ? [] : ['--replication', '1', '--allocations', only.runFile.peerId]
    const options = ['--raw-leaves', '--chunker', `size-${LEAF_BYTES}`, '--quieter', ...placement]
    const cid = (await (only ?? cluster.peer(1)).must('add', path, ...options)).trim()
    const leaves = Array.from({ length: LEAVES }, (_, at) => bytes.subarray(at * LEAF_BYTES, (at + 1) * LEAF_BYTES))
    const file = { cid, path, leaves }
    for (const peer of only === undefined ? cluster.peers : [only]) await becomes(peer, file, 'complete')
    return file
  }

  async function statusOn(peer: SpawnedPeer, { cid }: File): Promise<Status | undefined> {
    const info = (await (await cluster.peer(1).fetch(`/pins/${cid}`)).json()) as { peer_map: Record<string, Status> }
    return Object.values(info.peer_map).find(({ peername }) => peername === peer.name)
  }

  async function becomes(peer: SpawnedPeer, file: File, state: string): Promise<void> {
    await until(`the copy on ${peer.name} is ${state}`, async () => (await statusOn(peer, file))?.copy?.state === state)
  }

  async function expectHealed(peer: SpawnedPeer, file: File): Promise<void> {
    await until(`${peer.name} stores the file`, async () => stores(peer, file))
    await becomes(peer, file, 'complete')
  }

  async function metric(peer: SpawnedPeer, name: string): Promise<number> {
    const lines = (await (await peer.fetch('/metrics')).text()).split('\n')
    return Number(lines.find((line) => line.startsWith(`${name} `))?.slice(name.length))
  }

  /** Changes the files of the node while it is stopped. Only a built-in node stops with its peer. */
  async function whileStopped(peer: SpawnedPeer, change: () => void): Promise<void> {
    await (isKubo(peer) ? kubo : peer).stop()
    change()
    await (isKubo(peer) ? kubo.resume() : peer.start())
  }

  describe.each([
    ['the built-in node', 2],
    ['Kubo', 3],
  ])('%s', (kind, number) => {
    const nameOf = (what: string): string => `${what} ${kind}`

    it('verify --content repairs a block, and the status, a metric and the log keep the result', async () => {
      const peer = cluster.peer(number)
      const file = await add(nameOf('verify'))
      const before = await statusOn(peer, file)
      expect(before?.copy?.size).toBeGreaterThan(LEAVES * LEAF_BYTES)
      const damaged = await metric(peer, 'pinset_damaged_blocks_total')
      flipBit(peer, file)
      expect(await peer.must('verify', file.cid)).toContain(
        `${peer.name}: checked 4 blocks, 1 damaged or lost block came again`,
      )
      expect(stores(peer, file)).toBe(true)
      await becomes(peer, file, 'complete')
      expect((await statusOn(peer, file))?.copy?.checked).not.toBe(before?.copy?.checked)
      await until(
        'the metric counts the block',
        async () => (await metric(peer, 'pinset_damaged_blocks_total')) > damaged,
      )
      expect(peer.log).toContain('Damaged or lost blocks were repaired; check the disk')
    })

    it('recover reads a copy that seems complete', async () => {
      const peer = cluster.peer(number)
      const file = await add(nameOf('retry'))
      flipBit(peer, file)
      await peer.must('recover', file.cid)
      await expectHealed(peer, file)
    })

    it('a read of a damaged copy gives no wrong bytes, and starts its repair', async () => {
      const peer = cluster.peer(number)
      const file = await add(nameOf('read'))
      flipBit(peer, file)
      const { code } = await peer.cli('get', file.cid, '-o', `${file.path} copy`)
      expect(code !== 0 || readFileSync(`${file.path} copy`).equals(readFileSync(file.path))).toBe(true)
      await expectHealed(peer, file)
    })

    it('a move to a rotten copy repairs it before the good copies go', async () => {
      const peer = cluster.peer(number)
      const file = await add(nameOf('move'))
      flipBit(peer, file)
      await peer.must('pin', 'set', file.cid, '--replication', '1', '--allocations', peer.runFile.peerId)
      for (const other of cluster.peers.filter((each) => each !== peer)) {
        await until(
          `${other.name} has released its copy`,
          async () => (await statusOn(other, file))?.status === 'remote',
        )
      }
      await peer.must('ipfs', 'gc')
      expect(stores(peer, file)).toBe(true)
      await peer.must('pin', 'rm', file.cid)
    })

    it('the scrub finds and repairs a block by itself', async () => {
      const peer = cluster.peer(number)
      const file = await add(nameOf('scrub'))
      await peer.stop()
      flipBit(peer, file)
      await peer.start({ PINSET_SCRUB_EVERY: '2s' })
      await expectHealed(peer, file)
      await peer.stop()
      await peer.start()
    })

    it('an emptied folder of blocks is filled again, and no status says pinned before', async () => {
      const peer = cluster.peer(number)
      const file = await add(nameOf('emptied'))
      await whileStopped(peer, () => {
        for (const path of isKubo(peer) ? kuboFiles() : [join(nodeOf(peer), 'blocks')]) {
          rmSync(path, { recursive: true })
        }
      })
      if (!isKubo(peer)) await until('pinned', async () => (await statusOn(peer, file))?.status === 'pinned')
      expect(isKubo(peer) || stores(peer, file), 'only the next health check notices a restart of Kubo').toBe(true)
      await expectHealed(peer, file)
    })

    it('gc keeps the only copy after the node has lost its pins, and does not wait for unreachable content', async () => {
      const peer = cluster.peer(number)
      const file = await add(nameOf('only copy'), peer)
      const nowhere = cidOf(nameOf('nowhere'))
      await peer.must('pin', 'add', nowhere, '--no-status')
      await whileStopped(peer, () => {
        const lost = isKubo(peer) ? ['datastore'] : ['blocks/index.sqlite', 'blocks/index.sqlite-wal']
        for (const path of lost) rmSync(join(nodeOf(peer), path), { recursive: true, force: true })
      })
      await peer.must('ipfs', 'gc', '--local')
      expect(stores(peer, file)).toBe(true)
      await peer.must('verify', file.cid)
      await peer.must('pin', 'rm', nowhere, file.cid)
    })
  })

  it('three copies with different damage repair each other', async () => {
    const file = await add('different')
    for (const [at, peer] of cluster.peers.entries()) flipBit(peer, file, at)
    await cluster.peer(1).must('recover', file.cid)
    for (const peer of cluster.peers) await expectHealed(peer, file)
  })

  it('damage on all peers stays visible over restarts, does not stop gc, and ends when the file is added again', async () => {
    const file = await add('everywhere')
    for (const peer of cluster.peers) flipBit(peer, file)
    const first = cluster.peer(1)
    expect(await first.cli('verify', file.cid)).toMatchObject({ code: 2 })
    for (const peer of [cluster.peer(2), cluster.peer(3)]) await peer.stop().then(() => peer.start())
    for (const peer of cluster.peers) {
      await until('the peer responds', async () => (await statusOn(peer, file))?.status !== 'cluster_error')
      expect(await statusOn(peer, file)).toMatchObject({ status: 'pin_error', copy: { state: 'damaged' } })
      expect(await metric(peer, 'pinset_copies{state="damaged"}')).toBe(1)
    }
    expect(await first.must('status')).toMatch(/everywhere.*0 of 3.*damaged/u)
    await until('cluster status names the damage', async () =>
      /peer-3 has 1 copy to repair/u.test(await first.must('cluster', 'status')),
    )
    expect(await (await first.fetch('/health/alerts')).text()).toContain('copy to repair')
    await first.must('ipfs', 'gc')

    await first.cli('add', file.path, '--raw-leaves', '--chunker', `size-${LEAF_BYTES}`, '--no-wait')
    await first.must('recover', file.cid)
    for (const peer of cluster.peers) await expectHealed(peer, file)
  })

  it('a file of blocks that cannot be read is replaced from other peers', async () => {
    const peer = cluster.peer(2)
    const file = await add('unreadable')
    const packs = packFiles(nodeOf(peer))
    // Reading a directory fails, as reading a bad sector does.
    await whileStopped(peer, () => {
      for (const path of packs) rmSync(path)
      for (const path of packs) mkdirSync(path)
    })
    await peer.cli('verify', file.cid)
    await becomes(peer, file, 'complete')
    for (const path of packs) rmSync(path, { recursive: true, force: true })
    await expectHealed(peer, file)
  })

  it('a pack that is deleted under a running node comes back', async () => {
    const peer = cluster.peer(2)
    const file = await add('deleted')
    for (const path of packFiles(nodeOf(peer))) rmSync(path)
    await expectHealed(peer, file)
  })

  it('verify --content finds a deleted leaf in Kubo', async () => {
    const file = await add('deleted leaf')
    for (const path of kuboFiles()) {
      if (file.leaves[2]?.equals(readFileSync(path))) rmSync(path)
    }
    expect(await cluster.peer(1).must('verify', file.cid)).toContain(
      'peer-3: checked 4 blocks, 1 damaged or lost block came again',
    )
    expect(stores(cluster.peer(3), file)).toBe(true)
  })

  it('a new repository of Kubo is filled at once', async () => {
    const file = await add('new repository')
    await kubo.replaceRepository()
    await expectHealed(cluster.peer(3), file)
  })

  it('cluster status names an IPFS node that cannot start', async () => {
    const peer = cluster.peer(2)
    const blocks = join(nodeOf(peer), 'blocks')
    await whileStopped(peer, () => {
      renameSync(blocks, `${blocks}.away`)
      writeFileSync(blocks, '')
    })
    for (const asked of [cluster.peer(1), peer]) {
      await until('the status names the node', async () =>
        /IPFS node of peer-2 does not work/u.test(await asked.must('cluster', 'status')),
      )
    }
    expect(await metric(peer, 'pinset_ipfs_up')).toBe(0)
    await whileStopped(peer, () => {
      rmSync(blocks)
      renameSync(`${blocks}.away`, blocks)
    })
  })
})
