/**
 * Compares this checkout with an older commit, for pins and content. Each has three peers with their IPFS nodes.
 *
 * ```
 * npm run bench -- compare main                   builds the commit once, and keeps it in ~/.cache/pinset/baselines
 * npm run bench -- compare ../other-checkout      a directory that is built already
 * npm run bench -- compare main --only content --rounds 4 --scale 10
 * ```
 *
 * Each round has two new clusters. They take turns at each step, so that a change in the load of the machine hits both.
 * A ratio is the median of the ratios of all turns. CPU times are those of the commands, the peers and their nodes
 * together. `--scale` multiplies all sizes, and `--quick` uses tiny ones. The exit code is 1 if a step is more than
 * 10 % slower. Needs Linux. Run nothing else meanwhile.
 */
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { parseArgs } from 'node:util'

import { PINSET, SpawnedCluster, type SpawnedPeer } from '../test/support/processes/spawned-cluster.ts'
import { findBaseline } from './support/baseline.ts'
import { count, figureText, median, spreadText } from './support/comparison.ts'
import { LoadProcess } from './support/load-process.ts'
import { writeList } from './support/pin-list.ts'
import { type Load, PinLoad } from './support/pin-load.ts'
import { pinsetSystem } from './support/pin-systems.ts'
import { cidOfNumber } from './support/pins.ts'
import { changeOneFile, writeLargeFile, writeTree } from './support/sample-content.ts'
import { printTable, say } from './support/script.ts'
import { type Cost, measureCost } from './support/usage.ts'

const MAX_RATIO = 1.1
/** A step is slower only if it has lost this share of its turns. Otherwise the machine may be the cause. */
const CLEAR_SHARE = 0.8
const CALLERS = 256
/** The pins of imported lists have numbers that no single request reaches. */
const FIRST_IMPORTED = 1e9

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    only: { type: 'string' },
    rounds: { type: 'string' },
    scale: { type: 'string', default: '1' },
    quick: { type: 'boolean', default: false },
  },
})
const [baseline] = positionals
if (baseline === undefined || ![undefined, 'pins', 'content'].includes(values.only)) {
  process.stderr.write(
    'usage: npm run bench -- compare COMMIT|DIRECTORY [--only pins|content] [--rounds N] [--scale N]\n',
  )
  process.exit(1)
}
const rounds = count('--rounds', values.rounds ?? '1', 100)
const repeats = values.quick ? 1 : 3
const scale = count('--scale', values.scale, 1000) / (values.quick ? 10 : 1)
const scaled = (size: number): number => Math.ceil(size * scale)
const SIZES = {
  lonePins: scaled(50),
  identityPins: scaled(400),
  absentPins: scaled(1500),
  importedPins: scaled(5000),
  files: scaled(1000),
  mebibytes: scaled(32),
}
const programs = { ours: PINSET, theirs: findBaseline(baseline) }
type SideName = keyof typeof programs

interface Side {
  readonly name: SideName
  readonly cluster: SpawnedCluster
  readonly load: PinLoad
  readonly pids: readonly number[]
  /** The leader at the start. It gets the commands. */
  readonly peer: SpawnedPeer
  /** The CID of the last `add`. */
  added: string
}

interface Step {
  readonly title: string
  /** Makes the input for both sides. It is not measured. */
  readonly prepare?: () => unknown
  readonly run: (side: Side) => Promise<unknown>
}

const directory = mkdtempSync(join(tmpdir(), 'pinset-compare-'))
const [tree, file, list] = [join(directory, 'tree'), join(directory, 'file'), join(directory, 'pins.ndjson')]
let nextImported = FIRST_IMPORTED

/**
 * The steps of a group are repeated together. Absent CIDs are last, because the nodes never stop searching for them.
 */
const GROUPS: readonly (readonly ['pins' | 'content', ...Step[]])[] = [
  [
    'pins',
    pinStep('one client', { callers: 1, requests: SIZES.lonePins }),
    pinStep(`${CALLERS} clients`, { callers: CALLERS, requests: SIZES.identityPins }),
    pinStep('through a follower', { callers: CALLERS, requests: SIZES.identityPins, via: 'follower' }),
  ],
  ['pins', { title: 'pinset status', run: ({ peer }) => peer.must('status') }],
  [
    'content',
    {
      title: `add ${figureText(SIZES.files)} files`,
      prepare: () => writeTree(tree, SIZES.files),
      run: (side) => add(side, tree),
    },
    { title: 'add them again', prepare: () => changeOneFile(tree), run: (side) => add(side, tree) },
    getStep('get them'),
    {
      title: `add a file of ${SIZES.mebibytes} MiB`,
      prepare: () => writeLargeFile(file, SIZES.mebibytes),
      run: (side) => add(side, file),
    },
    getStep('get it'),
  ],
  [
    'pins',
    {
      title: `${figureText(SIZES.absentPins)} absent CIDs, ${CALLERS} clients`,
      run: ({ load }) => load.write('absent', { callers: CALLERS, requests: SIZES.absentPins }),
    },
    {
      title: `import ${figureText(SIZES.importedPins)} absent CIDs`,
      prepare() {
        nextImported += SIZES.importedPins
        return writeList(list, SIZES.importedPins, cidOfNumber, nextImported)
      },
      async run({ cluster, peer }) {
        await peer.must('state', 'import', list)
        await cluster.agree()
      },
    },
  ],
  ['pins', { title: 'pinset pin ls --json', run: ({ peer }) => peer.must('pin', 'ls', '--json') }],
]
const groups = GROUPS.filter(([kind]) => kind === (values.only ?? kind)).map(([, ...steps]) => steps)
const costs = new Map(groups.flat().map((step) => [step, { ours: [] as Cost[], theirs: [] as Cost[] }]))

