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
 * last one. The first start makes the peers with the same commands that an operator types; a later start runs the
 * peers in the directory that are members now, whoever has made them.
 */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { createInterface } from 'node:readline'
import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { stopPeer } from '../packages/cli/src/connection/stop-peer.ts'
import { signInUrl } from '../packages/cli/src/connection/target.ts'
import { quoted } from '../packages/cli/src/output/format.ts'
import { isLockedBy } from '../packages/resources/src/files/lock-file.ts'

const FIRST_API_PORT = 9094
const FIRST_CLUSTER_PORT = 9096
const PORT_STEP = 100
const DEFAULT_PEERS = 3
const MAX_VOTERS = 5
const POLL_MS = 50
const EXPLAIN_AFTER_MS = 20_000
/** After this time, a cluster with a leader no longer waits for its other peers. */
const LATE_PEER_MS = 60_000
const STOP_TIMEOUT_MS = 20_000
const ANSWER_TIMEOUT_MS = 2_000
/** Log level of warnings. */
const WARN = 40
const NO_LEADER = 'There is no leader'
const LEADER = new Set(['This peer leads', 'Another peer leads'])

const usage = `npm start -- [--peers N] [--data DIR] [--ports fixed|any]

  --peers N      create the missing ones of peer-1 to peer-N, up to 9 (default: 3 at the first start)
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
const count = Number(values.peers ?? DEFAULT_PEERS)
if (!Number.isInteger(count) || count < 1 || count > 9) {
  fail(`--peers must be a number from 1 to 9, not "${values.peers}"`)
}
if (values.ports !== 'fixed' && values.ports !== 'any') fail(`--ports must be "fixed" or "any", not "${values.ports}"`)

const root = resolve(values.data)
const pinset = join(import.meta.dirname, '..', 'packages', 'cli', 'bin', 'pinset.js')
const children = new Map<string, ChildProcess>()
/** Peers that have logged that there is no leader, and have no leader yet. */
const leaderless = new Set<string>()
let isUp = false
let stopping = false
/** True if a peer has logged that another program uses its port. */
let portInUse = false

for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => void stop(0))
// After its window was closed, a terminal accepts no output. The peers must still be stopped.
for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})

const startedMs = performance.now()
const isFresh = listPeers().length === 0
say(`${isFresh ? `making ${count === 1 ? 'one peer' : `${count} peers`}` : 'starting the peers'} in ${shown(root)}`)
if (isFresh) init(1)

// Only a running cluster knows its members, because a peer can be added or removed while it is off.
const elsewhere = await askPeers()
for (const peer of listPeers()) {
  if (!elsewhere.some(({ name }) => name === peer)) start(peer)
}
let cluster = await waitForCluster()
if (isFresh || values.peers !== undefined) cluster = await addMissingPeers(cluster)
await stopNonMembers(cluster)

if (children.size === 0) {
  const pids = elsewhere.map(({ pid }) => pid).join(' ')
  fail(`already running, perhaps in another terminal: ${namesOf(elsewhere)}; stop with: kill ${pids}`)
}
isUp = true
printCluster(cluster)

function parse() {
  try {
    return parseArgs({
      options: {
        data: { type: 'string', default: join(import.meta.dirname, '..', '.pinset') },
        peers: { type: 'string' },
        ports: { type: 'string', default: 'fixed' },
        help: { type: 'boolean', short: 'h', default: false },
      },
    }).values
  } catch (error) {
    const [reason = ''] = (error instanceof Error ? error.message : String(error)).split(/\. |\n/)
    return fail(`${reason}; see --help`)
  }
}

/** A peer has the name of its directory here. */
function directoryOf(peer: string): string {
  return join(root, peer)
}

/** The peers in the directory. Those of this script come first. */
function listPeers(): string[] {
  const peers = (existsSync(root) ? readdirSync(root) : []).filter((name) =>
    existsSync(join(root, name, 'config.json')),
  )
  return peers.sort((a, b) => Number(b.startsWith('peer-')) - Number(a.startsWith('peer-')) || a.localeCompare(b))
}

async function addMissingPeers(present: Cluster): Promise<Cluster> {
  const numbers = Array.from({ length: count }, (_, position) => position + 1)
  const missing = numbers.filter((number) => !listPeers().includes(`peer-${number}`))
  if (missing.length === 0) return present

  const invitation = run(['invite', '--data', directoryOf(present.first.name)])
  for (const number of missing) init(number, invitation)

  const added = missing.map((number) => `peer-${number}`)
  for (const peer of added) start(peer)
  return await waitForCluster(added)
}

/** Runs `pinset init`. Every peer except the first needs an invitation. */
function init(peer: number, invitation = ''): void {
  const any = values.ports === 'any'
  const args = ['init', '--data', directoryOf(`peer-${peer}`), '--name', `peer-${peer}`]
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

function start(peer: string): void {
  if (stopping) return

  const directory = directoryOf(peer)
  // Use a separate process group. Then Ctrl-C reaches only this script, which stops the peers in its own order.
  const child = spawn(process.execPath, [pinset, 'start', '--data', directory], {
    stdio: ['ignore', 'pipe', 'pipe'],
    detached: true,
    env: { ...process.env, PINSET_LOG: process.env['PINSET_LOG'] ?? 'info' },
  })
  children.set(peer, child)
  createInterface(child.stderr).on('line', (line) => journal(peer, line))
  createInterface(child.stdout).on('line', (line) => process.stdout.write(`${peer} | ${line}\n`))

  // Use `close` and not `exit`, so that the last output of the peer is handled first. It may explain why the peer
  // cannot start.
  child.once('close', (code, signal) => {
    leaderless.delete(peer)
    children.delete(peer)
    if (stopping) return

    say(`${peer} has stopped (${signal ?? `exit code ${code}`})`)
    if (portInUse) say('to start new peers on free ports: npm start -- --data NEW_DIRECTORY --ports any')
    if ((isFresh && !isUp) || children.size === 0) return void stop(1)
    say(`the other peers are still running. To start ${peer} again, run in another terminal:`)
    say(`  npx pinset start ${dataOption(peer)}`)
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
function journal(peer: string, line: string): void {
  if (stopping) return
  const entry = journalLine(line)
  if (entry !== null && !isShown(peer, entry)) return
  if (entry === null && line.includes(' is in use')) portInUse = true
  const { msg = line, url, status, reason, leader, term, err } = entry ?? {}
  const details = [url, status, reason, err?.message, leader, term === undefined ? undefined : `term ${term}`]
  const given = details.filter((detail) => detail !== undefined && detail !== null && detail !== '')
  const text = given.length === 0 ? msg : `${msg} (${given.join(', ')})`
  process.stderr.write(`${peer} | ${text.replaceAll(/[\p{Cc}\u2028\u2029]/gu, ' ')}\n`)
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
function isShown(peer: string, { level = WARN, msg = '' }: JournalLine): boolean {
  if (process.env['PINSET_LOG'] !== undefined || level > WARN) return true
  if (!isUp) return false // Peers that start one after the other cannot reach each other for a while.
  if (msg === NO_LEADER) {
    if (leaderless.has(peer)) return false
    leaderless.add(peer)
  }
  if (LEADER.has(msg)) leaderless.delete(peer)
  return LEADER.has(msg) || level >= WARN
}

/** A peer that responds: its `run.json`, and its response to `GET /cluster`. */
interface RunningPeer {
  readonly name: string
  readonly pid: number
  readonly peerId: string
  readonly api: string
  readonly gateway?: string
  readonly addresses: readonly string[]
  readonly status: {
    readonly clusterId: string | null
    readonly peerId: string
    readonly relation: string
    readonly leader: string | null
    readonly members: readonly { peerId: string; name: string; suffrage: string; reachable: boolean }[]
  }
  /** It is a member, and has caught up with a leader. */
  readonly isReady: boolean
}

interface Cluster {
  /** A ready member, which gets the commands. */
  readonly first: RunningPeer
  readonly members: readonly RunningPeer[]
  readonly nonMembers: readonly RunningPeer[]
}

/** Asks each peer, because a killed peer leaves its `run.json`. */
async function askPeers(): Promise<RunningPeer[]> {
  const results = await Promise.allSettled(listPeers().map(askPeer))
  return results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []))
}

/** @throws when the peer does not run. */
async function askPeer(name: string): Promise<RunningPeer> {
  const read = (file: string): string => readFileSync(join(directoryOf(name), file), 'utf8').trim()
  const runFile = JSON.parse(read('run.json')) as Omit<RunningPeer, 'name' | 'status' | 'isReady'>
  // A removed peer accepts only this token. After a crash, another program may have its port.
  if (!isLockedBy(directoryOf(name), runFile.pid)) throw new Error(`${name} does not run`)
  const headers = { authorization: `Bearer ${read('local.token')}` }
  const get = (path: string): Promise<Response> =>
    fetch(`${runFile.api}${path}`, { headers, signal: AbortSignal.timeout(ANSWER_TIMEOUT_MS) })

  // In this order, a ready peer shows the present members.
  const isReady = (await get('/ready')).ok
  const status = (await (await get('/cluster')).json()) as RunningPeer['status']
  if (status.peerId !== runFile.peerId) throw new Error(`${name} does not respond`)
  return { ...runFile, name, status, isReady }
}

/**
 * Resolves when the running members are ready. Without a leader, it says who is missing, and keeps waiting.
 *
 * @param added - these new peers must get their votes.
 */
async function waitForCluster(added: readonly string[] = []): Promise<Cluster> {
  const sinceMs = performance.now()
  let hasExplained = false

  for (; ; await sleep(POLL_MS)) {
    const peers = await askPeers()
    const found = findCluster(peers)
    const waitedMs = performance.now() - sinceMs
    if (stopping) continue

    if (found !== undefined) {
      const late = [...children.keys()].filter((peer) => isLate(peer, found, added))
      if (late.length === 0) return found
      if (waitedMs < LATE_PEER_MS) continue

      say(`not ready yet: ${late.join(', ')}; see \`npx pinset cluster status ${dataOption(found.first.name)}\``)
      return found
    }

    const member = peers.find(({ status }) => status.relation === 'member') ?? peers[0]
    if (member !== undefined && waitedMs > EXPLAIN_AFTER_MS && !hasExplained) {
      hasExplained = true
      noteSilentMembers(member, peers)
      say(`waiting for a leader; \`npx pinset cluster status ${dataOption(member.name)}\` says what to do`)
    }
  }
}

