import { type ChildProcess, spawn, type SpawnOptions, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { appendFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { checkAbility, hasTools, isRoot } from '../tools.ts'
import { type Host, ipfsNodeOf, pinset, TestCluster, TestPeer, until } from './harness.ts'

const MEGABYTE = 1 << 20
/** The IPFS node always leaves 64 MiB free. */
const DISK_MEGABYTES = 64 + 50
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
class SmallDiskPeer extends TestPeer {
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

class SmallDiskCluster extends TestCluster {
  protected override createPeer(name: string): TestPeer {
    return new SmallDiskPeer(name, this.directoryOf(name))
  }
}

it.skipIf(!canMount)('`pinset init` on a full disk says what to do', async () => {
  await using cluster = new TestCluster()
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
    expect(refused.stderr).toMatch(/disk of the IPFS node is full. Remove pins/)

    await peer.must('pin', 'rm', 'one', '--wait')
    const added = await peer.must('add', ...paths.slice(1))
    for (const [, cid = '', name = ''] of added.matchAll(/^added (\S+) (\S+)$/gm)) {
      const back = new Uint8Array(await (await peer.fetch(`/ipfs/${cid}`)).arrayBuffer())
      expect(Buffer.compare(back, readFileSync(join(cluster.directory, name))), name).toBe(0)
    }

    // Another program fills the whole disk, and later frees it again.
    const filler = `/proc/${peer.pid}/root${join(peer.directory, 'ipfs', 'filler')}`
    expect(() => {
      for (;;) appendFileSync(filler, Buffer.alloc(4096))
    }).toThrow(/ENOSPC/)
    const note = join(cluster.directory, 'note')
    const addNote = async (): Promise<string | undefined> => {
      writeFileSync(note, randomBytes(5000))
      const { code, stdout } = await peer.cli('add', note, '--quieter')
      return code === 0 ? stdout.trim() : undefined
    }
    await until('the disk is full', async () => (await addNote()) === undefined)
    await until('the peer has halted', async () => (await peer.cluster()).role === 'halted')
    expect((await peer.cli('pin', 'rm', 'two')).stderr).toMatch(/No space left on device.*Free some disk space/u)
    rmSync(filler)
    const cid = await until('the peer takes part again, without a restart by hand', addNote)
    process.kill(ipfsNodeOf(peer), 'SIGKILL')
    const back = await until('the IPFS node is back', async () => {
      const response = await peer.fetch(`/ipfs/${cid}`)
      return response.ok && new Uint8Array(await response.arrayBuffer())
    })
    expect(Buffer.compare(back, readFileSync(note))).toBe(0)
  })
})
