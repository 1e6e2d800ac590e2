/**
 * What three peers read before they give something up. Needs Linux.
 *
 * ```
 * npm run bench -- release change                    one changed line in a folder of 1,000 MB, with `--keep 1`
 * npm run bench -- release peer --minutes 60         `peers rm`, on disks that need an hour for one pass
 * npm run bench -- release shards --minutes 60       the same for an old version whose successor has 40 shards
 * npm run bench -- release change --baseline main    runs another commit
 * ```
 */
import { randomBytes } from 'node:crypto'
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

import {
  ipfsNodeOf,
  login,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../test/support/processes/spawned-cluster.ts'
import { findBaseline } from './support/baseline.ts'
import { count } from './support/comparison.ts'
import { say, withCleanUp } from './support/script.ts'
import { untilQuiet } from './support/usage.ts'

const FILES = 40
const FILE_BYTES = 1e6
const MAX_PASSES = 2

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    megabytes: { type: 'string', default: '1000' },
    minutes: { type: 'string', default: '15' },
    baseline: { type: 'string' },
  },
})
const passMs = count('--minutes', values.minutes, 1000) * 60_000
/** A longer pass gets larger files, because a read that takes a minute counts as a broken disk. */
const slowFileBytes = (passMs / 60_000) * 400_000
const measure = { change: changeLine, peer: removePeer, shards: removeVersion }[positionals[0] ?? 'change']
if (measure === undefined) throw new Error('name one of: change, peer, shards')

await withCleanUp(async (stack) => {
  const cluster = stack.use(new SpawnedCluster())
  if (values.baseline !== undefined) cluster.program = findBaseline(values.baseline)
  for (let n = 0; n < 3; n += 1) await cluster.add()
  await cluster.allVoters(3)
  await measure(cluster)
})

async function changeLine(cluster: SpawnedCluster): Promise<void> {
  const peer = cluster.peer(1)
  const folder = cluster.directoryOf('data')
  mkdirSync(folder)
  for (let n = 0; n < count('--megabytes', values.megabytes, 100_000); n += 1) {
    writeFileSync(join(folder, `file-${n}`), randomBytes(FILE_BYTES))
  }

  const pids = cluster.peers.flatMap((each) => [each.runFile.pid, ipfsNodeOf(each)])
  // The second upload reads the files again that were too new for the cache of the first.
  for (const version of [1, 2, 3]) {
    appendFileSync(join(folder, 'README'), `line ${version}\n`)
    const before = readBytesOf(pids)
    await peer.must('add', '--quieter', '--wait', '--keep', '1', folder)
    await untilOneVersion(peer)
    await untilQuiet(pids, 5)
    say(`version ${version}: all peers have read ${((readBytesOf(pids) - before) / 1e6).toFixed(1)} MB`)
  }
}

async function removePeer(cluster: SpawnedCluster): Promise<void> {
  for (let n = 0; n < FILES; n += 1) await upload(cluster.peer(1), '', 1)

  await measureSlowly(cluster, async (peer) => {
    const signal = AbortSignal.timeout(MAX_PASSES * passMs)
    const steps = await Array.fromAsync(peer.client.rmPeer(cluster.peer(3).runFile.peerId as never, { signal }))
    say(`the last progress: ${JSON.stringify(steps.at(-1))}`)
  })
}

async function removeVersion(cluster: SpawnedCluster): Promise<void> {
  const query = `name=data&replication=3&shard=true&shard-size=${1.5 * slowFileBytes}`
  for (const files of [2, FILES]) await upload(cluster.peer(1), query, files)

  await measureSlowly(cluster, async (peer) => {
    await peer.must('rm', 'data', '--keep', '1')
    await untilOneVersion(peer)
  })
}

/** Restarts the peers with slow disks, and then runs the release. */
async function measureSlowly(cluster: SpawnedCluster, release: (peer: SpawnedPeer) => Promise<void>): Promise<void> {
  const passBytes = FILES * slowFileBytes
  const logOf = ({ name }: SpawnedPeer): string => cluster.directoryOf(`${name}.reads`)
  for (const cid of await cluster.peer(1).pins()) {
    const statuses = async (): Promise<string[]> => Object.values(await cluster.peer(1).statuses(cid))
    await until('all copies are there', async () => (await statuses()).every((status) => status === 'pinned'))
  }
  for (const peer of cluster.peers) {
    await peer.stop()
    await peer.start({ NODE_OPTIONS: slowDiskOption(passMs / passBytes, logOf(peer)) })
  }
  await cluster.allVoters(3)

  const startMs = performance.now()
  for (const peer of cluster.peers) writeFileSync(logOf(peer), '')
  try {
    await release(cluster.peer(1))
  } finally {
    const passes = cluster.peers.map((peer) => {
      const reads = readFileSync(logOf(peer), 'utf8').split('\n')
      return (reads.reduce((sum, bytes) => sum + Number(bytes), 0) / passBytes).toFixed(2)
    })
    say(`after the time of ${((performance.now() - startMs) / passMs).toFixed(2)} passes; read: ${passes.join(', ')}`)
  }
}

/** An option for Node.js that delays each `readv`, and logs its size. Only packs are read in this way. */
function slowDiskOption(msPerByte: number, log: string): string {
  const code = `
    import { appendFileSync } from 'node:fs'
    import { open } from 'node:fs/promises'
    import { setTimeout } from 'node:timers/promises'
    const file = await open(process.execPath)
    const prototype = Object.getPrototypeOf(file)
    await file.close()
    const { readv } = prototype
    let disk = Promise.resolve()
    prototype.readv = async function (...args) {
      const result = await readv.apply(this, args)
      disk = disk.then(() => setTimeout(result.bytesRead * ${msPerByte}))
      await disk
      appendFileSync(${JSON.stringify(log)}, result.bytesRead + '\\n')
      return result
    }`
  return `--import=data:text/javascript,${encodeURIComponent(code)}`
}

async function upload(peer: SpawnedPeer, query: string, files: number): Promise<void> {
  const body = new FormData()
  for (let n = 0; n < files; n += 1) body.append('file', new Blob([randomBytes(slowFileBytes)]), `file-${n}`)

  const url = `${peer.runFile.api}/add?wrap-with-directory=true&${query}`
  const response = await fetch(url, { method: 'POST', body, headers: login(peer) })
  const text = await response.text()
  if (!response.ok) throw new Error(text)
}

async function untilOneVersion(peer: SpawnedPeer): Promise<void> {
  const limits = { timeoutMs: MAX_PASSES * passMs, pauseMs: 1000 }
  await until('the old version is gone', async () => (await peer.pins()).size === 1, limits)
}

/** From files and from sockets. See proc_pid_io(5). */
function readBytesOf(pids: readonly number[]): number {
  const read = (pid: number): number => Number(/^rchar: (\d+)/mu.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1])
  return pids.reduce((sum, pid) => sum + read(pid), 0)
}
