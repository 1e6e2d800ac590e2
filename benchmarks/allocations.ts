/**
 * Which peers hold the pins of a cluster, and how much moves when peers fail, come back, leave and join.
 *
 *     npm run bench -- allocations                     five peers, 10 000 files of 1 KiB, some minutes
 *     npm run bench -- allocations --files 1000
 *
 * After each step, it reads the blocks on every IPFS node: no pin may have fewer copies than its minimum.
 */
import { randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { callProxy, TestCluster, type TestPeer } from '../test/end-to-end/harness.ts'

const PEERS = 5
const FILE_BYTES = 1024
const MIN_COPIES = 2
/** A dead peer loses its pins after this time. */
const REPIN_AFTER_MS = 20_000
const MAX_MINUTES = 20

const { values } = parseArgs({ options: { files: { type: 'string', default: '10000' } } })
const files = Number(values.files)
const signal = AbortSignal.timeout(MAX_MINUTES * 60_000)

interface PinJson {
  readonly cid: string
  readonly allocations: readonly string[]
}

const directory = mkdtempSync(join(tmpdir(), 'pinset-bench-'))
await using cluster = new TestCluster()
/** The peers that run and belong to the cluster. */
const peers: TestPeer[] = []
try {
  for (let n = 0; n < PEERS; n += 1) await addPeer()
  await cluster.allVoters(PEERS)
  const first = cluster.peer(1)
  await first.must('cluster', 'set', 'replication', '2..3')
  mkdirSync(join(directory, 'files'))
  for (let n = 0; n < files; n += 1) writeFileSync(join(directory, 'files', `${n}`), randomBytes(FILE_BYTES))
  await step('pinned', async () => {
    const names = Array.from({ length: files }, (_, n) => join(directory, 'files', `${n}`))
    for (let at = 0; at < files; at += 1000)
      await first.must('add', '--quiet', '--no-wait', ...names.slice(at, at + 1000))
  })
  const dead = cluster.peer(5)
  await step(`${dead.name} killed, and back before ${REPIN_AFTER_MS / 1000} s`, async () => {
    await dead.kill()
    await delay(REPIN_AFTER_MS / 4, undefined, { signal })
    await dead.start()
  })
  await step(`${dead.name} killed for good`, async () => {
    await dead.kill()
    peers.splice(peers.indexOf(dead), 1)
    await delay(REPIN_AFTER_MS + 5_000, undefined, { signal })
  })
  await step(`${dead.name} removed`, () => first.must('peers', 'rm', dead.name))
  const leaving = cluster.peer(4)
  await step(`${leaving.name} removed while it runs`, async () => {
    await first.must('peers', 'rm', leaving.name)
    peers.splice(peers.indexOf(leaving), 1)
    await leaving.stop()
  })
  await step('another peer joins', async () => {
    await addPeer()
    await cluster.allVoters(peers.length, peers)
  })
  await step('rebalanced', async () => say(`  ${(await first.must('rebalance')).trim().replaceAll('\n', '\n  ')}\n`))
} finally {
  rmSync(directory, { recursive: true, force: true })
}

async function addPeer(): Promise<void> {
  const added = await cluster.add(undefined, (peer) => {
    const path = join(peer.directory, 'config.json')
    const config = JSON.parse(readFileSync(path, 'utf8')) as { readonly cluster: object }
    const settings = { ...config, cluster: { ...config.cluster, repinAfter: `${REPIN_AFTER_MS}ms` } }
    writeFileSync(path, JSON.stringify(settings))
  })
  peers.push(added)
}

/** Does something, waits until all peers have their pins, and shows what has moved. */
async function step(what: string, action: () => Promise<unknown>): Promise<void> {
  const before = await allocations().catch(() => new Map<string, readonly string[]>())
  const sinceMs = performance.now()
  await action()
  await settled()
  const seconds = (performance.now() - sinceMs) / 1000
  const after = await allocations()
  let moved = 0
  let copies = 0
  for (const [cid, allocatedPeers] of after) {
    const added = allocatedPeers.filter((peer) => before.get(cid)?.includes(peer) !== true).length
    if (added > 0) moved += 1
    copies += added
  }
  say(
    `${what} (${seconds.toFixed(1)} s): ${moved} pins were reallocated, ${copies} copies, ${copies * FILE_BYTES} bytes\n`,
  )
  for (const { name, runFile } of peers) {
    const held = [...after.values()].filter((allocatedPeers) => allocatedPeers.includes(runFile.peerId)).length
    say(`  ${name} holds ${held} pins\n`)
  }
  say(`  ${await countCopies([...after.keys()])}\n`)
}

async function allocations(): Promise<Map<string, readonly string[]>> {
  const text = await (await cluster.peer(1).fetch('/allocations')).text()
  const pins = text.split('\n').flatMap((line) => (line === '' ? [] : [JSON.parse(line) as PinJson]))
  return new Map(pins.map(({ cid, allocations: allocatedPeers }) => [cid, allocatedPeers]))
}

/** Resolves when no peer has anything left to fetch or to remove. */
async function settled(): Promise<void> {
  const isSettled = async (peer: TestPeer): Promise<boolean> => {
    const { pins } = (await (await peer.fetch('/id')).json()) as { readonly pins: Readonly<Record<string, number>> }
    return Object.keys(pins).every((status) => status === 'pinned' || status === 'remote')
  }
  for (let quiet = 0; quiet < 3;) {
    await delay(500, undefined, { signal })
    const states = await Promise.all(peers.map((peer) => isSettled(peer).catch(() => false)))
    quiet = states.every(Boolean) ? quiet + 1 : 0
  }
}

/** Deletes unpinned content, and reads the block of every pin on every IPFS node. */
async function countCopies(cids: readonly string[]): Promise<string> {
  await cluster.peer(1).must('ipfs', 'gc')
  const copies = new Map(cids.map((cid) => [cid, 0]))
  for (const peer of peers) {
    for (let at = 0; at < cids.length; at += 100) {
      await Promise.all(
        cids.slice(at, at + 100).map(async (cid) => {
          if (await hasBlock(peer, cid)) copies.set(cid, (copies.get(cid) ?? 0) + 1)
        }),
      )
    }
  }
  const counts = [...Map.groupBy(copies.values(), (count) => count)].toSorted(([a], [b]) => a - b)
  const few = counts.filter(([count]) => count < MIN_COPIES)
  if (few.length > 0) process.exitCode = 1
  return `blocks on disk: ${counts.map(([count, pins]) => `${pins.length} pins with ${count} copies`).join(', ')}`
}

function hasBlock(peer: TestPeer, cid: string): Promise<boolean> {
  return callProxy(peer, `block/stat?arg=${cid}&offline=true`).then(
    () => true,
    () => false,
  )
}

function say(text: string): void {
  process.stdout.write(text)
}
