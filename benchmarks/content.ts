/**
 * The CPU time and the memory that three peers need to add, copy and read content, as multiples of three plain Kubo
 * nodes.
 *
 * ```
 * npm run bench -- content
 * npm run bench -- content --baseline main                   also measures a commit or a built checkout, like `compare`
 * npm run bench -- content --rows get,gateway --runs 1       the names are in the table below
 * npm run bench -- content --rows gateway,rpc-cat,add        the three targets for a large file
 * npm run bench -- content --behind-kubo                     also measures peers that each have a Kubo
 * npm run bench -- content --mebibytes 4096 --files 100 --uploads 100
 * ```
 *
 * Each run has new nodes, and the other systems do not run meanwhile. CPU times are those of the commands and of all
 * machines together. Every download is compared with its source. `--quick` uses tiny sizes. Needs Linux, Kubo, and free
 * space for 18 copies of the large file.
 */
import { randomBytes } from 'node:crypto'
import { createReadStream, openAsBlob, readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { hasKubo } from '../test/support/kubo/test-kubo.ts'
import { count, figureText, median, record, takeTurns } from './support/comparison.ts'
import {
  type ContentSystem,
  inParallel,
  startKubos,
  startPinset,
  startPinsetWithKubos,
} from './support/content-systems.ts'
import { compareWithFile, download } from './support/http-content.ts'
import { changeOneFile, SMALL_FILE_BYTES, writeCarFile, writeLargeFile, writeTree } from './support/sample-content.ts'
import { findPrograms, printTable, say, withCleanUp } from './support/script.ts'
import { machineMebibytes, measureCost } from './support/usage.ts'

const CALLERS = 16
const READERS = 32
const BEHIND_KUBO = 'with Kubos'

const { values } = parseArgs({
  options: {
    baseline: { type: 'string' },
    rows: { type: 'string' },
    mebibytes: { type: 'string' },
    files: { type: 'string' },
    uploads: { type: 'string' },
    runs: { type: 'string' },
    'behind-kubo': { type: 'boolean', default: false },
    quick: { type: 'boolean', default: false },
  },
})
const mebibytes = count('--mebibytes', values.mebibytes ?? (values.quick ? '16' : '256'), 16_384)
const files = count('--files', values.files ?? (values.quick ? '200' : '5000'), 100_000)
const uploads = count('--uploads', values.uploads ?? (values.quick ? '50' : '2000'), 100_000)
const runs = count('--runs', values.runs ?? (values.quick ? '1' : '3'), 100)
const idleMs = values.quick ? 1000 : 60_000

/** The lines of the result: a title, and the rows with their targets. */
const TABLE = [
  [`CPU for ${mebibytes} MiB: gateway; cat with Kubo's RPC API; add`, { gateway: 1, 'rpc-cat': 1.3, add: 1 }],
  ["CPU: get it; add it with Kubo's RPC API", { get: 1, 'rpc-add': 1 }],
  [`CPU: add ${figureText(files)} files; get them`, { 'add-files': 0.7, 'get-files': 1.4 }],
  [`CPU: ${figureText(uploads)} separate small uploads`, { uploads: 1.5 }],
  ['memory of a machine: idle; peak', { idle: 1.9, peak: 1.7 }],
  ['memory of a machine: idle after the work', { 'idle-again': null }],
  ['CPU: add the files again; each through the gateway', { 'add-again': null, 'gateway-files': null }],
  ['CPU: multipart upload; import of a CAR file', { multipart: 1, 'car-import': 1 }],
  [`CPU: export of a CAR file; ${READERS} readers at once`, { 'car-export': 1.5, readers: 1.5 }],
] as const
type Row = (typeof TABLE)[number] extends readonly [string, infer Rows]
  ? Rows extends unknown
    ? keyof Rows
    : never
  : never
/** CPU seconds or MiB, and wall time. */
type Run = Map<Row, { readonly figure: number; readonly seconds?: number }>

const allRows = TABLE.flatMap(([, targets]) => Object.keys(targets))
const rows = new Set(values.rows?.split(',') ?? allRows)
if ([...rows].some((row) => !allRows.includes(row))) throw new Error(`--rows takes some of these: ${allRows.join(',')}`)
if (!hasKubo) throw new Error('Kubo is missing; run test/support/kubo/build.sh once')

const programs = findPrograms(values.baseline)
const ourSides = [...programs.keys(), ...(values['behind-kubo'] ? [BEHIND_KUBO] : [])]
const results = await takeTurns([...ourSides, 'Kubo'], runs, (side) =>
  withCleanUp(async (stack, directory) => {
    say(side)
    return await measureRun(await startSide(stack, side), directory)
  }),
)
recordForReport()
printMultiples()

interface Bench {
  readonly system: ContentSystem
  readonly directory: string
  /** Does nothing if the row is not selected, unless one of the rows `neededBy` is. */
  readonly measure: (row: Row, work: () => Promise<unknown>, ...neededBy: readonly Row[]) => Promise<void>
}

function startSide(stack: AsyncDisposableStack, side: string): Promise<ContentSystem> {
  const program = programs.get(side)
  if (program !== undefined) return startPinset(stack, program)
  return side === BEHIND_KUBO ? startPinsetWithKubos(stack) : startKubos(stack)
}

async function measureRun(system: ContentSystem, directory: string): Promise<Run> {
  const run: Run = new Map()
  const measure: Bench['measure'] = async (row, work, ...neededBy) => {
    if (![row, ...neededBy].some((each) => rows.has(each))) return
    const { seconds, cpuSeconds, cpuParts } = await measureCost(system.machines.flat(), work)
    const parts = cpuParts.map((part) => part.toFixed(2)).join(' ')
    say(`  ${row}: ${seconds.toFixed(2)} s; ${cpuSeconds.toFixed(2)} CPU s; commands, then each process: ${parts}`)
    run.set(row, { figure: cpuSeconds, seconds })
  }
  const measureMemory = async (row: Row): Promise<void> => {
    if (!rows.has(row)) return
    if (row !== 'peak') await delay(idleMs)
    const figures = system.machines.map((pids) => machineMebibytes(pids, row === 'peak' ? 'VmHWM' : 'VmRSS'))
    say(`  ${row}: MiB of each machine: ${figures.map(Math.round).join(' ')}`)
    run.set(row, { figure: Math.max(...figures) })
  }
  await measureMemory('idle')
  // The first calls compile code and open connections.
  await system.add(writeTree(join(directory, 'warm-up'), Math.ceil(files / 10)))
  for (const part of [measureFiles, measureLargeFile, measureUploads]) await part({ system, directory, measure })
  await measureMemory('peak')
  await measureMemory('idle-again')
  return run
}

async function measureFiles({ system, directory, measure }: Bench): Promise<void> {
  const tree = writeTree(join(directory, 'tree'), files)
  const copy = join(directory, 'tree-copy')
  const paths = readdirSync(tree, { recursive: true, encoding: 'utf8' }).filter((path) => path.includes('/'))
  let cid = ''
  const add = async (): Promise<void> => {
    cid = await system.add(tree)
  }
  await measure('add-files', add, 'add-again', 'get-files', 'gateway-files')
  if (rows.has('add-again')) changeOneFile(tree)
  await measure('add-again', add)
  await measure('get-files', () => system.get(cid, copy))
  if (rows.has('get-files')) {
    for (const path of paths) await compareWithFile(createReadStream(join(copy, path)), join(tree, path))
  }
  await measure('gateway-files', () =>
    inParallel(paths, CALLERS, async (path) =>
      compareWithFile(await download(`${system.gateway}/ipfs/${cid}/${path}`), join(tree, path)),
    ),
  )
}

async function measureLargeFile({ system, directory, measure }: Bench): Promise<void> {
  const [file, copy] = [join(directory, 'file'), join(directory, 'copy')]
  let cid = ''
  const url = (): string => `${system.gateway}/ipfs/${cid}`
  const readers = ['get', 'gateway', 'rpc-cat', 'readers'] as const
  if (['add', ...readers].some((row) => rows.has(row))) writeLargeFile(file, mebibytes)
  const addFile = async (): Promise<void> => {
    cid = await system.add(file)
  }
  await measure('add', addFile, ...readers)
  await measure('get', () => system.get(cid, copy))
  if (rows.has('get')) await compareWithFile(createReadStream(copy), file)
  await measure('gateway', async () => compareWithFile(await download(url()), file))
  await measure('rpc-cat', async () =>
    compareWithFile(await download(`${system.rpc}/api/v0/cat?arg=${cid}`, { method: 'POST' }), file),
  )
  const partBytes = (mebibytes * 2 ** 20) / READERS
  const starts = Array.from({ length: READERS }, (_, at) => at * partBytes)
  await measure('readers', () =>
    inParallel(starts, READERS, async (start) => {
      const headers = { range: `bytes=${start}-${start + partBytes - 1}` }
      await compareWithFile(await download(url(), { headers }), file, start, start + partBytes)
    }),
  )
  rmSync(copy, { force: true })
}

async function measureUploads({ system, directory, measure }: Bench): Promise<void> {
  const [file, car] = [join(directory, 'file'), join(directory, 'archive.car')]
  for (const [row, api] of [
    ['multipart', 'rest'],
    ['rpc-add', 'rpc'],
  ] as const) {
    if (rows.has(row)) writeLargeFile(file, mebibytes)
    await measure(row, async () => system.upload(api, [await openAsBlob(file)], 1))
  }
  const needsCar = rows.has('car-import') || rows.has('car-export')
  const root = needsCar ? await writeCarFile(writeLargeFile(file, mebibytes), car) : ''
  await measure('car-import', () => system.importCar(car, root), 'car-export')
  await measure('car-export', async () =>
    compareWithFile(await download(`${system.gateway}/ipfs/${root}?format=car`), car),
  )
  const small = Array.from({ length: uploads }, () => new Blob([randomBytes(SMALL_FILE_BYTES)]))
  await measure('uploads', () => system.upload('rest', small, CALLERS))
}

function readFigures(side: string, row: string, field: 'figure' | 'seconds' = 'figure'): number[] {
  return results(side).map((run) => run.get(row as Row)?.[field] ?? Number.NaN)
}

function recordForReport(): void {
  const tree = `${figureText(files)} files of ${SMALL_FILE_BYTES / 1024} KiB`
  const file = `${mebibytes} MiB of random bytes`
  const kubos = 'a Kubo behind each peer'

  say('')
  recordLines('now', [
    ['Add a large file to three machines', 's', file, 'add', 'seconds'],
    ['Add a folder to three machines', 's', tree, 'add-files', 'seconds'],
    ['Add the folder again', 's', 'one file has changed', 'add-again', 'seconds'],
    ['Get the large file', 's', 'from the local node to disk', 'get', 'seconds'],
    ['Get the folder', 's', 'from the local node to disk', 'get-files', 'seconds'],
    ['CPU time to add the large file', 's', 'all machines and commands', 'add', 'figure'],
    ['CPU time for small uploads', 's', `${figureText(uploads)} requests, ${CALLERS} clients`, 'uploads', 'figure'],
    ['Memory of an idle machine', 'MiB', 'with mapped files', 'idle', 'figure'],
    ['Peak memory of a machine', 'MiB', 'the busiest machine, with mapped files', 'peak', 'figure'],
  ])

  if (!values['behind-kubo']) return
  recordLines(BEHIND_KUBO, [
    ['With Kubos: add the large file', 's', kubos, 'add', 'seconds'],
    ['With Kubos: add the folder', 's', kubos, 'add-files', 'seconds'],
    ['With Kubos: get the large file', 's', kubos, 'get', 'seconds'],
    ['With Kubos: CPU time for small uploads', 's', kubos, 'uploads', 'figure'],
    ['With Kubos: peak memory', 'MiB', 'the busiest peer with its Kubo', 'peak', 'figure'],
  ])
}

type ReportLine = readonly [title: string, unit: string, conditions: string, Row, 'figure' | 'seconds']

function recordLines(side: string, lines: readonly ReportLine[]): void {
  for (const [title, unit, conditions, row, field] of lines) {
    if (!rows.has(row)) continue
    const figures = { ours: readFigures(side, row, field), theirs: readFigures('Kubo', row, field) }
    record({ title, other: 'Kubo', unit, better: 'lower', conditions, ...figures })
  }
}

function printMultiples(): void {
  const multiple = (side: string, row: string): number =>
    median(readFigures(side, row)) / median(readFigures('Kubo', row))
  const lines = [['multiples of Kubo', ...ourSides, 'target', '']]
  for (const [title, targets] of TABLE) {
    const entries = Object.entries<number | null>(targets)
    if (!entries.some(([row]) => rows.has(row))) continue
    const cell = (side: string): string =>
      entries.map(([row]) => (rows.has(row) ? multiple(side, row).toFixed(2) : '-')).join('; ')
    const missed = entries.filter(([row, target]) => rows.has(row) && multiple('now', row) > (target ?? Infinity))
    lines.push([
      title,
      ...ourSides.map(cell),
      entries.map(([, target]) => (target === null ? '-' : `≤ ${target}`)).join('; '),
      missed.length === 0 ? '' : `MISSED: ${missed.map(([row]) => row).join(', ')}`,
    ])
  }
  printTable(lines)
  if (values.quick) say('This was a trial with tiny sizes. Its figures mean nothing.')
}
