/**
 * The cost of shards. Five peers keep two copies of the same folder: whole on large disks, and as shards on disks of
 * which the largest has two thirds of its size. The smallest peer gets the upload, and reads it.
 *
 * ```
 * npm run bench -- shards
 * npm run bench -- shards --megabytes 1200 --files 4 --runs 1
 * ```
 *
 * After the measurement with shards, a peer is killed. The folder must stay readable, and its copies must return. Needs
 * Linux.
 */
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { mkdirSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

import { packFiles } from '../test/support/pack-files.ts'
import { SpawnedCluster, type SpawnedPeer, until } from '../test/support/processes/spawned-cluster.ts'
import { count, median, spreadText, takeTurns } from './support/comparison.ts'
import { pinsetSystem } from './support/pin-systems.ts'
import { printTable, say, withCleanUp } from './support/script.ts'
import { measureCost, mebibytesOf, untilQuiet } from './support/usage.ts'

/** The storage limits with shards, as multiples of the size of the folder. */
const LIMITS = [1 / 3, 0.55, 0.6, 0.65, 2 / 3]
const MAX_SECONDS = 600
const TITLES = ['add: CPU s', 'get: s', 'all packs: MB', 'smallest peer: peak MiB']

const { values } = parseArgs({
  options: {
    megabytes: { type: 'string', default: '300' },
    files: { type: 'string', default: '300' },
    runs: { type: 'string', default: '3' },
  },
})
const megabytes = count('--megabytes', values.megabytes, 100_000)
const files = count('--files', values.files, 1_000_000)

const results = await takeTurns(['whole', 'shards'], count('--runs', values.runs, 100), (side, run) =>
  withCleanUp(async (stack, directory) => {
    const cluster = stack.use(new SpawnedCluster())
    await startPeers(cluster, side === 'shards' ? LIMITS : LIMITS.map((limit) => 2.5 * limit))

    const figures = await measure(cluster, writeFolder(directory))
    say(`${side}: ${figures.map((figure) => figure.toFixed(1)).join(', ')}`)
    if (side === 'shards') await killPeer(cluster, cluster.peer(5 - (run % 5)), join(directory, 'data'))
    return figures
  }),
)
printTable([
  ['', 'whole', 'shards', 'ratio'],
  ...TITLES.map((title, at) => {
    const [whole = [], shards = []] = ['whole', 'shards'].map((side) => results(side).map((run) => run[at] ?? 0))
    return [title, spreadText(whole), spreadText(shards), (median(shards) / median(whole)).toFixed(2)]
  }),
])

async function startPeers(cluster: SpawnedCluster, limits: readonly number[]): Promise<void> {
  for (const limit of limits) {
    await cluster.add(undefined, (peer) => {
      const set = (...setting: string[]): unknown =>
        execFileSync(process.execPath, [peer.program, 'config', ...setting, '--data', peer.directory], {
          stdio: 'pipe',
        })
      set('ipfs.storageMax', `${Math.floor(limit * megabytes)}MB`)
      set('cluster.repinAfter', '15s')
    })
  }
  await cluster.allVoters(limits.length)
}

function writeFolder(directory: string): string {
  const folder = join(directory, 'data')
  mkdirSync(folder)
  for (let n = 0; n < files; n += 1) {
    writeFileSync(join(folder, `file-${n}`), randomBytes(Math.floor((megabytes * 1e6) / files)))
  }
  return folder
}

/** @returns one figure for each of `TITLES`. */
async function measure(cluster: SpawnedCluster, folder: string): Promise<readonly number[]> {
  const smallest = cluster.peer(1)
  const pids = (await pinsetSystem(cluster).machines()).flatMap((machine) => machine.pids)
  await untilQuiet(pids, 10)

  const adding = await measureCost(pids, async () => {
    await smallest.must('add', '--quieter', '--wait', '--replication', '2', folder)
    await untilQuiet(pids, 5)
  })
  const packs = cluster.peers.map(({ directory }) =>
    packFiles(join(directory, 'ipfs')).reduce((sum, file) => sum + statSync(file).size / 1e6, 0),
  )
  say(`  MB on each peer: ${packs.map(Math.round).join(' ')}`)

  const seconds = await readFolder(smallest, folder)
  return [
    adding.cpuSeconds,
    seconds,
    packs.reduce((sum, each) => sum + each),
    mebibytesOf([smallest.runFile.pid], 'VmHWM'),
  ]
}

/** @returns the seconds. Throws if a byte differs. */
async function readFolder(peer: SpawnedPeer, folder: string): Promise<number> {
  const copy = `${folder}-copy`
  const { seconds } = await measureCost([], () => peer.must('get', 'data', '--output', copy))

  execFileSync('diff', ['--recursive', folder, copy])
  rmSync(copy, { recursive: true })
  return seconds
}

async function killPeer(cluster: SpawnedCluster, victim: SpawnedPeer, folder: string): Promise<void> {
  const survivor = cluster.peer(victim === cluster.peer(1) ? 2 : 1)
  const [root = ''] = await survivor.pins()

  await victim.kill()
  const { seconds } = await measureCost([], async () => {
    await readFolder(survivor, folder)
    const countCopies = async (): Promise<number> =>
      Object.values(await survivor.statuses(root)).filter((status) => status === 'pinned').length
    await until('the copies are back', async () => (await countCopies()) >= 2, {
      timeoutMs: MAX_SECONDS * 1000,
      pauseMs: 1000,
    })
  })
  say(`  without ${victim.name}: all bytes were read, and the copies were back after ${seconds.toFixed(0)} s`)
}
