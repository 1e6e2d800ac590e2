/**
 * Damages the disks and kills the processes of real peers while content is added, moved and collected.
 *
 * The judge reads the packs itself, and compares the files with their sources. It checks after each round:
 *
 * 1. No file is lost. Each round takes bytes from only one peer, so a good copy was always left.
 * 2. After a scrub, each peer that reports `pinned` has all files. For a sharded pin, each block has the reported
 *    number of copies.
 * 3. The cluster repairs every pin to two good copies.
 * 4. The owner of a Kubo and the cluster have not removed each other's protection.
 *
 * Within a round, `add` must leave two copies without rot, and so must the release of an old version.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'

import { must } from '../../../packages/ipfs-connector/test/samples.ts'
import { Random } from '../../simulation/simulator/random.ts'
import { TestKubo } from '../../support/kubo/test-kubo.ts'
import { bytesOf, SpawnedCluster, type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'
import { damage, killDuring, nodeDirectory, PoolCluster, SETTINGS } from './content-faults.ts'
import { FACTOR, isPool, PEERS, planOf, POOL, type Round, shuffled, usesKubo } from './content-plan.ts'
import { KuboMember, kubos } from './kubo-member.ts'
import { type Files, StoredFiles } from './stored-files.ts'

const FIRST_FOLDERS = 3
/** A killed peer stays off this long if the operation waits for it. */
const DOWN_MS = 4000
/** The campaign goes on if a move or a garbage collection takes longer. */
const PATIENCE_MS = 10_000
const STEP = { timeoutMs: 90_000, pauseMs: 200 }
/** A compaction can move a block while the judge reads, so a finding has to repeat. */
const READS = 3

export interface ContentCampaignOptions {
  readonly seed: number
  readonly rounds: number
  /** False shows that the campaign can fail: peers do not know their rot. */
  readonly scrub: boolean
  readonly print: (line: string) => void
  readonly signal?: AbortSignal
}

/** A folder that the cluster has acknowledged. */
interface Folder {
  readonly name: string
  readonly cid: string
  readonly files: Files
  readonly isSharded: boolean
  /** In a pool, each version has at least this size. */
  readonly poolBytes?: number | undefined
}

/** A promise is broken. Waiting does not help. */
class Violation extends Error {}

/** @throws an error when a step fails or a promise is broken; then it has kept the logs of the peers. */
export async function runContentCampaign(options: ContentCampaignOptions): Promise<void> {
  const { seed, rounds, scrub, print, signal } = options
  const beginMs = performance.now()
  const seconds = (): string => `${((performance.now() - beginMs) / 1000).toFixed(1)} s`
  Object.assign(process.env, SETTINGS)
  await using kubo = usesKubo(seed) ? await TestKubo.start() : undefined
  await using cluster = await (isPool(seed) ? PoolCluster : SpawnedCluster).of(kubo === undefined ? PEERS : PEERS - 1)
  if (kubo !== undefined) {
    const invitation = (await cluster.peer(1).must('invite')).trim()
    kubos.set(await cluster.add(['--join', invitation, '--ipfs', kubo.socket]), new KuboMember(kubo))
    await cluster.allVoters(PEERS)
  }

  process.env['XDG_CACHE_HOME'] = join(cluster.directory, 'cache')
  const campaign = new Campaign(cluster, print)
  try {
    await campaign.begin(new Random(seed, 1))
    for (const [at, round] of planOf(seed, rounds).entries()) {
      signal?.throwIfAborted()
      print(`${seconds()}, round ${at + 1}: ${round.fault}; ${round.operation}`)
      await campaign.play(round)
      campaign.checkNothingIsLost()
      if (scrub) await campaign.scrub()
      await campaign.checkRepair()
      await campaign.checkKuboOwner(round.random)
    }
    const files = await campaign.checkDownloads()
    print(`seed ${seed}: ${rounds} rounds in ${seconds()}; ${files} files, none lost, no false "pinned"`)
  } catch (error) {
    const directory = mkdtempSync(join(tmpdir(), 'pinset-campaign-'))
    for (const { name, log } of cluster.peers) writeFileSync(join(directory, `${name}.log`), log)
    print(`seed ${seed} failed; the logs of all peers are in ${directory}`)
    throw error
  }
}