/** Undefined: no member is ready. The directory may also have peers of other clusters. */
function findCluster(peers: readonly RunningPeer[]): Cluster | undefined {
  const own = peers.find(({ status }) => status.clusterId !== null)?.status.clusterId
  const first = peers.find(({ isReady, status }) => isReady && status.clusterId === own)
  if (first === undefined) return undefined

  const members = peers.filter((peer) => first.status.members.some(({ peerId }) => peerId === peer.peerId))
  return { first, members, nonMembers: peers.filter((peer) => !members.includes(peer)) }
}

function isLate(peer: string, { first, members, nonMembers }: Cluster, added: readonly string[]): boolean {
  const nonMember = nonMembers.find(({ name }) => name === peer)
  if (nonMember !== undefined) {
    const isJoining = nonMember.isReady && nonMember.status.clusterId === first.status.clusterId
    return isJoining || added.includes(peer) || existsSync(join(directoryOf(peer), 'invitation'))
  }

  const member = members.find(({ name }) => name === peer)
  if (member?.isReady !== true) return true

  const voters = first.status.members.filter(({ suffrage }) => suffrage === 'voter')
  const hasVote = voters.some(({ peerId }) => peerId === member.peerId)
  return added.includes(peer) && !hasVote && voters.length < MAX_VOTERS
}

