/** Peers whose use of the machine is measured. They end when the program ends. */
import { createClient, type PinsetClient } from '@pinset/client'
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { cpus, loadavg, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'

import { must } from '../../test/support/processes/spawned-cluster.ts'
import type { Figures } from './watched-peer.ts'

const POLL_MS = 50

export interface WatchedPeer {
  readonly name: string
  readonly directory: string
  readonly process: ChildProcess
  readonly client: PinsetClient
  /** When its process was started. */
  readonly beginMs: number
}

export interface WatchedClusterInit {
  readonly maxSeconds: number
  /** Settings in `config.json` for the IPFS node. */
  readonly ipfs?: Readonly<Record<string, unknown>>
  /** A directory for CPU profiles. Undefined: write none. */
  readonly profiles?: string | undefined
}

export class WatchedCluster {
  readonly directory = mkdtempSync(join(tmpdir(), 'pinset-bench-'))
  readonly signal: AbortSignal
  readonly peers = new Set<WatchedPeer>()
  readonly #init: WatchedClusterInit

  private constructor(init: WatchedClusterInit) {
    this.#init = init
    const interrupt = new AbortController()
    for (const name of ['SIGINT', 'SIGTERM'] as const) {
      process.once(name, () => interrupt.abort(new Error(`got ${name}`)))
    }
    this.signal = AbortSignal.any([interrupt.signal, AbortSignal.timeout(init.maxSeconds * 1000)])
  }

  /** Calls `measure` with three voters, and removes everything afterwards. */
  static async run(
    init: WatchedClusterInit,
    measure: (cluster: WatchedCluster, peers: readonly [WatchedPeer, WatchedPeer, WatchedPeer]) => Promise<void>,
  ): Promise<void> {
    const cluster = new WatchedCluster(init)
    try {
      say(`node ${process.version}, ${cpus().length} × ${cpus()[0]?.model.trim() ?? 'unknown processor'}, `)
      say(`load of the machine before: ${loadavg()[0]?.toFixed(1)}\n`)
      const first = await cluster.add('peer-1')
      const peers = [first, await cluster.add('peer-2', first), await cluster.add('peer-3', first)] as const
      await cluster.until(async () => {
        const { members } = await first.client.cluster({ signal: cluster.signal })
        return members.length === peers.length && members.every(({ suffrage }) => suffrage === 'voter')
      })
      for (const peer of peers) await cluster.#figuresOf(peer)
      await measure(cluster, peers)
    } catch (error) {
      if (!cluster.signal.aborted) throw error
      process.stderr.write(`bench: stopped: ${(cluster.signal.reason as Error).message}\n`)
      process.exitCode = 1
    } finally {
      await Promise.all(Array.from(cluster.peers, (peer) => cluster.stop(peer)))
      rmSync(cluster.directory, { recursive: true, force: true, maxRetries: 20 })
    }
  }

  async add(name: string, member?: WatchedPeer): Promise<WatchedPeer> {
    const own = join(this.directory, name)
    const addresses = ['--listen', '/ip4/127.0.0.1/tcp/0', '--api', '127.0.0.1:0']
    const invitation =
      member === undefined ? [] : ['--join', (await must(['invite', '--data', member.directory])).trim()]
    await must(['init', '--data', own, '--name', name, ...addresses, ...invitation])
    const path = join(own, 'config.json')
    const config = JSON.parse(readFileSync(path, 'utf8')) as Record<string, unknown>
    config['ipfs'] = { ...(config['ipfs'] as object), ...this.#init.ipfs }
    writeFileSync(path, JSON.stringify(config))
    return await this.start(name)
  }

  async start(name: string): Promise<WatchedPeer> {
    const beginMs = performance.now()
    const own = join(this.directory, name)
    const { profiles } = this.#init
    const profile = profiles === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${profiles}/${name}`]
    const child = fork(new URL('watched-peer.ts', import.meta.url), [own], {
      execArgv: profile,
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    })
    const [url] = (await once(child, 'message', { signal: this.signal })) as [string]
    const token = readFileSync(join(own, 'local.token'), 'utf8').trim()
    const peer = { name, directory: own, process: child, client: createClient({ url, token }), beginMs }
    this.peers.add(peer)
    await peer.client.health({ signal: this.signal })
    return peer
  }

  async stop(peer: WatchedPeer): Promise<void> {
    this.peers.delete(peer)
    const ended = once(peer.process, 'exit')
    peer.process.kill()
    const timer = setTimeout(() => peer.process.kill('SIGKILL'), 10_000)
    await ended
    clearTimeout(timer)
  }

  async hasApplied(peer: WatchedPeer, revision: number): Promise<void> {
    await this.until(async () => (await peer.client.cluster({ signal: this.signal })).appliedIndex >= revision)
  }

  async until(check: () => Promise<boolean>): Promise<void> {
    while (!(await check())) await delay(POLL_MS, undefined, { signal: this.signal })
  }

  /** Prints the figures since the last time. */
  async print(): Promise<void> {
    say('  peer      CPU s   event loop p99.9 ms   its CPU time   peak MiB\n')
    for (const peer of this.peers) {
      const { cpuSeconds, delayP999, turnP999, peakMebibytes } = await this.#figuresOf(peer)
      say(`  ${peer.name}${cpuSeconds.toFixed(1).padStart(9)}${delayP999.toFixed(1).padStart(22)}`)
      say(`${turnP999.toFixed(1).padStart(15)}${peakMebibytes.toFixed(0).padStart(11)}\n`)
    }
  }

  async #figuresOf(peer: WatchedPeer): Promise<Figures> {
    peer.process.send('figures')
    const [figures] = (await once(peer.process, 'message', { signal: this.signal })) as [Figures]
    return figures
  }
}

export function secondsSince(beginMs: number): string {
  return `${((performance.now() - beginMs) / 1000).toFixed(1)} s`
}

export function say(text: string): void {
  process.stdout.write(text)
}