const interrupted = Promise.race(['SIGINT', 'SIGTERM'].map((name) => once(process, name)))
try {
  for (let round = 0; round < rounds; round += 1) {
    say(`round ${round + 1} of ${rounds}`)
    await using stack = new AsyncDisposableStack()
    const generator = stack.adopt(new LoadProcess('generator.ts'), (load) => load.stop())
    const clusters = { ours: stack.use(new SpawnedCluster()), theirs: stack.use(new SpawnedCluster()) }
    if ((await Promise.race([measureRound(round, clusters, generator), interrupted])) === undefined) continue
    await stack.disposeAsync()
    rmSync(directory, { recursive: true, force: true })
    process.exit(130)
  }
} finally {
  rmSync(directory, { recursive: true, force: true })
}
printResults()

async function measureRound(
  round: number,
  clusters: Readonly<Record<SideName, SpawnedCluster>>,
  generator: LoadProcess,
): Promise<void> {
  const sides = await Promise.all([
    start('ours', clusters.ours, generator),
    start('theirs', clusters.theirs, generator),
  ])
  for (const steps of groups) {
    for (let repeat = 0; repeat < repeats; repeat += 1) {
      for (const step of steps) {
        await step.prepare?.()
        for (const side of (round + repeat) % 2 === 0 ? sides : sides.toReversed()) {
          costs.get(step)?.[side.name].push(await measureCost(side.pids, () => step.run(side)))
        }
      }
    }
  }
  if (values.only !== 'content') {
    for (const { load } of sides) await load.check()
  }
}

async function start(name: SideName, cluster: SpawnedCluster, generator: LoadProcess): Promise<Side> {
  cluster.program = programs[name]
  while (cluster.peers.length < 3) await cluster.add()
  await cluster.allVoters(3)
  const system = pinsetSystem(cluster)
  const pids = (await system.machines()).flatMap((machine) => machine.pids)
  return { name, cluster, load: new PinLoad(system, generator), pids, peer: await cluster.leader(), added: '' }
}

/** The step ends when all nodes have pinned, so work that is put off counts too. */
function pinStep(title: string, size: Load & { readonly requests: number }): Step {
  return {
    title: `${figureText(size.requests)} identity CIDs, ${title}`,
    async run({ load }) {
      await load.write('identity', size)
      await load.untilPinned()
    },
  }
}

async function add(side: Side, path: string): Promise<void> {
  side.added = (await side.peer.must('add', '--quieter', '--wait', '--replication', '3', path)).trim()
}

function getStep(title: string): Step {
  const copies = join(directory, 'copy')
  return {
    title,
    prepare: () =>
      Object.keys(programs).forEach((name) => rmSync(`${copies}-${name}`, { recursive: true, force: true })),
    run: ({ name, peer, added }) => peer.must('get', added, '--output', `${copies}-${name}`),
  }
}

function printResults(): void {
  const lines = [['seconds: median (lowest–highest)', '', 'this checkout', 'baseline', 'ratio', '']]
  const findings = { SLOWER: [] as string[], 'perhaps slower': [] as string[] }
  for (const [{ title }, sides] of costs) {
    for (const [kind, field] of [
      ['wall', 'seconds'],
      ['CPU', 'cpuSeconds'],
    ] as const) {
      const [ours, theirs] = [sides.ours.map((cost) => cost[field]), sides.theirs.map((cost) => cost[field])]
      const ratios = ours.map((figure, turn) => figure / (theirs[turn] ?? Number.NaN))
      const ratio = median(ratios)
      const lost = ratios.filter((each) => each > 1).length
      const finding = ratio <= MAX_RATIO ? '' : lost >= CLEAR_SHARE * ours.length ? 'SLOWER' : 'perhaps slower'
      if (finding !== '') findings[finding].push(`${title} (${kind} time)`)
      lines.push([kind === 'wall' ? title : '', kind, spreadText(ours), spreadText(theirs), ratio.toFixed(2), finding])
    }
  }
  printTable(lines)
  say('')
  const { SLOWER: slower, 'perhaps slower': unclear } = findings
  if (slower.length > 0) say(`More than 10 % SLOWER than ${baseline}: ${slower.join('; ')}.`)
  if (unclear.length > 0) say(`The turns disagree; measure again with --rounds ${2 * rounds}: ${unclear.join('; ')}.`)
  if (slower.length + unclear.length === 0) say(`Nothing is more than 10 % slower than ${baseline}.`)
  if (values.quick) say('This was a trial with tiny sizes. Its figures mean nothing.')
  else if (slower.length > 0) process.exitCode = 1
}
