import assert from 'node:assert/strict'
import { setTimeout as delay } from 'node:timers/promises'

import {
  createAgent,
  lines,
  type RawRequest,
  type RawResponse,
  startPeer,
  until,
} from '../../../support/peers/index.ts'
import { describeResponse, isSuccess, SETTINGS } from '../real-cluster.ts'
import { clock, eventually } from '../world.ts'
import { Disk } from './disk.ts'
import { Folders } from './folders.ts'
import { PoolModel, sum, type Version } from './model.ts'
import type { Layout } from './steps.ts'

export const REPIN_AFTER_MS = 60_000
/** Longer than the pause between two reports of a member. */
const REPORT_MS = 11_000
/** The peers wait if their thread is mostly idle during one look. */
const QUIET = { lookMs: 4, maxBusyShare: 0.5, maxLooks: 100 }
/** A check that has failed so often probably waits for a retry. */
const QUICK_ATTEMPTS = 14
const HURRY = { everyMs: 200, byMs: 1_000 }

const POOL_SETTINGS = {
  ...SETTINGS,
  'cluster.repinAfter': `${REPIN_AFTER_MS}ms`,
  // All peers share one thread, so a busy machine would cause elections.
  'cluster.electionTimeout': '5s',
  'cluster.heartbeat': '1s',
}

/** A line of `GET /requests`. */
export interface Line {
  readonly id: string
  readonly cid: string
  readonly version: number
  readonly created: string
  readonly sharded?: boolean
  readonly successor: string | null
}

/** The real peers of one run, and their model. */
export class Pool implements AsyncDisposable {
  readonly model = new PoolModel()
  readonly folders = new Folders()
  readonly layout: Layout
  /** The real time that background work may take. */
  readonly timeoutMs: number
  /** Of the running members. */
  disks: readonly Disk[] = []
  /** A member that has died, and is not removed yet. */
  dead: Disk | undefined
  /** How each version was last listed, by its CID. */
  readonly lines = new Map<string, Line>()
  readonly #agent = createAgent()
  #joins = 0

  constructor(layout: Layout, timeoutMs: number) {
    this.layout = layout
    this.timeoutMs = timeoutMs
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#agent.destroy()
    await Promise.all(this.disks.map(({ peer }) => peer.stop()))
    this.folders[Symbol.dispose]()
    clock.rewind()
  }

  get limitBytes(): number {
    return sum(this.disks, ({ limitBytes }) => limitBytes)
  }

  get unwritable(): Disk | undefined {
    return this.disks.find(({ isWritable }) => !isWritable)
  }

  /** All copies are there, and no work waits for a broken disk. */
  get isSettled(): boolean {
    return this.model.isComplete && this.unwritable === undefined
  }

  lineOf({ cid }: Version): Line {
    return this.lines.get(cid) ?? assert.fail('a known pin was never listed')
  }

  diskAt(position: number): Disk {
    return this.disks[position % this.disks.length] ?? assert.fail('the pool has no member')
  }

  ask(position: number, line: string, request?: RawRequest): Promise<RawResponse> {
    return this.diskAt(position).peer.ask('root', line, { ...request, agent: this.#agent })
  }

  /** The lines of a response that must succeed. */
  async read<Line>(position: number, line: string): Promise<Line[]> {
    const response = await this.ask(position, line)
    assert(isSuccess(response), `${line} has failed: ${describeResponse(response)}`)
    return lines(response) as Line[]
  }

  /** Starts a member for each of these limits. */
  async join(megabytes: readonly number[]): Promise<void> {
    for (const limit of megabytes) {
      const name = `p${this.#joins}`
      this.#joins += 1

      const [first] = this.disks
      const limitBytes = Math.round(limit * 1e6)
      const settings = { ...POOL_SETTINGS, 'ipfs.storageMax': `${limitBytes}B` }
      const peer = await startPeer({ name, settings, ...(first && { joins: first.peer }) })
      this.disks = [...this.disks, new Disk(name, peer, limitBytes)]
    }
    await this.#untilConnected()
  }

  /** Stops this member, and deletes its files. */
  async destroy(disk: Disk): Promise<void> {
    this.disks = this.disks.filter((each) => each !== disk)
    this.#agent.destroy()
    await disk.peer.stop()
    await this.#untilConnected()
  }

  /** Lets time pass. By default, the leader has a new report of each node afterwards. */
  async idle(ms = 3 * REPORT_MS): Promise<void> {
    for (let passedMs = 0; passedMs < ms; passedMs += REPORT_MS) {
      clock.hurry(REPORT_MS)
      await untilQuiet()
    }
  }

  /** Shortens the pauses of the background work for which this request waits. */
  async hurry(response: Promise<RawResponse>): Promise<RawResponse> {
    for (;;) {
      const ended = await Promise.race([response, delay(HURRY.everyMs).then(untilQuiet)])
      if (ended) return ended
      clock.hurry(HURRY.byMs)
    }
  }

  eventually(check: () => Promise<void> | void): Promise<void> {
    return eventually(this.timeoutMs, async (attempt) => {
      if (attempt > QUICK_ATTEMPTS) clock.hurry(REPORT_MS / 2)
      await untilQuiet()
      await check()
    })
  }

  /** A new member gets its vote after two election timeouts. Only the loss of a member has to wait for this. */
  async untilPromoted(): Promise<void> {
    for (const { peer } of this.disks) {
      await until(() =>
        peer.cluster.clusterStatus().members.every((each) => !each.reachable || each.suffrage === each.wanted),
      )
    }
  }

  async #untilConnected(): Promise<void> {
    const running = new Set(this.disks.map(({ peer }) => peer.peerId))
    for (const { peer } of this.disks) {
      await until(() => {
        const { leader, members } = peer.cluster.clusterStatus()
        const reached = members.filter(({ peerId, reachable }) => reachable && running.has(peerId))
        return leader !== null && running.has(leader) && reached.length === running.size
      })
    }
    await this.idle()
  }
}

/** Each check and each jump of the clock causes work. So both wait until the peers wait too. */
async function untilQuiet(): Promise<void> {
  for (let looks = 0; looks < QUIET.maxLooks; looks++) {
    const before = performance.eventLoopUtilization()
    await delay(QUIET.lookMs)
    if (performance.eventLoopUtilization(before).utilization < QUIET.maxBusyShare) return
  }
}
