/** Measures what one long step costs a cluster, while a user adds small pins. Needs Linux. */
import { randomUUID } from 'node:crypto'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { stripTypeScriptTypes } from 'node:module'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'

import { inlineCidOf, ipfsNodeOf, type SpawnedPeer } from '../../test/support/processes/spawned-cluster.ts'
import { machineMebibytes } from './usage.ts'

const PIN_PAUSE_MS = 500

export interface Bytes {
  /** From the packs of all machines, and from the user's folder. Reads from the system's cache count too. */
  readonly read: number
  /** Between the members, in all protocols. */
  readonly sent: number
}

export interface StepCost extends Bytes {
  readonly seconds: number
  /** Of the machine that has needed the most: the peak of its peer, plus the peak of its node. */
  readonly peakBytes: number
  /** The peak of `pinset add` or `pinset get`. 0 in other steps. */
  readonly commandBytes: number
  /** Infinity: the pin has failed. */
  readonly pinsMs: readonly number[]
}

export class StepMeter {
  readonly #counters: string
  readonly #memoryFile: string

  /** Only processes that start afterwards count their reads. */
  constructor(directory: string, folder: string) {
    this.#counters = join(directory, 'counters')
    this.#memoryFile = join(directory, 'memory')
    mkdirSync(this.#counters)

    // The loader for TypeScript would add to the memory of each process.
    const script = join(directory, 'counted-reads.mjs')
    writeFileSync(script, stripTypeScriptTypes(readFileSync(new URL('counted-reads.ts', import.meta.url), 'utf8')))

    const query = new URLSearchParams({ counters: this.#counters, memory: this.#memoryFile, folder }).toString()
    process.env['NODE_OPTIONS'] = `--import=${pathToFileURL(script).href}?${query}`
  }

  /**
   * @param peers - the members that run after the step. The first one gets the pins.
   * @param leaving - further members, which the step removes.
   */
  async measure(
    peers: readonly [SpawnedPeer, ...SpawnedPeer[]],
    work: () => Promise<unknown>,
    leaving: readonly SpawnedPeer[] = [],
  ): Promise<StepCost> {
    const machines = [...peers, ...leaving].map((peer) => [peer.runFile.pid, ipfsNodeOf(peer)])
    // This resets the peak of the memory. See proc_pid_clear_refs(5).
    for (const pid of machines.flat()) writeFileSync(`/proc/${pid}/clear_refs`, '5')
    writeFileSync(this.#memoryFile, '0')

    const before = await this.#countBytes(peers)
    const ended = new AbortController()
    const pinning = timePins(peers[0], ended.signal)
    const beginMs = performance.now()
    await work().finally(() => ended.abort())
    const seconds = (performance.now() - beginMs) / 1000

    const after = await this.#countBytes(peers)
    const peakBytes = Math.max(...machines.map((pids) => machineMebibytes(pids, 'VmHWM'))) * 2 ** 20
    const commandBytes = Number(readFileSync(this.#memoryFile, 'utf8'))
    return {
      read: after.read - before.read,
      sent: after.sent - before.sent,
      seconds,
      peakBytes,
      commandBytes,
      pinsMs: await pinning,
    }
  }

  /** Counts at the receivers, so that the bytes from a removed member count too. */
  async #countBytes(peers: readonly SpawnedPeer[]): Promise<Bytes> {
    const bytes = { read: 0, sent: 0 }
    for (const name of readdirSync(this.#counters)) {
      bytes.read += Number(readFileSync(join(this.#counters, name), 'utf8'))
    }

    for (const peer of peers) {
      const traffic = (await (await peer.fetch('/health/bandwidth')).json()) as Record<string, { total_in: number }>
      for (const protocol of Object.values(traffic)) bytes.sent += protocol.total_in
    }
    return bytes
  }
}

async function timePins({ client }: SpawnedPeer, signal: AbortSignal): Promise<readonly number[]> {
  const timesMs: number[] = []
  while (!signal.aborted) {
    const beginMs = performance.now()
    const pinned = client.pin(inlineCidOf(randomUUID()), { replicationFactorMin: 2, replicationFactorMax: 2 })
    timesMs.push(await pinned.then(() => performance.now() - beginMs).catch(() => Infinity))
    await delay(PIN_PAUSE_MS)
  }
  return timesMs
}
