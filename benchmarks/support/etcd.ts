/** Three members of etcd on this machine, if etcd is installed (Debian: etcd-server). */
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { createServer, type AddressInfo } from 'node:net'
import { join } from 'node:path'

import { until } from '../../test/end-to-end/harness.ts'

const MEMBERS = 3

export function etcdVersion(): string | null {
  return /etcd Version: (\S+)/u.exec(spawnSync('etcd', ['--version'], { encoding: 'utf8' }).stdout ?? '')?.[1] ?? null
}

export class EtcdCluster {
  readonly #members: readonly ChildProcess[]
  /** The port of the leader. */
  readonly port: number

  private constructor(members: readonly ChildProcess[], port: number) {
    this.#members = members
    this.port = port
  }

  get pids(): readonly number[] {
    return this.#members.map(({ pid }) => pid ?? 0)
  }

  static async start(directory: string): Promise<EtcdCluster> {
    const ports = await freePorts(MEMBERS * 2)
    const url = (place: number): string => `http://127.0.0.1:${ports[place]}`
    const names = Array.from({ length: MEMBERS }, (_, n) => `member-${n}`)
    const all = names.map((name, n) => `${name}=${url(MEMBERS + n)}`).join(',')
    const members = names.map((name, n) =>
      spawn(
        'etcd',
        Object.entries({
          name,
          'data-dir': join(directory, name),
          'initial-cluster': all,
          'listen-client-urls': url(n),
          'advertise-client-urls': url(n),
          'listen-peer-urls': url(MEMBERS + n),
          'initial-advertise-peer-urls': url(MEMBERS + n),
          logger: 'zap',
          'log-level': 'error',
        }).map(([flag, value]) => `--${flag}=${value}`),
        { stdio: 'ignore' },
      ),
    )
    const port = await until('etcd has a leader', async () => {
      for (let n = 0; n < MEMBERS; n += 1) {
        const response = await fetch(`${url(n)}/v3/maintenance/status`, { method: 'POST', body: '{}' })
        const status = (await response.json()) as { leader?: string; header?: { member_id: string } }
        if (status.leader !== undefined && status.leader === status.header?.member_id) return ports[n]
      }
      return undefined
    })
    return new EtcdCluster(members, port)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(
      this.#members.map(async (member) => {
        const ended = new Promise((resolve) => member.once('exit', resolve))
        if (member.kill('SIGKILL')) await ended
      }),
    )
  }
}

async function freePorts(count: number): Promise<readonly number[]> {
  const servers = Array.from({ length: count }, () => createServer())
  const ports = await Promise.all(
    servers.map(
      (server) =>
        new Promise<number>((resolve) =>
          server.listen(0, '127.0.0.1', () => resolve((server.address() as AddressInfo).port)),
        ),
    ),
  )
  await Promise.all(servers.map((server) => new Promise((resolve) => server.close(resolve))))
  return ports
}