class Campaign {
  readonly #cluster: SpawnedCluster
  readonly #print: (line: string) => void
  readonly #ids = new Map<SpawnedPeer, string>()
  /** By name. */
  readonly #folders = new Map<string, Folder>()
  #added = 0

  constructor(cluster: SpawnedCluster, print: (line: string) => void) {
    this.#cluster = cluster
    this.#print = print
    for (const peer of cluster.peers) this.#ids.set(peer, peer.runFile.peerId)
  }

  async begin(random: Random): Promise<void> {
    if (this.#cluster instanceof PoolCluster) {
      for (const poolBytes of [POOL.wholeBytes, POOL.shardedBytes]) {
        await this.#adding(random, [], { poolBytes })(this.#cluster.peer(1))
      }
      return await this.checkRepair()
    }

    const adds = Array.from({ length: FIRST_FOLDERS }, () => {
      const [peer, ...others] = shuffled(random, this.#cluster.peers) as [SpawnedPeer, ...SpawnedPeer[]]
      return this.#adding(random, others.slice(0, FACTOR))(peer)
    })
    await Promise.all(adds)
    await this.checkRepair()
  }

  async play(round: Round): Promise<void> {
    const { random, operation } = round
    const { peers } = this.#cluster
    const folders = shuffled(random, [...this.#folders.values()])
    const folder = folders.find(({ isSharded }) => isSharded && random.chance(0.6)) ?? must(folders[0])
    const holders = shuffled(random, await this.#reporting(folder)) as [SpawnedPeer, ...SpawnedPeer[]]
    const others = shuffled(random, peers).filter((peer) => !holders.includes(peer))
    const [source, target] = [holders.at(-1), others[0]] as [SpawnedPeer, SpawnedPeer]
    // Half of the time, the damaged holder has to keep its copy.
    const targets = [target, random.chance(0.5) ? holders[0] : (others[1] ?? source)]
    const victim = round.victim === 'source' || operation === 'remove' ? source : target
    const operate = this.#operation(round, folder, targets)
    this.#print(
      `  ${folder.isSharded ? 'a shard of ' : ''}${folder.name} is on ${namesOf(holders)}; the targets are ${namesOf(targets)}`,
    )

    const isLimit = round.fault === 'reach the storage limit'
    await damage(round, isLimit ? [target] : holders)
    if (operation === 'replace') await this.#remove(source, folder)
    await this.#collect()
    let isDone = false
    // The operation goes on after the kill, if it can.
    const attempt = operate(operation === 'move' || operation === 'remove' ? (others.at(-1) ?? source) : source).then(
      () => {
        isDone = true
        return this.#collect()
      },
      (error: unknown) => error,
    )
    const patience = delay(2 * PATIENCE_MS, undefined, { ref: false })
    this.#print(`  ${await killDuring(round, victim, Promise.race([attempt, patience]))}`)
    await Promise.race([attempt, delay(DOWN_MS, undefined, { ref: false })])
    if (isLimit && target.isReady) await target.kill() // its next start has its usual limit
    await Promise.all(peers.filter(({ isReady }) => !isReady).map((peer) => peer.start()))
    const error = await attempt
    if (error instanceof Violation) throw error
    if (!isDone) {
      this.#print(`  repeating, after: ${String(error).trim()}`)
      await repeat(operation, () => operate(source).catch((failure: unknown) => this.#followAdvice(failure)))
    }
    if (operation === 'add a version') await this.#checkRelease(folder)
    await this.#collect()
  }

  /**
   * Collects the garbage of the Kubo if a refusal advises this, and rethrows the error. The pins of a killed peer move
   * away, and their blocks can fill its Kubo. Built-in nodes get no such help.
   */
  async #followAdvice(error: unknown): Promise<never> {
    if (String(error).includes('Kubo keeps removed and moved content')) {
      this.#print(`  collecting the garbage of the Kubo, after: ${String(error).trim()}`)
      await kubos.get(this.#cluster.peer(PEERS))?.collect()
    }
    throw error
  }

  /** No scrub has run since the fault. */
  async #checkRelease({ name, cid }: Folder): Promise<void> {
    const successor = must(this.#folders.get(name))
    const isReleased = async (): Promise<boolean> => {
      const pins = await this.#cluster.peer(1).pins()
      return pins.has(successor.cid) && !pins.has(cid)
    }
    await until(`the release of the old ${name}`, isReleased, STEP)

    if (!this.#hasCopies(successor, FACTOR)) {
      throw new Violation(`the old version of ${name} is gone, but the new one has too few good copies`)
    }
  }

  /** @returns a function that may run again after a failure. */
  #operation(
    { operation, random }: Round,
    folder: Folder,
    targets: SpawnedPeer[],
  ): (peer: SpawnedPeer) => Promise<void> {
    if (operation === 'add') return this.#adding(random, targets)
    if (operation === 'replace') return this.#adding(random, targets, { poolBytes: folder.poolBytes })
    if (operation === 'add a version') {
      const add = this.#adding(random, targets, folder)
      return async (peer) => {
        await add(peer)
        await peer.must('rm', '--keep=1', folder.name)
      }
    }
    if (operation === 'move') {
      const ids = targets.map((peer) => this.#ids.get(peer)).join()
      const query = `name=${folder.name}&replication=${FACTOR}&user-allocations=${ids}`
      return async (peer) => {
        const before = namesOf(await this.#reporting(folder))
        await call(peer, 'POST', `/pins/${folder.cid}?${query}`)
        await until(
          'the move',
          async () => {
            const now = await this.#reporting(folder)
            return now.length === FACTOR && namesOf(now) !== before
          },
          { timeoutMs: PATIENCE_MS },
        ).catch(() => {}) // after a kill, the cluster may keep the old peers
      }
    }
    return (peer) => this.#remove(peer, folder)
  }

  async #remove(peer: SpawnedPeer, folder: Folder): Promise<void> {
    if (this.#folders.size > 1) this.#folders.delete(folder.name)
    if (this.#folders.has(folder.name)) return // the last folder stays
    if ((await peer.pins()).has(folder.cid)) await call(peer, 'DELETE', `/pins/${folder.cid}`)
    await until('the removal', async () => {
      await this.#collect()
      return (await this.#reporting(folder).catch(() => [])).length === 0
    })
  }

  /** Writes a new folder, or a version that shares most of its files with the old one. */
  #adding(
    random: Random,
    targets: readonly SpawnedPeer[],
    old: Partial<Folder> = {},
  ): (peer: SpawnedPeer) => Promise<void> {
    const { poolBytes } = old
    if (old.name === undefined) this.#added += 1
    const name = old.name ?? `folder-${this.#added}`
    const files = createFiles(random, old)
    const path = join(this.#cluster.directory, 'sources', name)
    rmSync(path, { recursive: true, force: true })
    for (const [file, bytes] of files) {
      mkdirSync(dirname(join(path, file)), { recursive: true })
      writeFileSync(join(path, file), bytes)
    }
    // A random version may lose most of its bytes.
    const flags = ['--replication', String(FACTOR), '--allow-empty']
    if (poolBytes === undefined) flags.push('--allocations', namesOf(targets, ','))
    // A pool has no room for a version that shares no blocks.
    if (poolBytes === undefined ? random.chance(0.5) : poolBytes === POOL.wholeBytes) flags.push('--raw-leaves')
    return async (peer) => {
      // A repeated `add` would skip the files that the interrupted one has read, and leave their rot to the scrub.
      if (old.cid !== undefined) {
        for (const [file, bytes] of files) writeFileSync(join(path, file), bytes)
      }

      const cid = (await peer.must('add', '--quieter', ...flags, path)).trim()
      const folder = { name, files, cid, poolBytes, isSharded: poolBytes === POOL.shardedBytes }
      this.#folders.set(name, folder)

      // `add` promises two sound copies of the files that it has read.
      if (!this.#hasCopies(folder, FACTOR)) {
        throw new Violation(`add has succeeded with too few good copies of ${name}`)
      }
    }
  }

  /** Garbage collection may fail, but it must not delete too much. */
  async #collect(): Promise<void> {
    const running = this.#cluster.peers.filter(({ isReady }) => isReady)
    const signal = AbortSignal.timeout(PATIENCE_MS)
    await Promise.allSettled(running.map((peer) => call(peer, 'POST', '/ipfs/gc?local=true', signal)))
    await kubos.get(this.#cluster.peer(PEERS))?.collect()
  }

  /** No scrub follows the actions of the owner, so nothing hides a lost copy. */
  async checkKuboOwner(random: Random): Promise<void> {
    const peer = this.#cluster.peer(PEERS)
    const kubo = kubos.get(peer)
    if (kubo === undefined) return

    const lost = await kubo.findLostPins()
    if (lost.length > 0) throw new Violation(`the owner of the Kubo has lost these pins: ${lost.join(' ')}`)

    const stored = [...this.#folders.values()].filter((folder) => this.#missing(folder, [peer]).length === 0)
    this.#print(`  the owner of the Kubo pins and unpins ${stored.map(({ name }) => name).join(', ') || 'nothing'}`)
    await kubo.actAsOwner(
      random,
      stored.map(({ cid }) => cid),
    )
    await this.checkRepair()
  }

  async scrub(): Promise<void> {
    await repeat('a scrub on all peers', async () => {
      const text = await call(this.#cluster.peer(1), 'POST', '/ipfs/verify')
      const results = Object.values(JSON.parse(text) as Record<string, { readonly error: string }>)
      const errors = results.map(({ error }) => error).filter((error) => error !== '')
      if (results.length < PEERS || errors.length > 0) {
        throw new Error(`${results.length} results: ${errors.join('; ')}`)
      }
    })
  }

  checkNothingIsLost(): void {
    for (const folder of this.#folders.values()) {
      const lost = this.#missing(folder, this.#cluster.peers)
      if (lost.length > 0) throw new Violation(`no peer has these files of ${folder.name} any more: ${lost.join(' ')}`)
    }
  }

  async checkRepair(): Promise<void> {
    for (const folder of this.#folders.values()) {
      await repeat(`two good copies of ${folder.name}`, async () => {
        const peers = await this.#reporting(folder)
        await this.#checkReports(folder, peers)
        const statuses = Object.values(await this.#cluster.peer(1).statuses(folder.cid))
        const isSettled = statuses.every((status) => status === 'pinned' || status === 'remote')
        if (peers.length !== FACTOR || !isSettled) throw new Error(`the statuses are ${statuses.join(', ')}`)
      })
    }
    this.checkNothingIsLost()
  }

  async #checkReports(folder: Folder, peers: readonly SpawnedPeer[]): Promise<void> {
    // A full pool may also shard a small folder.
    const { shards } = JSON.parse(await call(this.#cluster.peer(1), 'GET', `/pins/${folder.cid}`)) as {
      shards?: object
    }
    if (shards) {
      const copies = Math.min(peers.length, FACTOR)
      if (this.#hasCopies(folder, copies) || (await this.#reporting(folder)).length < copies) return
      throw new Violation(`each shard of ${folder.name} is reported on ${copies} peers, but some blocks are on fewer`)
    }
    if (folder.isSharded) throw new Violation(`${folder.name} is larger than any disk, but has no shards`)

    for (const peer of peers) {
      const missing = this.#missing(folder, [peer])
      if (missing.length > 0 && (await this.#reporting(folder)).includes(peer)) {
        throw new Violation(`${peer.name} reports ${folder.name} as pinned, but lacks ${missing.join(' ')}`)
      }
    }
  }

  /**
   * Packs also contain deleted blocks. So the peers have to deliver the files too.
   *
   * @returns their number.
   */
  async checkDownloads(): Promise<number> {
    const copies = join(this.#cluster.directory, 'copies')
    const folders = [...this.#folders.values()]
    await this.#cluster.peer(1).must('get', ...folders.map(({ cid }) => cid), '-o', `${copies}/`)
    for (const { name, cid, files } of folders) {
      for (const [path, bytes] of files) {
        if (!readFileSync(join(copies, cid, path)).equals(bytes)) throw new Violation(`${name}/${path} has changed`)
      }
    }
    return folders.reduce((sum, { files }) => sum + files.size, 0)
  }

  /** The peers that report the folder, or its weakest shard, as pinned. */
  async #reporting({ cid }: Folder): Promise<SpawnedPeer[]> {
    const { peers } = this.#cluster
    const statuses = await (peers.find(({ isReady }) => isReady) as SpawnedPeer).statuses(cid)
    return peers.filter((peer) => statuses[this.#ids.get(peer) ?? ''] === 'pinned')
  }

  /** Outside of a pool, each copy must be whole on one peer. */
  #hasCopies(folder: Folder, copies: number): boolean {
    const { peers } = this.#cluster
    if (folder.poolBytes !== undefined) return this.#missing(folder, peers, copies).length === 0
    return peers.filter((peer) => this.#missing(folder, [peer]).length === 0).length >= copies
  }

  #missing({ cid, files }: Folder, peers: readonly SpawnedPeer[], copies = 1): string[] {
    let missing = [...files.keys()]
    for (let reads = 0; reads < READS && missing.length > 0; reads += 1) {
      const now = new Set(new StoredFiles(peers.map(nodeDirectory), copies).missing(cid, files))
      missing = missing.filter((path) => now.has(path))
    }
    return missing
  }
}

function createFiles(random: Random, { files: old, poolBytes }: Partial<Folder>): Files {
  const files = new Map([...(old ?? [])].filter(() => random.chance(poolBytes === undefined ? 0.6 : 0.85)))
  const add = (bytes: number): void => {
    const id = random.int(2 ** 30)
    files.set(`${id % 4}/${id}`, Buffer.from(bytesOf(String(id), Math.floor(bytes))))
  }
  const addLarge = (): void => add(random.between(1e5, 1.5e6))

  const large = poolBytes === undefined ? [random.between(1e6, 3e6)] : []
  for (const bytes of [0, ...large, ...Array.from({ length: 40 }, () => random.int(9000))]) add(bytes)
  while ([...files.values()].reduce((sum, { length }) => sum + length, 0) < (poolBytes ?? 0)) addLarge()
  return files
}

/** Repeats the work until it succeeds, or finds a violation. */
async function repeat(what: string, work: () => Promise<void>): Promise<void> {
  const attempt = (): Promise<true | Violation> =>
    work().then(
      () => true,
      (error: unknown) => (error instanceof Violation ? error : Promise.reject(error as Error)),
    )
  const result = await until(what, attempt, STEP)
  if (result !== true) throw result
}

async function call(peer: SpawnedPeer, method: string, path: string, signal?: AbortSignal): Promise<string> {
  const response = await peer.fetch(path, { method, ...(signal && { signal }) })
  const text = await response.text()
  if (!response.ok) throw new Error(`${method} ${path} on ${peer.name}: ${text}`)
  return text
}

function namesOf(peers: readonly SpawnedPeer[], separator = ' and '): string {
  return peers.map(({ name }) => name).join(separator)
}
