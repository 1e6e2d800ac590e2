/**
 * Cuts the power of real peers, and lets their syncs fail. Then the peers start again, alone and in any order, and
 * collect garbage.
 *
 * The judge checks after each step:
 *
 * 1. No acknowledged write is lost, and no acknowledged file.
 * 2. A peer that reports `pinned` has the files.
 * 3. A peer serves nothing to strangers that it has confirmed as private.
 * 4. The cluster recovers without a person, and no log tells a person to check a sound disk.
 */
import { mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'

import { must } from '../../../packages/ipfs-connector/test/samples.ts'
import type { Random } from '../../simulation/simulator/random.ts'
import { ipfsNodeOf, type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'
import { afterChanges, FailingSync, PowerCluster } from './power-faults.ts'
import { Judge, Violation } from './power-judge.ts'
import { call, Load } from './power-load.ts'
import { PEERS, type Round } from './power-plan.ts'

/** A peer without a quorum may refuse or delay a garbage collection. The campaign goes on after this time. */
const PATIENCE_MS = 3_000
const RECOVERY = { timeoutMs: 90_000, pauseMs: 200 }

export interface PowerCampaignOptions {
  readonly rounds: readonly Round[]
  /** The file `pinset.js` of another build. */
  readonly program?: string | undefined
  readonly print: (line: string) => void
  readonly signal: AbortSignal
}

/**
 * @returns a summary.
 * @throws an error when a step fails or a promise is broken; then it has kept the logs of the peers.
 */
export async function runPowerCampaign({ rounds, program, print, signal }: PowerCampaignOptions): Promise<string> {
  const beginMs = performance.now()
  const seconds = (): string => `${((performance.now() - beginMs) / 1000).toFixed(1)} s`
  await using cluster = new PowerCluster()
  cluster.program = program ?? cluster.program
  const campaign = new Campaign(cluster, print, signal)
  try {
    await cluster.form()
    for (const [at, round] of rounds.entries()) {
      const moment = round.moment === 'ack' ? `ack of "${round.last}"` : round.moment
      print(`${seconds()}, cut ${at + 1}: ${moment}, ${round.victims} of ${PEERS} peers`)
      await campaign.play(round)
    }
    await campaign.judge.checkDownloads()
    for (const { name, log } of cluster.peers) {
      const [line] = /^.*check the disk.*$/mu.exec(log) ?? []
      if (line !== undefined) throw new Violation(`the disk of ${name} is sound, but its log says: ${line}`)
    }
    const writes = `${campaign.load.acknowledged} acknowledged writes`
    return `${rounds.length} cuts and ${cluster.cuts} restarts of machines in ${seconds()}; ${writes}, nothing lost`
  } catch (error) {
    signal.throwIfAborted()
    const directory = mkdtempSync(join(tmpdir(), 'pinset-campaign-'))
    for (const { name, log } of cluster.peers) writeFileSync(join(directory, `${name}.log`), log)
    print(`the logs of all peers are in ${directory}`)
    throw error
  }
}

class Campaign {
  readonly load: Load
  readonly judge: Judge
  readonly #cluster: PowerCluster
  readonly #print: (line: string) => void
  readonly #signal: AbortSignal

  constructor(cluster: PowerCluster, print: (line: string) => void, signal: AbortSignal) {
    this.#cluster = cluster
    this.#print = print
    this.#signal = signal
    this.load = new Load(cluster.peers)
    this.judge = new Judge(cluster.peers, this.load, signal)
  }

  async play(round: Round): Promise<void> {
    const { random } = round
    const { peers } = this.#cluster
    await this.load.run(peers, random, this.#signal, 6)
    // Without this, a young peer loses all of its unsynced state, which is easier to notice than a part.
    if (round.moment === 'ack' || random.chance(0.5)) await this.#cluster.flush()
    await this.#fault(round, random.shuffle([...peers]).slice(0, round.victims))
    this.judge.checkDisks()
    await this.#startAlone(random)
    await this.#recover()
    await Promise.all(peers.map((peer) => this.#collect(peer)))
    this.judge.checkDisks()
    for (const peer of peers) await this.judge.checkPeer(peer)
    // The judge would wait five seconds for each old site on each peer that starts alone.
    this.load.domains.clear()
  }

  /** Afterwards, at least the victims are off. */
  async #fault({ moment, last, random }: Round, victims: readonly SpawnedPeer[]): Promise<void> {
    const cluster = this.#cluster
    const [first] = victims as [SpawnedPeer]
    switch (moment) {
      case 'ack':
        await this.load.perform(last, first, random, this.#signal)
        return await cluster.cut(victims)
      case 'load':
        return await this.#duringLoad(cluster.peers, random, () => cluster.cut(victims))
      case 'in-turn': {
        await this.#duringLoad(cluster.peers, random, () => cluster.cut(victims))
        const others = cluster.peers.filter(({ isReady }) => isReady)
        await this.#repeat('a leader among the others', () => this.judge.checkPinset(must(others[0])))
        return await this.#duringLoad(others, random, () => cluster.cut(others))
      }
      case 'gc': {
        for (const operation of ['add and wait', 'remove', 'remove', 'remove', 'add and wait'] as const) {
          await this.load.perform(operation, first, random, this.#signal)
        }
        await afterChanges(first, 1 + random.int(6), Promise.all(victims.map((peer) => this.#collect(peer))))
        return await cluster.cut(victims)
      }
      case 'log-sync':
      case 'block-sync':
        await this.#failSyncs(victims.map(moment === 'log-sync' ? ({ runFile }) => runFile.pid : ipfsNodeOf), random)
        await this.#recover()
        return await cluster.cut(victims)
    }
  }

  async #duringLoad(peers: readonly SpawnedPeer[], random: Random, fault: () => Promise<unknown>): Promise<void> {
    const ended = new AbortController()
    const signal = AbortSignal.any([ended.signal, this.#signal])
    const load = this.load.run(peers, random, signal)
    try {
      // A fixed time would be too short on a slow machine.
      const wanted = this.load.acknowledged + 2 + random.int(8)
      await until('the load runs', async () => signal.aborted || this.load.acknowledged >= wanted, { pauseMs: 10 })
      await delay(random.int(50), undefined, { signal })
      const faulting = fault()
      ended.abort()
      await faulting
    } finally {
      ended.abort()
      await load
    }
  }

  async #failSyncs(pids: readonly number[], random: Random): Promise<void> {
    await using stack = new AsyncDisposableStack()
    const syncs = pids.map((pid) => stack.use(new FailingSync(pid)))
    await until('strace is attached', async () => syncs.every(({ isAttached }) => isAttached))
    const ended = new AbortController()
    const load = this.load.run(this.#cluster.peers, random, AbortSignal.any([ended.signal, this.#signal]))
    const hasEnded = async (): Promise<boolean> => this.#signal.aborted || syncs.every(({ hasFailed }) => hasFailed)
    await until('the syncs have failed', hasEnded).finally(() => ended.abort())
    await load
  }

  /**
   * The survivors collect garbage. Without survivors, each peer does so alone, and all but the last lose their power
   * again.
   */
  async #startAlone(random: Random): Promise<void> {
    const { peers } = this.#cluster
    const running = peers.filter(({ isReady }) => isReady)
    await Promise.all(running.map((peer) => this.#collect(peer)))
    const order = running.length === 0 ? random.shuffle([...peers]) : []
    for (const peer of order) {
      await peer.start()
      await this.judge.checkPeer(peer)
      this.#print(`  ${peer.name} alone: ${await this.#collect(peer)}`)
      this.judge.checkDisks()
      await this.judge.checkPeer(peer)
      if (peer !== order.at(-1)) await this.#cluster.cut([peer])
    }
  }

  /**
   * Starts the peers that are off, as a service manager does. Resolves when all peers vote, and all pins have their
   * copies.
   */
  async #recover(): Promise<void> {
    const { peers } = this.#cluster
    await this.#repeat('the cluster recovers without a person', async () => {
      await Promise.all(peers.filter(({ isReady }) => !isReady).map((peer) => peer.start()))
      for (const peer of peers) await this.judge.checkPinset(peer)
      const { members } = await must(peers[0]).cluster()
      if (members.filter(({ suffrage }) => suffrage === 'voter').length < PEERS) throw new Error('a peer has no vote')
      await this.judge.checkCopies(must(peers[0]))
    })
  }

  /**
   * Garbage collection may fail, but it must not delete too much.
   *
   * @returns the result, for people.
   */
  async #collect(peer: SpawnedPeer): Promise<string> {
    const signal = AbortSignal.any([AbortSignal.timeout(PATIENCE_MS), this.#signal])
    try {
      const { peer_map: results } = JSON.parse(await call(peer, 'POST', '/ipfs/gc?local=true', signal)) as {
        readonly peer_map: Record<string, { readonly blocks: number; readonly error: string }>
      }
      const { blocks, error } = must(Object.values(results)[0])
      return error || `gc has deleted ${blocks} blocks`
    } catch (error) {
      this.#signal.throwIfAborted()
      return signal.aborted ? 'gc waits' : String(error)
    }
  }

  /** Repeats the work until it succeeds, or finds a violation. */
  async #repeat(what: string, work: () => Promise<void>): Promise<void> {
    const attempt = async (): Promise<true | Error> => {
      try {
        this.#signal.throwIfAborted()
        await work()
        return true
      } catch (error) {
        if (error instanceof Violation || this.#signal.aborted) return error as Error
        throw error
      }
    }
    const result = await until(what, attempt, RECOVERY)
    if (result !== true) throw result
  }
}
