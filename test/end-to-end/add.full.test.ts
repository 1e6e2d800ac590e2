/** `pinset add` with real peers: what is on their disks when it ends, and what comes back. */
import { execFileSync, spawnSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { cpSync, existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'

import { packedBlocks, rot } from '../support/pack-files.ts'
import { ipfsNodeOf, SpawnedCluster, type SpawnedPeer } from '../support/processes/spawned-cluster.ts'

const ZONEINFO = '/usr/share/zoneinfo'

const cluster = await SpawnedCluster.of(3)
afterAll(() => cluster[Symbol.asyncDispose]())
const [first, second, third] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)]

/** A file of one chunk. */
function write(name: string): { readonly path: string; readonly bytes: Buffer } {
  const file = { path: join(cluster.directory, name), bytes: randomBytes(200_000) }
  writeFileSync(file.path, file.bytes)
  return file
}

function blocksWith({ directory }: SpawnedPeer, content: Buffer): ReturnType<typeof packedBlocks> {
  return packedBlocks(join(directory, 'ipfs')).filter(({ bytes }) => Buffer.from(bytes).includes(content))
}

async function expectEqualCopy(path: string): Promise<void> {
  const cid = (await first.must('add', '--quieter', path)).trim()
  const copy = join(cluster.directory, cid)
  await third.must('get', cid, '--output', copy)
  expect(spawnSync('diff', ['-r', '--no-dereference', path, copy], { encoding: 'utf8' })).toMatchObject({
    status: 0,
    stdout: '',
  })
}

describe('real folders come back equal', () => {
  it.skipIf(!existsSync(ZONEINFO))('the time zones', () => expectEqualCopy(ZONEINFO))

  it('a git checkout', async () => {
    const path = join(cluster.directory, 'checkout')
    cpSync(join(import.meta.dirname, '..', '..', 'docs'), path, { recursive: true })
    const user = ['-c', 'user.name=a', '-c', 'user.email=a@example.org', '-c', 'commit.gpgsign=false']
    for (const command of [['init'], ['add', '.'], ['commit', '--message', 'first']]) {
      execFileSync('git', ['-C', path, '-c', 'maintenance.auto=false', ...user, ...command], { stdio: 'ignore' })
    }
    await expectEqualCopy(path)
  })

  it('a virtual environment of Python', async ({ skip }) => {
    const path = join(cluster.directory, 'venv')
    skip(spawnSync('python3', ['-m', 'venv', '--without-pip', path]).status !== 0, 'needs Python')
    await expectEqualCopy(path)
  })
})

describe('pinset add', () => {
  it('ends when two disks have the content, and does not wait for a third peer that hangs', async () => {
    const { path, bytes } = write('two copies')
    const leader = await cluster.leader()
    const [hanging, other] = [first, second, third].filter((peer) => peer !== leader) as [SpawnedPeer, SpawnedPeer]
    using stack = new DisposableStack()
    process.kill(hanging.runFile.pid, 'SIGSTOP')
    stack.defer(() => process.kill(hanging.runFile.pid, 'SIGCONT'))
    await leader.must('add', '--wait-timeout', '4s', path) // less than the usual time limit for a peer

    expect([leader, other, hanging].map((peer) => blocksWith(peer, bytes).length)).toEqual([1, 1, 0])
  })

  it('repairs a pin whose copies are all known to be damaged', async () => {
    const { path, bytes } = write('rotten')
    const cid = (await first.must('add', '--quieter', '--wait', path)).trim()
    for (const peer of cluster.peers) {
      for (const block of blocksWith(peer, bytes)) rot(block)
    }
    expect((await first.cli('verify', '--content', cid)).code).not.toBe(0)
    await first.must('add', '--wait', '--wait-timeout', '30s', path)

    expect(cluster.peers.map((peer) => blocksWith(peer, bytes).length)).toEqual([1, 1, 1])
  })

  it('says why there is no second copy, and keeps the pin', async () => {
    const { path } = write('alone')
    const nodes = [second, third].map(ipfsNodeOf)
    using stack = new DisposableStack()
    for (const pid of nodes) {
      process.kill(pid, 'SIGSTOP')
      stack.defer(() => process.kill(pid, 'SIGCONT'))
    }
    const { code, stdout, stderr } = await first.cli('add', '--quieter', path)

    expect(code).toBe(62)
    expect(stderr).toMatch(/alone was added, but only 1 peer has it.*\n +peer-\d: .+\n +peer-\d: .+\n$/u)
    expect(await first.pins()).toContain(stdout.trim())
  })
})
