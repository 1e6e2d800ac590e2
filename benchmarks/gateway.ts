/**
 * The gateway of one peer beside that of Kubo, its CPU time for each hash function, and the memory of the peer during a
 * large download to a slow reader.
 *
 * ```
 * npm run bench -- gateway
 * npm run bench -- gateway --only small --seconds 10     parts: small, large, hashes, memory
 * npm run bench -- gateway --quick                       tiny sizes, to try it
 * ```
 *
 * Both serve the same tree with their default settings, and have served each file before. The client checks every body.
 * Pinset checks the hash of each block that it reads from its node; Kubo does not. Needs Linux, Kubo, and 5 GiB in the
 * temporary directory.
 */
import assert from 'node:assert'
import { createHash, randomBytes } from 'node:crypto'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { TestKubo } from '../test/support/kubo/test-kubo.ts'
import { ipfsNodeOf, SpawnedCluster, type SpawnedPeer, until } from '../test/support/processes/spawned-cluster.ts'
import { alternate, figureText, median, record, type Runs } from './support/comparison.ts'
import { HttpConnection } from './support/connections.ts'
import { download } from './support/http-content.ts'
import { printTable, say } from './support/script.ts'
import { cpuSecondsOfProcess, measureCost, mebibytesOf } from './support/usage.ts'

const CONNECTIONS = 16
const FOLDERS = 12
/** The gateway has to guess the type of a file without an extension. */
const EXTENSIONS = ['.html', '.js', '.css', '.png', '.svg', '.json', '.js', '.webp', '.woff2', '']
const MIB = 2 ** 20
/**
 * The slow reader stops this often, for this long. A server without backpressure would read several hundred MiB
 * meanwhile.
 */
const PAUSES = 4
const PAUSE_MS = 1000
/** The garbage collector alone changes the memory by less than this. */
const MAX_GROWTH_MIB = 100
/** The default hash function comes first. The others are those of `pinset add` that Node.js lacks. */
const HASHES = ['sha2-256', 'blake3', 'blake2b-256']
/** The most CPU time for a download with another hash function, as a multiple of that with sha2-256. */
const MAX_HASH_RATIO = 2

const { values } = parseArgs({
  options: {
    quick: { type: 'boolean', default: false },
    seconds: { type: 'string' },
    only: { type: 'string', default: 'small,large,hashes,memory' },
  },
})
// Blocks leave the cache after 30 seconds. In a short run, reading them all again would decide the result.
const size = values.quick
  ? { runs: 1, seconds: 0.5, warmUpRequests: 1, files: 60, largeMiB: 8, slowMiB: 32 }
  : { runs: 3, seconds: 8, warmUpRequests: 20_000, files: 600, largeMiB: 256, slowMiB: 2048 }
const seconds = Number(values.seconds ?? size.seconds)

interface Server {
  readonly url: string
  readonly pids: readonly number[]
}

const interrupt = new AbortController()
for (const name of ['SIGINT', 'SIGTERM'] as const) process.once(name, () => interrupt.abort(new Error(`got ${name}`)))
const signal = AbortSignal.any([interrupt.signal, AbortSignal.timeout(20 * 60_000)])

const directory = mkdtempSync(join(tmpdir(), 'pinset-bench-'))
process.env['XDG_CACHE_HOME'] = join(directory, 'cache')
try {
  await using cluster = await SpawnedCluster.of(1)
  await using kubo = await TestKubo.start()
  const peer = cluster.peer(1)
  const pids = [peer.runFile.pid, ipfsNodeOf(peer)]
  const servers = {
    ours: { url: peer.runFile.gateway ?? '', pids },
    theirs: { url: await kubo.gateway(), pids: [kubo.pid ?? 0] },
  }
  /** @returns the path of the content at both gateways. */
  const addToBoth = async (path: string, ...flags: readonly string[]): Promise<string> => {
    const theirs = await kubo.run('add', '--recursive', '--quieter', ...flags, path)
    const ours = await add(peer, path, ...flags)
    if (ours !== `/ipfs/${theirs.trim()}`) throw new Error(`Pinset has made ${ours}, and Kubo ${theirs}`)
    return ours
  }
  const parts = values.only.split(',')
  if (parts.includes('small')) {
    const files = writeTree(join(directory, 'tree'))
    const root = await addToBoth(join(directory, 'tree'))
    await compareSmallFiles('Public gateway: small files', servers, root, files)
    await compareSmallFiles(
      'Private gateway: small files',
      { ...servers, ours: { url: peer.runFile.api, pids } },
      root,
      files,
    )
  }
  if (parts.includes('large')) {
    const digest = writeLargeFile(join(directory, 'large'), size.largeMiB)
    await compareLargeFile(servers, await addToBoth(join(directory, 'large')), digest)
  }
  if (parts.includes('hashes')) {
    const file = join(directory, 'hashed')
    const digest = writeLargeFile(file, size.largeMiB)
    const paths = []
    for (const hash of HASHES) paths.push(await addToBoth(file, '--cid-version=1', `--hash=${hash}`))
    await compareHashes(servers.ours, paths, digest)
  }
  if (parts.includes('memory')) {
    writeLargeFile(join(directory, 'slow'), size.slowMiB)
    const path = await add(peer, join(directory, 'slow'))
    say(`\n${size.slowMiB} MiB to a slow reader. MiB of peer + node: before, then the peak up to each of its pauses`)
    for (const format of ['', 'car', 'tar']) await measureMemory(servers.ours, path, format)
  }
} finally {
  rmSync(directory, { recursive: true, force: true })
}

