/** Three members of etcd with default settings on this machine (Debian: etcd-server, and etcd-client for `etcdctl`). */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

import type { MachineCluster } from '../../test/end-to-end/machines/machines.ts'
import { type Host, until } from '../../test/support/processes/spawned-cluster.ts'
import { freePorts } from './free-ports.ts'

const MEMBERS = 3
const CALL_TIMEOUT_MS = 5_000

interface Status {
  readonly leader?: string
  readonly raftIndex: string
  readonly header: { readonly member_id: string }
}

/** Where a member runs. */
interface Place {
  readonly host: Pick<Host, 'spawn' | 'fetch'>
  readonly directory: string
  readonly clientPort: number
  readonly peerUrl: string
}

export function etcdVersion(): string | null {
  return /etcd Version: (\S+)/u.exec(spawnSync('etcd', ['--version'], { encoding: 'utf8' }).stdout ?? '')?.[1] ?? null
}

export class EtcdMember {
  readonly port: number
  readonly #args: readonly string[]
  readonly #host: Place['host']
  #process: ChildProcess | undefined

  constructor(port: number, args: readonly string[], host: Place['host']) {
    this.#host = host
    this.port = port
    this.#args = args
  }

  get pid(): number {
    return this.#process?.pid ?? Number.NaN
  }

  start(): void {
    this.#process = this.#host.spawn('etcd', this.#args, { stdio: 'ignore' })
  }

  async kill(): Promise<void> {
    if (this.#process?.kill('SIGKILL') === true) await once(this.#process, 'exit')
  }

  /**
   * Calls the JSON gateway of etcd.
   *
   * @param path - such as `kv/put`.
   */
  async call(path: string, body: object, signal = AbortSignal.timeout(CALL_TIMEOUT_MS)): Promise<unknown> {
    const url = `http://127.0.0.1:${this.port}/v3/${path}`
    const response = await this.#host.fetch(url, { method: 'POST', body: JSON.stringify(body), signal })
    if (!response.ok) throw new Error(`etcd: ${await response.text()}`)
    return await response.json()
  }
}

/** Owns its directory and its processes. */
export class EtcdCluster implements AsyncDisposable {
  readonly members: EtcdMember[] = []
  readonly #directory = mkdtempSync(join(tmpdir(), 'pinset-etcd-'))

  static async start(): Promise<EtcdCluster> {
    const cluster = new EtcdCluster()
    const ports = await freePorts(MEMBERS * 2)
    const places = ports.slice(0, MEMBERS).map((clientPort, n) => ({
      host: { spawn, fetch },
      directory: join(cluster.#directory, `member-${n}`),
      clientPort,
      peerUrl: `http://127.0.0.1:${ports[MEMBERS + n]}`,
    }))
    cluster.#startMembers(places, {})
    return cluster
  }

  /** Gives each member a new machine. */
  static startOn(machines: MachineCluster, flags: Readonly<Record<string, string>>): EtcdCluster {
    const cluster = new EtcdCluster()
    const places = Array.from({ length: MEMBERS }, (_, n) => {
      const machine = machines.addMachine(`member-${n}`)
      const { host, directory } = machine
      return { host, directory, clientPort: 2379, peerUrl: `http://${machines.addressOf(machine)}:2380` }
    })
    cluster.#startMembers(places, flags)
    return cluster
  }

  #startMembers(places: readonly Place[], flags: Readonly<Record<string, string>>): void {
    if (etcdVersion() === null) throw new Error('etcd is missing; on Debian, run `apt install etcd-server`')

    for (const [n, { host, directory, clientPort, peerUrl }] of places.entries()) {
      const args = Object.entries({
        name: `member-${n}`,
        'data-dir': directory,
        'initial-cluster': places.map((each, at) => `member-${at}=${each.peerUrl}`).join(','),
        'listen-client-urls': `http://127.0.0.1:${clientPort}`,
        'advertise-client-urls': `http://127.0.0.1:${clientPort}`,
        'listen-peer-urls': peerUrl,
        'initial-advertise-peer-urls': peerUrl,
        logger: 'zap',
        'log-level': 'error',
        ...flags,
      }).map(([flag, value]) => `--${flag}=${value}`)
      this.members.push(new EtcdMember(clientPort, args, host))
    }
    for (const member of this.members) member.start()
  }

  /** Waits until all members agree on a leader and have the same log. */
  leader(): Promise<EtcdMember> {
    return until('etcd has a leader', async () => {
      const all = (await Promise.all(this.members.map((member) => member.call('maintenance/status', {})))) as Status[]
      if (new Set(all.map(({ leader, raftIndex }) => `${leader} ${raftIndex}`)).size > 1) return undefined
      return this.members[all.findIndex(({ leader, header }) => leader === header.member_id)]
    })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()))
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