async function stopNonMembers({ first, nonMembers }: Cluster): Promise<void> {
  for (const { name, addresses } of nonMembers) {
    const child = children.get(name)
    if (child === undefined) continue

    // This end needs no message.
    await stopChild(name, child.removeAllListeners('close'))
    children.delete(name)
    say(`${name} is not a member of the cluster, so it stays off. To add it, run in two other terminals:`)
    say(`  npx pinset start ${dataOption(name)}`)
    say(`  npx pinset peers add ${addresses[0] ?? 'ADDRESS'} ${dataOption(first.name)}`)
  }
}

function noteSilentMembers({ status }: RunningPeer, running: readonly RunningPeer[]): void {
  for (const { peerId, name, reachable } of status.members) {
    if (reachable || running.some((peer) => peer.peerId === peerId)) continue
    say(`${name} is a member, but does not respond; start it with \`npx pinset start --data DIRECTORY\``)
  }
}

function printCluster({ first, members }: Cluster): void {
  noteSilentMembers(first, members)
  if (elsewhere.length > 0) say(`already running in another terminal, and not stopped by Ctrl-C: ${namesOf(elsewhere)}`)

  const ready = members.filter(({ isReady }) => isReady)
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1)
  say(`${ready.length} ${ready.length === 1 ? 'peer is' : 'peers are'} ready after ${seconds} s\n`)
  process.stdout.write(whatToTry(first, ready.slice(1)))
}