async function add(peer: SpawnedPeer, path: string, ...flags: readonly string[]): Promise<string> {
  const cid = (await peer.must('add', '--quieter', '--wait', '--public', '--no-preserve', ...flags, path)).trim()
  await until('the content is public', async () => {
    return (await fetch(`${peer.runFile.gateway}/ipfs/${cid}?format=raw`, { method: 'HEAD', signal })).ok
  })
  return `/ipfs/${cid}`
}

/** Files of 0.5 to 8 KiB, by their paths. */
function writeTree(root: string): ReadonlyMap<string, Buffer> {
  const files = new Map<string, Buffer>()
  for (let n = 0; n < size.files; n += 1) {
    const path = `folder-${n % FOLDERS}/file-${n}${EXTENSIONS[n % EXTENSIONS.length]}`
    const content = Buffer.from(randomBytes(256 * (1 + (n % 16))).toString('hex'))
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), content)
    files.set(path, content)
  }
  return files
}

/** @returns the SHA-1 of the file, which is quick to compute. */
function writeLargeFile(path: string, mebibytes: number): string {
  const hash = createHash('sha1')
  for (let done = 0; done < mebibytes; done += 1) {
    const bytes = randomBytes(MIB)
    hash.update(bytes)
    writeFileSync(path, bytes, { flag: 'a' })
  }
  return hash.digest('hex')
}

async function compareSmallFiles(
  title: string,
  servers: Record<keyof Runs, Server>,
  root: string,
  files: ReadonlyMap<string, Buffer>,
): Promise<void> {
  const measure = (side: keyof Runs) => requestFiles(servers[side], root, files)
  // V8 needs this many requests to compile the code.
  for (const side of ['ours', 'theirs'] as const) {
    for (let done = 0; done < size.warmUpRequests;) done += (await measure(side)).perSecond * seconds
  }
  const runs = await alternate(size.runs, measure)
  record({
    title,
    other: 'Kubo',
    unit: 'requests/s',
    better: 'higher',
    conditions: `${files.size} files of 0.5 to 8 KiB, ${CONNECTIONS} connections, warm`,
    ours: runs.ours.map(({ perSecond }) => perSecond),
    theirs: runs.theirs.map(({ perSecond }) => perSecond),
  })
  const cpu = (side: keyof Runs, of: 'serverUs' | 'clientUs'): string =>
    figureText(median(runs[side].map((run) => run[of])))
  say(
    `  CPU µs per request: Pinset ${cpu('ours', 'serverUs')}, Kubo ${cpu('theirs', 'serverUs')}, the client ${cpu('ours', 'clientUs')}`,
  )
}

