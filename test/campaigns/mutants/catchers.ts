/**
 * The tests that can find a mutant, the fastest ones first. Each one runs in its own process, in a copy of the
 * repository.
 */
import { spawn } from 'node:child_process'
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'

import type { NamedTest } from './mutant.ts'

export type Verdict =
  | { readonly kind: 'caught'; readonly what: string; readonly seed: number | null; readonly title?: string }
  | { readonly kind: 'missed' }
  /** The test did not end in time. */
  | { readonly kind: 'hang'; readonly what: string }
  /** The code with the mutant does not run, or the test fails without the mutant. */
  | { readonly kind: 'broken'; readonly what: string }

export interface CatcherOptions {
  /** First and last seed of a simulator. */
  readonly seeds: { readonly first: number; readonly last: number }
  readonly events: number
  /** Run only the tests of a suite with this text in their name. */
  readonly title?: string | undefined
  readonly signal: AbortSignal
}

export interface Catcher {
  readonly name: string
  /** Packages that this test uses. */
  readonly packages: readonly string[]
  run(directory: string, options: CatcherOptions): Promise<Verdict>
}

/** Time limit for a test run, or for one seed of a simulator. */
const SUITE_MS = 300_000
const SEED_MS = 120_000

const NODE_OPTIONS = '-C pinset-source'

/** These errors mean that the code of the mutant is wrong. */
const TYPING_ERRORS = ['SyntaxError', 'ReferenceError', ' is not defined']

function suite(name: string, packages: readonly string[], project: string, paths: readonly string[]): Catcher {
  return { name, packages, run: (directory, options) => runSuite(directory, ['--project', project, ...paths], options) }
}

function simulator(name: string, packages: readonly string[]): Catcher {
  return { name, packages, run: (directory, options) => runSimulator(directory, name, options) }
}

/** The fastest ones first. */
export const catchers: readonly Catcher[] = [
  suite('raft-scenarios', ['raft'], 'scenarios', ['/scenarios/raft/']),
  suite('storage-scenarios', ['storage'], 'scenarios', ['/peer/storage.test']),
  suite('machine-scenarios', ['replica', 'consensus'], 'scenarios', ['/peer/machine.test']),
  suite('requests', ['model', 'consensus'], 'consensus', [
    '/pin-requests',
    '/pin-lists',
    '/pin-index',
    '/unique-times',
    '/expiry',
    '/codec/',
  ]),
  suite('peer-scenarios', ['raft', 'storage', 'replica', 'consensus'], 'scenarios', ['/peer/peers.long.test']),
  suite('storage', ['storage'], 'storage', [
    '/log/',
    '/state/',
    '/create-open',
    '/replace-database',
    '/level/full-disk',
    '/level/lost-writes',
  ]),
  suite('damaged-files', ['storage'], 'storage', ['/level/level-damage']),
  suite('allocations', ['placement'], 'placement', ['/allocate.test', '/allocator.test']),
  suite('hand-over', ['tracker'], 'tracker', ['/hand-over']),
  suite('lists', ['catalog'], 'catalog', ['/pin-many']),
  suite('users', ['peer'], 'peer', ['/users']),
  simulator('raft', ['raft']),
  simulator('peers', ['raft', 'model', 'storage', 'replica', 'consensus', 'placement']),
]

/** The model of `test/simulation/model`. It runs only on request. */
export const modelCatcher: Catcher = { name: 'model', packages: [], run: runModel }

/** The unit tests of the package. They are only for information. */
export function unitTests(name: string): Catcher {
  return suite(`${name} unit tests`, [name], name, [])
}

/**
 * The tests that a mutant names. If they find the mutant and pass without it, they run the sources. So `packages` is
 * empty.
 */
export function namedTest({ file, name }: NamedTest): Catcher {
  return {
    name: name === undefined ? file : `${file} (${name})`,
    packages: [],
    run: (directory, options) => runSuite(directory, [file], { ...options, title: options.title ?? name }),
  }
}

interface Ended {
  readonly code: number | null
  readonly stderr: string
  readonly timedOut: boolean
}

/** Run a process until it ends. If it prints nothing for too long, end it and its child processes. */
async function run(
  directory: string,
  args: readonly string[],
  options: { readonly idleTimeoutMs: number; readonly signal: AbortSignal; readonly onLine?: (line: string) => void },
): Promise<Ended> {
  options.signal.throwIfAborted()
  const child = spawn(process.execPath, args, {
    cwd: directory,
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
    // The processes of end-to-end tests inherit the condition, and run the sources too.
    env: { ...process.env, CI: 'true', NO_COLOR: '1', NODE_OPTIONS },
  })
  const kill = (): void => {
    try {
      process.kill(-(child.pid as number), 'SIGKILL')
    } catch {
      // It has ended.
    }
  }
  let timedOut = false
  const give = (): NodeJS.Timeout =>
    setTimeout(() => {
      timedOut = true
      kill()
    }, options.idleTimeoutMs)
  let timer = give()
  let rest = ''
  let stderr = ''
  child.stdout.setEncoding('utf8').on('data', (text: string) => {
    const lines = (rest + text).split('\n')
    rest = lines.pop() as string
    for (const line of lines) options.onLine?.(line)
    if (options.onLine !== undefined) {
      clearTimeout(timer)
      timer = give()
    }
  })
  child.stderr.setEncoding('utf8').on('data', (text: string) => {
    stderr = (stderr + text).slice(-20_000)
  })
  options.signal.addEventListener('abort', kill)
  try {
    const code = await new Promise<number | null>((resolve, reject) => {
      child.on('error', reject)
      child.on('close', resolve)
    })
    options.signal.throwIfAborted()
    return { code, stderr, timedOut }
  } finally {
    clearTimeout(timer)
    options.signal.removeEventListener('abort', kill)
    kill()
  }
}