function whatToTry(first: RunningPeer, [second, third]: readonly RunningPeer[]): string {
  const isWindows = process.platform === 'win32'
  const gateway = first.gateway?.replace('127.0.0.1', 'localhost')
  return [
    `Web page: ${first.api}`,
    `As an administrator: ${signInUrl(directoryOf(first.name))}`,
    '',
    'Or try, in another terminal in this folder:',
    '',
    // The commands find the token in the data directory, unless PINSET_API names a peer.
    ...(process.env['PINSET_API'] ? [isWindows ? '  $env:PINSET_API=$null' : '  unset PINSET_API'] : []),
    isWindows
      ? `  $env:PINSET_PATH='${directoryOf(first.name)}'`
      : `  export PINSET_PATH=${quoted(directoryOf(first.name))}`,
    '  npx pinset add README.md      add a file and pin it on all peers',
    '  npx pinset status             see on how many peers each pin is',
    '  npx pinset cluster status     see the peers, and which one leads',
    ...(second === undefined ? [] : [`  npx pinset --api ${second.api} status     ask another peer`]),
    ...(third === undefined ? [] : [`${`  kill ${third.pid}`.padEnd(32)}stop ${third.name}; the others go on`]),
    '',
    'These peers are for trying Pinset: they share one disk, and other machines cannot reach them.',
    ...(isRoutingOff(first.name)
      ? [
          'Their routing is off, so they do not search the IPFS network. To pin a CID from there, add --origin https://GATEWAY,',
          'or run `npx pinset config ipfs.routing default` and start the peers again.',
        ]
      : []),
    '',
    ...(gateway === undefined ? [] : [`Public files are at ${gateway}/ipfs/CID`]),
    'Ctrl-C stops all peers. Run the same command again to continue.',
    '',
  ].join('\n')
}

function isRoutingOff(peer: string): boolean {
  const { ipfs } = JSON.parse(readFileSync(join(directoryOf(peer), 'config.json'), 'utf8')) as {
    ipfs?: { routing?: string[]; dht?: string[] }
  }
  const isOff = (variable = '', list?: string[]): boolean => (variable === '' ? list?.length === 0 : variable === 'off')
  return (
    isOff(process.env['PINSET_IPFS_ROUTING'], ipfs?.routing) && isOff(process.env['PINSET_IPFS_DHT'], ipfs?.dht ?? [])
  )
}

async function stop(code: number): Promise<void> {
  if (stopping) return
  stopping = true
  if (process.stderr.isTTY) process.stderr.write('\n') // The terminal has printed ^C. Continue in a new line.
  if (children.size > 0) say('stopping')
  await Promise.all([...children].map(([peer, child]) => stopChild(peer, child)))
  process.exit(code)
}

async function stopChild(peer: string, child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return

  const late = setTimeout(() => {
    say(`${peer} does not stop; killing it`)
    child.kill('SIGKILL')
  }, STOP_TIMEOUT_MS)
  // A peer that is still starting takes no request.
  void stopPeer(directoryOf(peer), { signal: AbortSignal.timeout(STOP_TIMEOUT_MS) })
    .catch(() => false)
    .then(() => child.kill('SIGTERM'))

  await once(child, 'exit')
  clearTimeout(late)
}

function namesOf(peers: readonly RunningPeer[]): string {
  return peers.map(({ name }) => name).join(', ')
}

function dataOption(peer: string): string {
  return `--data ${quoted(shown(directoryOf(peer)))}`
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