async function requestFiles(
  { url, pids }: Server,
  root: string,
  files: ReadonlyMap<string, Buffer>,
): Promise<{ readonly perSecond: number; readonly serverUs: number; readonly clientUs: number }> {
  const { host, port } = new URL(url)
  const requests = Array.from(files, ([path, content]) => ({
    bytes: Buffer.from(`GET ${root}/${path} HTTP/1.1\r\nHost: ${host}\r\n\r\n`),
    content,
  }))
  const connections = await Promise.all(Array.from({ length: CONNECTIONS }, () => HttpConnection.open(Number(port))))
  const cpuUs = (processes: readonly number[]): number =>
    processes.reduce((sum, pid) => sum + cpuSecondsOfProcess(pid) * 1e6, 0)
  const before = { ms: performance.now(), server: cpuUs(pids), client: cpuUs([process.pid]) }
  let count = 0
  const run = (connection: HttpConnection): Promise<void> =>
    new Promise((resolve, reject) => {
      const next = (): void => {
        if (signal.aborted || performance.now() - before.ms >= seconds * 1000) return resolve()
        const { bytes, content } = requests[count++ % requests.length] ?? assert.fail()
        connection.send(bytes, (error, body) => {
          if (error === null && body?.equals(content) === true) next()
          else reject(new Error(`${url} has sent a wrong response: ${error ?? 'other bytes'}`))
        })
      }
      next()
    })
  await Promise.all(connections.map(run)).finally(() => connections.forEach((connection) => connection.close()))
  signal.throwIfAborted()
  return {
    perSecond: (count * 1000) / (performance.now() - before.ms),
    serverUs: (cpuUs(pids) - before.server) / count,
    clientUs: (cpuUs([process.pid]) - before.client) / count,
  }
}

async function compareLargeFile(servers: Record<keyof Runs, Server>, path: string, digest: string): Promise<void> {
  const runs = await alternate(size.runs, async (side) => {
    const beginMs = performance.now()
    await downloadChecked(servers[side].url + path, digest)
    return (size.largeMiB * 1000) / (performance.now() - beginMs)
  })
  const conditions = `${size.largeMiB} MiB, one connection; only Pinset checks hashes`
  record({ title: 'Gateway: a large file', other: 'Kubo', unit: 'MiB/s', better: 'higher', conditions, ...runs })
}

/** @param paths - of the same file with each of `HASHES`. */
async function compareHashes({ url, pids }: Server, paths: readonly string[], digest: string): Promise<void> {
  for (const path of paths) await downloadChecked(url + path, digest)

  const msPerMiB = paths.map((): number[] => [])
  for (let run = 0; run < 2 * size.runs - 1; run += 1) {
    for (const [at, path] of paths.entries()) {
      const { cpuSeconds } = await measureCost(pids, () => downloadChecked(url + path, digest))
      msPerMiB[at]?.push((cpuSeconds * 1000) / size.largeMiB)
    }
  }

  const ratios = msPerMiB.map((runs) => median(runs) / median(msPerMiB[0] ?? []))
  printTable([
    [`A download of ${size.largeMiB} MiB`, 'CPU ms/MiB of peer and node', 'runs', `times ${HASHES[0]}`],
    ...msPerMiB.map((runs, at) => [
      HASHES[at] ?? '',
      figureText(median(runs)),
      runs.map((each) => figureText(each)).join(' '),
      ratios[at]?.toFixed(2) ?? '',
    ]),
  ])
  // A tiny download is shorter than a tick of the CPU clock.
  if (!values.quick && Math.max(...ratios) > MAX_HASH_RATIO) process.exitCode = 1
}

/** @param digest - see `writeLargeFile`. */
async function downloadChecked(url: string, digest: string): Promise<void> {
  const hash = createHash('sha1')
  for await (const chunk of await download(url, { signal })) hash.update(chunk)
  if (hash.digest('hex') !== digest) throw new Error(`${url} has sent wrong bytes`)
}

async function measureMemory({ url, pids }: Server, path: string, format: string): Promise<void> {
  const sample = (): number[] => pids.map((pid) => mebibytesOf([pid], 'RssAnon'))
  let peak = sample()
  const peaks = [peak]
  let bytes = 0
  const timer = setInterval(() => {
    peak = sample().map((now, at) => Math.max(now, peak[at] ?? 0))
  }, 50)
  try {
    for await (const chunk of await download(`${url}${path}${format && `?format=${format}`}`, { signal })) {
      bytes += chunk.length
      if (bytes < ((peaks.length - 0.5) * size.slowMiB * MIB) / PAUSES) continue
      await delay(PAUSE_MS, undefined, { signal })
      peaks.push(peak)
      peak = sample()
    }
  } finally {
    clearInterval(timer)
  }
  if (bytes < size.slowMiB * MIB) throw new Error(`the download has only ${bytes} bytes`)
  const totals = peaks.map((row) => row.reduce((sum, each) => sum + each))
  const isFlat = Math.max(...totals.slice(2)) - (totals[1] ?? 0) < MAX_GROWTH_MIB
  const cells = peaks.map((row) => row.map(Math.round).join(' + ').padStart(12))
  say(`  ${(format || 'file').padEnd(4)}${cells.join('')}   ${isFlat ? 'flat' : 'GROWS'}`)
  if (!isFlat) process.exitCode = 1
}
