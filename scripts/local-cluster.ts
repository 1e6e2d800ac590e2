/**
 * A local cluster to try things on: three peers, each a process and a data directory of its own, until Ctrl-C or until
 * the terminal window is closed.
 *
 * ```
 * npm start                                         three peers in .pinset/, APIs on 9094, 9194 and 9294
 * npm start -- --peers 5 --data /tmp/c --ports any
 * ```
 *
 * A peer that ends, or is killed, leaves the others running; the script says how to start it again, and ends with the
 * last one. The first start makes the peers with the same commands that an operator types; later ones find them and
 * keep everything.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { parseArgs } from 'node:util'

import { stopPeer } from '../packages/cli/src/connection/stop-peer.ts'
import { signInUrl } from '../packages/cli/src/connection/target.ts'
import { quoted } from '../packages/cli/src/output/format.ts'

const FIRST_API_PORT = 9094
const FIRST_CLUSTER_PORT = 9096
const PORT_STEP = 100
const READY_TIMEOUT_MS = 60_000
const STOP_TIMEOUT_MS = 20_000
const ANSWER_TIMEOUT_MS = 2_000
/** Log level of warnings. */
const WARN = 40
const NO_LEADER = 'There is no leader'
const LEADER = new Set(['This peer leads', 'Another peer leads'])

const usage = `npm start -- [--peers N] [--data DIR] [--ports fixed|any]

  --peers N      number of peers, from 1 to 9 (default 3)
  --data DIR     directory for the data of the peers (default .pinset)
  --ports fixed  new peers use ports 9094, 9194, … (API), 9096, 9196, … (cluster) and 9098, 9198, … (gateway), the first one's IPFS node at 4001 (default)
  --ports any    new peers use free ports and keep them; existing peers keep their ports
  --help         show this help
`

const values = parse()
if (values.help) {
  process.stdout.write(usage)
  process.exit(0)
}
const count = Number(values.peers)
if (!Number.isInteger(count) || count < 1 || count > 9) {
  fail(`--peers must be a number from 1 to 9, not "${values.peers}"`)
}
if (values.ports !== 'fixed' && values.ports !== 'any') fail(`--ports must be "fixed" or "any", not "${values.ports}"`)

const root = resolve(values.data)
const pinset = join(import.meta.dirname, '..', 'packages', 'cli', 'bin', 'pinset.js')
const children = new Map<number, ChildProcess>()
/** Peers that have logged that there is no leader, and have no leader yet. */
const leaderless = new Set<number>()
let isUp = false
let stopping = false
/** True if a peer has logged that another program uses its port. */
let portInUse = false

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => void stop(0))
// After its window was closed, a terminal accepts no output. The peers must still be stopped.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})

const running = await alreadyRunning()
if (running.length > 0) {
  const names = running.map(({ name }) => name).join(', ')
  const pids = running.map(({ pid }) => pid).join(' ')
  fail(`already running, perhaps in another terminal: ${names}; stop with: kill ${pids}`)
}
const fresh = !existsSync(join(directoryOf(1), 'config.json'))
say(
  fresh
    ? `making ${count === 1 ? 'one peer' : `${count} peers`} in ${shown(root)}`
    : `starting the peers in ${shown(root)}`,
)
const started = performance.now()
const isNew = (peer: number): boolean => !existsSync(join(directoryOf(peer), 'config.json'))
if (isNew(1)) init(1)
await start(1)
const others = Array.from({ length: count - 1 }, (_, position) => position + 2)
// The invitation comes from the running first peer.
const invitation = others.some(isNew) ? run(['invite', '--data', directoryOf(1)]) : ''
for (const peer of others.filter(isNew)) init(peer, invitation)
await Promise.all(others.map(start))
await allReady()
isUp = true
say(
  `${count} ${count === 1 ? 'peer is' : 'peers are'} ready after ${((performance.now() - started) / 1000).toFixed(1)} s\n`,
)
process.stdout.write(whatToTry())

function parse() {
  try {
    return parseArgs({
      options: {
        data: { type: 'string', default: join(import.meta.dirname, '..', '.pinset') },
        peers: { type: 'string', default: '3' },
        ports: { type: 'string', default: 'fixed' },
        help: { type: 'boolean', short: 'h', default: false },
      },
    }).values
  } catch (error) {
    const [reason = ''] = (error instanceof Error ? error.message : String(error)).split(/\. |\n/)
    return fail(`${reason}; see --help`)
  }
}

function directoryOf(peer: number): string {
  return join(root, `peer-${peer}`)
}