interface SuiteReport {
  readonly numPassedTests: number
  readonly testResults: readonly {
    readonly name: string
    readonly status: string
    readonly message: string
    readonly assertionResults: readonly {
      readonly fullName: string
      readonly title: string
      readonly status: string
      readonly failureMessages: readonly string[] | null
    }[]
  }[]
}

async function runSuite(
  directory: string,
  filters: readonly string[],
  { signal, title }: CatcherOptions,
): Promise<Verdict> {
  const output = join(directory, 'mutant-report.json')
  await rm(output, { force: true })
  const only = title === undefined ? [] : ['-t', title.replaceAll(/[^\w ]/gu, '\\$&')]
  const args = ['run', ...filters, ...only, '--bail', '1', '--maxWorkers', '1', '--reporter', 'json']
  const ended = await run(directory, [vitestOf(directory), ...args, '--outputFile', output], {
    idleTimeoutMs: SUITE_MS,
    signal,
  })
  if (ended.timedOut) return { kind: 'hang', what: `no end within ${SUITE_MS / 1000} s` }
  const text = await readFile(output, 'utf8').catch(() => null)
  if (text === null) return { kind: 'broken', what: lastLines(ended.stderr) }
  return verdictOf(JSON.parse(text) as SuiteReport, ended)
}

function vitestOf(directory: string): string {
  return join(directory, 'node_modules', 'vitest', 'vitest.mjs')
}

function verdictOf(report: SuiteReport, ended: Ended): Verdict {
  for (const { name, assertionResults, message, status } of report.testResults) {
    const file = name.split('/').at(-1) as string
    for (const { fullName, title, failureMessages, status: outcome } of assertionResults) {
      if (outcome !== 'failed') continue
      const why = failureMessages?.join('\n') ?? ''
      const what = `${file}: ${fullName.trim()}`
      if (TYPING_ERRORS.some((error) => why.includes(error))) {
        return { kind: 'broken', what: `${what}: ${firstLine(why)}` }
      }
      return /timed out in \d+ms/.test(why) ? { kind: 'hang', what } : { kind: 'caught', what, seed: null, title }
    }
    if (status === 'failed' && assertionResults.length === 0) {
      // The file could not be loaded, because the code of the mutant is wrong or throws at once.
      const isBroken = TYPING_ERRORS.some((error) => message.includes(error)) || /Transform|Parse|PARSE/.test(message)
      return isBroken
        ? { kind: 'broken', what: `${file}: ${firstLine(message)}` }
        : { kind: 'caught', what: `${file}: ${firstLine(message)}`, seed: null }
    }
  }
  if (ended.code === 0 && report.numPassedTests > 0) return { kind: 'missed' }
  return {
    kind: 'broken',
    what: `${report.numPassedTests} tests passed, exit ${ended.code}: ${lastLines(ended.stderr)}`,
  }
}

interface SeekLine {
  readonly seed?: number
  readonly end?: 'nothing' | 'violation' | 'threw'
  readonly rule?: string
  readonly what?: string
  readonly names?: readonly string[]
}

async function runSimulator(
  directory: string,
  name: string,
  { seeds, events, signal }: CatcherOptions,
): Promise<Verdict> {
  let seed = 0
  let last: SeekLine = {}
  const args = ['test/campaigns/mutants/seek.ts', name, String(seeds.first), String(seeds.last), String(events)]
  const ended = await run(directory, args, {
    idleTimeoutMs: SEED_MS,
    signal,
    onLine: (line) => {
      last = line.startsWith('{') ? (JSON.parse(line) as SeekLine) : last
      seed = last.seed ?? seed
    },
  })
  if (ended.timedOut) return { kind: 'hang', what: `seed ${seed} does not end` }
  const what = `${last.rule ?? 'threw'}: ${firstLine(last.what ?? lastLines(ended.stderr))}`
  if (TYPING_ERRORS.some((error) => last.names?.includes(error) ?? ended.stderr.includes(error))) {
    return { kind: 'broken', what }
  }
  switch (last.end) {
    case 'nothing':
      return { kind: 'missed' }
    case 'violation':
      return { kind: 'caught', what: last.rule as string, seed }
    case 'threw':
    case undefined:
  }
  return { kind: 'broken', what: `seed ${seed}: ${what}` }
}

async function runModel(directory: string, { seeds, signal }: CatcherOptions): Promise<Verdict> {
  let verdict: Verdict | undefined
  const range = ['--seed', String(seeds.first), '--last-seed', String(seeds.last)]
  const ended = await run(directory, ['test/campaigns/commands/model.ts', ...range, '--jobs', '1', '--no-shrink'], {
    idleTimeoutMs: SUITE_MS,
    signal,
    onLine: (line) => {
      const [, seed, what] = /^Seed (\d+) fails (.*)/u.exec(line) ?? []
      if (what === undefined) return

      const isBroken = TYPING_ERRORS.some((error) => what.includes(error))
      verdict = isBroken ? { kind: 'broken', what } : { kind: 'caught', what: firstLine(what), seed: Number(seed) }
    },
  })

  if (ended.timedOut) return { kind: 'hang', what: 'a seed does not end' }
  return verdict ?? (ended.code === 0 ? { kind: 'missed' } : { kind: 'broken', what: lastLines(ended.stderr) })
}

function firstLine(text: string): string {
  return (text.split('\n')[0] ?? '').slice(0, 200)
}

function lastLines(text: string): string {
  return text.trim().split('\n').slice(-3).join(' / ').slice(0, 400)
}
