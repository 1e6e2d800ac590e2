import { unpinAll } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { type ChildProcess, spawn, type SpawnOptions, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { appendFileSync, readFileSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import {
  connectIpfsNode,
  type Host,
  inlineCidOf,
  ipfsNodeOf,
  pinset,
  SpawnedCluster,
  SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'
import { checkAbility, hasTools, isRoot } from '../support/tools.ts'

const MEGABYTE = 1 << 20
/** The IPFS node always leaves 64 MiB free. Three files fit, with the index and the ballast. */
const DISK_MEGABYTES = 64 + 58
const FILE_BYTES = 15 * MEGABYTE

/** With this, only the command and its children see the mount. */
const UNSHARE = ['--mount', ...(isRoot ? [] : ['--map-root-user'])]

const { status, stderr } = spawnSync('unshare', [...UNSHARE, 'mount', '-t', 'tmpfs', 'tmpfs', '/mnt'], {
  encoding: 'utf8',
})
const canMount =
  hasTools('unshare', 'mount') &&
  checkAbility('full disk', status === 0, `this computer cannot mount a small file system: ${stderr.trim()}`)

/** Runs a command that sees a new small disk at this path. */
function spawnOnDisk(
  disk: string,
  size: string,
  [command, args, options]: readonly [string, readonly string[], SpawnOptions],
): ChildProcess {
  const mount = `mount -t tmpfs -o size=${size} tmpfs "$0" && exec "$@"`
  return spawn('unshare', [...UNSHARE, 'sh', '-c', mount, disk, command, ...args], options)
}

/** Mounts the small disk with the databases of the peer in `$0`, then runs a command. */
const MOVE_TO_SMALL_DISK = `
  mount -t tmpfs -o size=${DISK_MEGABYTES}m tmpfs /mnt
  cp -a "$0/consensus" /mnt
  mkdir -p /mnt/ipfs "$0/ipfs"
  for name in consensus ipfs; do mount --bind "/mnt/$name" "$0/$name"; done
  exec "$@"`

/** A peer whose databases and IPFS node are on a small disk. */
class SmallDiskPeer extends SpawnedPeer {
  constructor(name: string, directory: string) {
    const host: Host = {
      initArguments: ['--listen', '/ip4/127.0.0.1/tcp/0', '--api', '127.0.0.1:0'],
      spawn(command: string, args: readonly string[], options: SpawnOptions): ChildProcess {
        if (!args.includes('start')) return spawn(command, args, options)
        return spawn('unshare', [...UNSHARE, 'sh', '-ec', MOVE_TO_SMALL_DISK, directory, command, ...args], options)
      },
      fetch,
    }
    super(name, directory, host)
  }
}

class SmallDiskCluster extends SpawnedCluster {
  protected override createPeer(name: string): SpawnedPeer {
    return new SmallDiskPeer(name, this.directoryOf(name))
  }
}

it.skipIf(!canMount)('content leaves room for a second state', async () => {
  await using cluster = new SmallDiskCluster()
  const peer = await cluster.add(undefined, ({ directory }) => {
    // This file stands for the tables of many pins.
    writeFileSync(join(directory, 'consensus', 'state-1', 'large'), randomBytes(FILE_BYTES))
  })
  const [first, second] = [cluster.directoryOf('first'), cluster.directoryOf('second')]
  for (const path of [first, second]) writeFileSync(path, randomBytes(FILE_BYTES))

  await peer.must('add', first)
  expect((await peer.cli('add', second)).stderr).toContain('full')
})

it.skipIf(!canMount)('`pinset init` on a full disk says what to do', async () => {
  await using cluster = new SpawnedCluster()
  const host: Host = {
    initArguments: [],
    spawn: (...call) => spawnOnDisk(cluster.directory, '4k', call),
    fetch,
  }
  const { stderr } = await pinset(['init', '--data', join(cluster.directory, 'peer')], { host })
  expect(stderr).toMatch(/^pinset: cannot write to .*: the disk is full; free some disk space, then run the command/)
})

describe.skipIf(!canMount)('a peer whose disk is full', () => {
  it('reports this, accepts new files as soon as pins are removed, and loses no accepted file', async () => {
    await using cluster = await SmallDiskCluster.of(1)
    const peer = cluster.peer(1)
    const paths = ['one', 'two', 'three', 'four'].map((name) => join(cluster.directory, name))
    for (const path of paths) writeFileSync(path, randomBytes(FILE_BYTES))
    await peer.must('add', ...paths.slice(0, 3))
    const refused = await peer.cli('add', join(cluster.directory, 'four'))
    expect(refused.code).toBe(2)
    expect(refused.stderr).toMatch(/disk of the IPFS node (is|would be) full. Remove pins/)

    await peer.must('pin', 'rm', 'one', '--wait')
    const added = await peer.must('add', ...paths.slice(1))
    for (const [, cid = '', name = ''] of added.matchAll(/^added (\S+) (\S+)$/gm)) {
      const back = new Uint8Array(await (await peer.fetch(`/ipfs/${cid}`)).arrayBuffer())
      expect(Buffer.compare(back, readFileSync(join(cluster.directory, name))), name).toBe(0)
    }

    // Another program fills the whole disk, and later frees it again.
    fill(peer)
    const note = join(cluster.directory, 'note')
    const addNote = async (): Promise<string | undefined> => {
      writeFileSync(note, randomBytes(5000))
      const { code, stdout } = await peer.cli('add', note, '--quieter')
      return code === 0 ? stdout.trim() : undefined
    }
    await until('the disk is full', async () => (await addNote()) === undefined)
    await until('the peer has halted', async () => {
      // The IPFS node gives up its ballast. The peer refuses new pins, but still tries to record removals.
      fill(peer)
      await (await peer.fetch(`/pins/${inlineCidOf('nothing')}`, { method: 'DELETE' })).text()
      return (await peer.cluster()).role === 'halted'
    })
    expect((await peer.cli('pin', 'rm', 'two')).stderr).toMatch(/No space left on device.*Free some disk space/u)
    rmSync(onDisk(peer, 'filler'))
    const cid = await until('the peer takes part again, without a restart by hand', addNote)
    process.kill(ipfsNodeOf(peer), 'SIGKILL')
    const back = await until('the IPFS node is back', async () => {
      const response = await peer.fetch(`/ipfs/${cid}`)
      return response.ok && new Uint8Array(await response.arrayBuffer())
    })
    expect(Buffer.compare(back, readFileSync(note))).toBe(0)
  })
})

/** The path of a file on the small disk, from outside. */
function onDisk(peer: SpawnedPeer, ...names: string[]): string {
  return `/proc/${peer.pid}/root${join(peer.directory, 'ipfs', ...names)}`
}

function freeBytes(peer: SpawnedPeer): number {
  const { bavail, bsize } = statfsSync(onDisk(peer))
  return bavail * bsize
}

/** Uses the last byte of the disk, as another program may. */
function fill(peer: SpawnedPeer): void {
  const filler = onDisk(peer, 'filler')
  expect(() => {
    while (freeBytes(peer) >= MEGABYTE) appendFileSync(filler, Buffer.alloc(MEGABYTE))
    for (;;) appendFileSync(filler, Buffer.alloc(4096))
  }).toThrow(/ENOSPC/u)
}

describe.skipIf(!canMount)('full disks', () => {
  it('make peers refuse new pins before their logs stop, so pins can still be removed', async () => {
    await using cluster = await SmallDiskCluster.of(3)
    const peer = cluster.peer(1)
    // Content has used all that it may.
    for (const each of cluster.peers) {
      writeFileSync(onDisk(each, 'filler'), Buffer.alloc(freeBytes(each) - 64 * MEGABYTE))
    }
    const pin = async (n: number): Promise<Response> => {
      const metadata = Array.from({ length: 8 }, (_, key) => `meta-${key}=${randomBytes(750).toString('base64url')}`)
      return await peer.fetch(`/pins/${inlineCidOf(`pin ${n}`)}?${metadata.join('&')}`, { method: 'POST' })
    }
    let refusal: Response | undefined
    for (let n = 0; refusal === undefined; n += 16) {
      const responses = await Promise.all(Array.from({ length: 16 }, (_, at) => pin(n + at)))
      refusal = responses.find(({ ok }) => !ok)
      for (const response of responses) {
        if (response !== refusal) await response.arrayBuffer()
      }
    }
    expect(await refusal.text()).toMatch(/peer-\d.*needs the rest to record the removal of pins/u)
    expect(refusal.status).toBe(507)
    const list = await peer.fetch('/pins', { method: 'POST', body: `${inlineCidOf('listed')}\n` })
    expect(await list.text()).toContain('needs the rest')

    const cids = [...(await peer.pins())]
    for (const [at, each] of cluster.peers.entries()) await each.must('rm', cids[at] ?? '', '--no-status')
    for (let at = 3; at < cids.length; at += 16) {
      const remove = async (cid: string): Promise<string> =>
        (await peer.fetch(`/pins/${cid}`, { method: 'DELETE' })).text()
      await Promise.all(cids.slice(at, at + 16).map(remove))
    }
    await cluster.agree()
    expect((await peer.pins()).size).toBe(0)
    for (const each of cluster.peers) expect((await each.cluster()).role).not.toBe('halted')

    for (const each of cluster.peers) rmSync(onDisk(each, 'filler'))
    expect((await pin(-1)).ok).toBe(true)
  })

  it.for(['runs', 'restarts'])('get space back from an IPFS node that %s without a free byte', async (life) => {
    await using cluster = await SmallDiskCluster.of(1)
    const peer = cluster.peer(1)
    // Both files are in one pack, so the node has to move blocks.
    const [gone, kept] = [randomBytes(12 * MEGABYTE), randomBytes(12 * MEGABYTE)]
    const cids: string[] = []
    for (const content of [gone, kept]) {
      writeFileSync(join(cluster.directory, 'file'), content)
      cids.push((await peer.must('add', '--quieter', '--wait', join(cluster.directory, 'file'))).trim())
    }
    const ipfs = await connectIpfsNode(peer, onDisk(peer, 'api'))
    const retry = (what: string, call: () => Promise<unknown>): Promise<unknown> =>
      until(what, () => call().then(() => true), { timeoutMs: 20_000 })
    const node = ipfsNodeOf(peer)
    fill(peer)
    if (life === 'restarts') {
      process.kill(node, 'SIGKILL')
      await until('another process runs', async () => ipfsNodeOf(peer) > 0 && ipfsNodeOf(peer) !== node)
      await retry('the node answers', () => ipfs.id())
    }
    // The peer would pin the content again.
    process.kill(peer.pid ?? 0, 'SIGSTOP')
    try {
      await retry('reconciled', async () => ipfs.reconciled((await ipfs.state()).store.instance))
      await retry('unpinned', () => unpinAll(ipfs, [CID.parse(cids[0] ?? '')]))
      await retry('collected', () => ipfs.collectGarbage())
      expect(freeBytes(peer)).toBeGreaterThan(11 * MEGABYTE)
    } finally {
      process.kill(peer.pid ?? 0, 'SIGCONT')
    }
    process.kill(ipfsNodeOf(peer), 'SIGKILL')
    const back = await until('the IPFS node is back', async () => {
      const response = await peer.fetch(`/ipfs/${cids[1]}`)
      return response.ok && Buffer.from(await response.arrayBuffer())
    })
    expect(back.equals(kept)).toBe(true)
  })
})