/** Runs `pinset init`. Every peer except the first needs an invitation. */
function init(peer: number, invitation = ''): void {
  const any = values.ports === 'any'
  const args = ['init', '--data', directoryOf(peer), '--name', `peer-${peer}`]
  args.push('--listen', `/ip4/127.0.0.1/tcp/${any ? 0 : FIRST_CLUSTER_PORT + (peer - 1) * PORT_STEP}`)
  args.push('--api', `127.0.0.1:${any ? 0 : FIRST_API_PORT + (peer - 1) * PORT_STEP}`)
  if (invitation !== '') args.push('--join', '-')
  run(args, invitation)
}

/** Shows the messages of the command only if it fails, because its advice is for clusters of several machines. */
function run(args: readonly string[], input = ''): string {
  const done = spawnSync(process.execPath, [pinset, ...args], { encoding: 'utf8', input })
  if (done.status !== 0) {
    process.stderr.write(done.error?.message ?? done.stderr)
    void stop(1)
    throw new Error(`pinset ${args[0] ?? ''} failed`)
  }
  return done.stdout
}

/** Resolves when the peer is ready. */
async function start(peer: number): Promise<void> {
  const directory = directoryOf(peer)
  // Use a separate process group. Then Ctrl-C reaches only this script, which stops the peers in its own order.
  const child = spawn(process.execPath, [pinset, 'start', '--data', directory], {
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
    env: { ...process.env, PINSET_LOG: process.env['PINSET_LOG'] ?? 'info' },
  })
  children.set(peer, child)
  const prefix = `peer-${peer} | `
  if (child.stderr !== null) createInterface(child.stderr).on('line', (line) => journal(peer, line))
  await new Promise<void>((done) => {
    const timer = setTimeout(() => {
      say(`peer-${peer} was not ready within ${READY_TIMEOUT_MS / 1000} s`)
      void stop(1)
    }, READY_TIMEOUT_MS)
    if (child.stdout !== null) {
      createInterface(child.stdout).on('line', (line) => {
        process.stdout.write(`${prefix}${line}\n`)
        clearTimeout(timer)
        done()
      })
    }
    // Use `close` and not `exit`, so that the last output of the peer is handled first. It may explain why the peer
    // cannot start.
    child.once('close', (code, signal) => {
      clearTimeout(timer)
      children.delete(peer)
      leaderless.delete(peer)
      if (stopping) return
      say(`peer-${peer} has stopped (${signal ?? `exit code ${code}`})`)
      if (portInUse) say('to start new peers on free ports: npm start -- --data NEW_DIRECTORY --ports any')
      if (!isUp || children.size === 0) return void stop(1)
      say(`${children.size} of ${count} peers are still running. To start peer-${peer} again, run in another terminal:`)
      say(`  npx pinset start --data ${quoted(shown(directory))}`)
    })
  })
}

interface JournalLine {
  readonly level?: number
  readonly msg?: string
  readonly url?: string
  readonly status?: number
  readonly reason?: string
  readonly leader?: string
  readonly term?: number
  readonly err?: { readonly message?: string }
}

/**
 * Prints a line of a peer's log, which is JSON. While all peers are being stopped, their messages about each other are
 * left out.
 */
function journal(peer: number, line: string): void {
  if (stopping) return
  const entry = journalLine(line)
  if (entry !== null && !isShown(peer, entry)) return
  if (entry === null && line.includes(' is in use')) portInUse = true
  const { msg = line, url, status, reason, leader, term, err } = entry ?? {}
  const details = [url, status, reason, err?.message, leader, term === undefined ? undefined : `term ${term}`]
  const given = details.filter((detail) => detail !== undefined && detail !== null && detail !== '')
  const text = given.length === 0 ? msg : `${msg} (${given.join(', ')})`
  process.stderr.write(`peer-${peer} | ${text.replaceAll(/[\p{Cc}\u2028\u2029]/gu, ' ')}\n`)
}

/** Null if the line is not from the log, for example the reason why `pinset start` ends. */
function journalLine(line: string): JournalLine | null {
  try {
    const entry: unknown = JSON.parse(line)
    return typeof entry === 'object' ? entry : null
  } catch {
    return null
  }
}

/**
 * Shows errors. When all peers are ready, it also shows warnings and changes of the leader. "There is no leader" is
 * shown only once until there is a leader again.
 */
function isShown(peer: number, { level = WARN, msg = '' }: JournalLine): boolean {
  if (process.env['PINSET_LOG'] !== undefined || level > WARN) return true
  if (!isUp) return false // Peers that start one after the other cannot reach each other for a while.
  if (msg === NO_LEADER) {
    if (leaderless.has(peer)) return false
    leaderless.add(peer)
  }
  if (LEADER.has(msg)) leaderless.delete(peer)
  return LEADER.has(msg) || level >= WARN
}

