/** Three members of etcd with default settings on this machine (Debian: etcd-server, and etcd-client for `etcdctl`). */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

import { until } from '../../test/end-to-end/harness.ts'
import { freePorts } from './free-ports.ts'

const MEMBERS = 3
const CALL_TIMEOUT_MS = 5_000

interface Status {
  readonly leader?: string
  readonly raftIndex: string
  readonly header: { readonly member_id: string }
}

export function etcdVersion(): string | null {
  return /etcd Version: (\S+)/u.exec(spawnSync('etcd', ['--version'], { encoding: 'utf8' }).stdout ?? '')?.[1] ?? null
}

export class EtcdMember {
  readonly port: number
  readonly #args: readonly string[]
  #process: ChildProcess | undefined

  constructor(port: number, args: readonly string[]) {
    this.port = port
    this.#args = args
  }

  get pid(): number {
    return this.#process?.pid ?? Number.NaN
  }

  start(): void {
    this.#process = spawn('etcd', this.#args, { stdio: 'ignore' })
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
    const response = await fetch(url, { method: 'POST', body: JSON.stringify(body), signal })
    if (!response.ok) throw new Error(`etcd: ${await response.text()}`)
    return await response.json()
  }
}

/** Owns its directory and its processes. */
export class EtcdCluster implements AsyncDisposable {
  readonly members: EtcdMember[] = []
  readonly #directory = mkdtempSync(join(tmpdir(), 'pinset-etcd-'))

  static async start(): Promise<EtcdCluster> {
    if (etcdVersion() === null) throw new Error('etcd is missing; on Debian, run `apt install etcd-server`')
    const cluster = new EtcdCluster()
    const ports = await freePorts(MEMBERS * 2)
    const url = (place: number): string => `http://127.0.0.1:${ports[place]}`
    const names = Array.from({ length: MEMBERS }, (_, n) => `member-${n}`)
    for (const [n, name] of names.entries()) {
      const args = Object.entries({
        name,
        'data-dir': join(cluster.#directory, name),
        'initial-cluster': names.map((each, place) => `${each}=${url(MEMBERS + place)}`).join(','),
        'listen-client-urls': url(n),
        'advertise-client-urls': url(n),
        'listen-peer-urls': url(MEMBERS + n),
        'initial-advertise-peer-urls': url(MEMBERS + n),
        logger: 'zap',
        'log-level': 'error',
      }).map(([flag, value]) => `--${flag}=${value}`)
      cluster.members.push(new EtcdMember(ports[n] ?? 0, args))
    }
    for (const member of cluster.members) member.start()
    return cluster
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