/** Resolves when every peer is a voter and has a leader. */
async function allReady(): Promise<void> {
  const deadline = Date.now() + READY_TIMEOUT_MS
  for (let peer = 1; peer <= count; peer += 1) {
    for (;;) {
      const status = (await (await fetch(`${apiOf(peer)}/cluster`)).json()) as {
        leader: string | null
        members: { suffrage: string }[]
      }
      if (status.leader !== null && status.members.filter(({ suffrage }) => suffrage === 'voter').length >= count) break
      if (Date.now() > deadline) {
        say(`the peers did not agree on a leader within ${READY_TIMEOUT_MS / 1000} s`)
        return stop(1)
      }
      await new Promise((wake) => setTimeout(wake, 50))
    }
  }
}

interface RunFile {
  readonly pid: number
  readonly peerId: string
  readonly api: string
  readonly gateway?: string
}

function runFileOf(peer: number): RunFile {
  return JSON.parse(readFileSync(join(directoryOf(peer), 'run.json'), 'utf8')) as RunFile
}

function apiOf(peer: number): string {
  return runFileOf(peer).api
}

/** Asks each peer, because a killed peer leaves its `run.json`. */
async function alreadyRunning(): Promise<{ readonly name: string; readonly pid: number }[]> {
  const found = []
  for (let peer = 1; peer <= count; peer += 1) {
    try {
      const { pid, peerId, api } = runFileOf(peer)
      const response = await fetch(`${api}/cluster`, { signal: AbortSignal.timeout(ANSWER_TIMEOUT_MS) })
      if (((await response.json()) as { peerId: string }).peerId === peerId) found.push({ name: `peer-${peer}`, pid })
    } catch {
      // This peer does not run.
    }
  }
  return found
}

function whatToTry(): string {
  const isWindows = process.platform === 'win32'
  const gateway = runFileOf(1).gateway?.replace('127.0.0.1', 'localhost')
  return [
    `Web page: ${apiOf(1)}`,
    `As an administrator: ${signInUrl(directoryOf(1))}`,
    '',
    'Or try, in another terminal:',
    '',
    // The commands find the token in the data directory, unless PINSET_API names a peer.
    ...(process.env['PINSET_API'] ? [isWindows ? '  $env:PINSET_API=$null' : '  unset PINSET_API'] : []),
    isWindows ? `  $env:PINSET_PATH='${directoryOf(1)}'` : `  export PINSET_PATH=${quoted(directoryOf(1))}`,
    '  npx pinset add README.md      add a file and pin it on all peers',
    '  npx pinset status             see on how many peers each pin is',
    '  npx pinset cluster status     see the peers, and which one leads',
    ...(count === 1
      ? []
      : [
          `  npx pinset --api ${apiOf(2)} status     ask another peer`,
          `${`  kill ${runFileOf(count).pid}`.padEnd(32)}stop peer-${count}; the others go on`,
        ]),
    '',
    ...(gateway === undefined ? [] : [`Public files are at ${gateway}/ipfs/CID`]),
    'Ctrl-C stops all peers. Run the same command again to continue.',
    '',
  ].join('\n')
}

async function stop(code: number): Promise<void> {
  if (stopping) return
  stopping = true
  if (process.stderr.isTTY) process.stderr.write('\n') // The terminal has printed ^C. Continue in a new line.
  if (children.size > 0) say('stopping')
  const ended = [...children].map(
    ([peer, child]) =>
      new Promise<void>((done) => {
        child.once('exit', () => done())
        if (child.exitCode !== null || child.signalCode !== null) done()
        // A peer that is still starting takes no request.
        void stopPeer(directoryOf(peer), { signal: AbortSignal.timeout(STOP_TIMEOUT_MS) })
          .catch(() => false)
          .then(() => child.kill('SIGTERM'))
      }),
  )
  const late = setTimeout(() => {
    say('a peer does not stop; killing it')
    for (const child of children.values()) child.kill('SIGKILL')
  }, STOP_TIMEOUT_MS)
  await Promise.all(ended)
  clearTimeout(late)
  process.exit(code)
}

function shown(path: string): string {
  const short = relative(process.cwd(), path)
  return short.startsWith('..') ? path : `${short}/`
}

function say(what: string): void {
  process.stderr.write(`local cluster: ${what}\n`)
}

function fail(what: string): never {
  say(what)
  process.exit(1)
}
