/** Nodes that keep their directories and their ports across restarts, as on real machines. */
import { silentLogger } from '@pinset/interface'
import { type ReplicaNode, startReplica, type StartSettings } from '@pinset/replica'
import { once } from 'node:events'
import { readdirSync, statSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { basename, join } from 'node:path'
import { expect, onTestFinished } from 'vitest'

import { type Bank, bank, type Deposit, POLL } from './accounts.ts'
import { createDirectory, createSecret } from './programs.ts'

export const SECRET = createSecret()

export class Host {
  readonly directory = createDirectory()
  readonly address: string
  node!: ReplicaNode<Deposit, number>

  private constructor(port: number) {
    this.address = `/ip4/127.0.0.1/tcp/${port}`
    onTestFinished(() => this.stop())
  }

  static async create(): Promise<Host> {
    await using server = createServer().listen(0, '127.0.0.1')
    await once(server, 'listening')
    return new Host((server.address() as AddressInfo).port)
  }

  /** Starts or restarts the node. By default, it founds a cluster if it has none. */
  async start(machine: Bank = bank, settings: Partial<StartSettings> = {}): Promise<Host['node']> {
    await this.stop()
    this.node = await startReplica({
      machine,
      directory: this.directory,
      name: basename(this.directory),
      listen: [this.address],
      secret: SECRET,
      mode: { kind: 'found' },
      electionTimeoutMs: 500,
      limits: { handoverWaitMs: 0 },
      logger: silentLogger,
      ...settings,
    })
    return this.node
  }

  async stop(): Promise<void> {
    await this.node?.stop()
  }

  /** Every file and folder, with the time of its last change. */
  listFiles(): string[] {
    const names = ['.', ...readdirSync(this.directory, { recursive: true, encoding: 'utf8' })]
    return names.map((name) => `${name} ${statSync(join(this.directory, name)).ctimeMs}`)
  }
}

/** Starts a cluster with one voter for each state machine. */
export async function startVoters<Machines extends Bank[]>(...machines: Machines) {
  const hosts: Host[] = []
  for (const machine of machines) {
    const host = await Host.create()
    const addresses = hosts.map(({ address }) => address)
    await host.start(machine, addresses.length === 0 ? {} : { mode: { kind: 'join', addresses } })
    hosts.push(host)
  }

  await untilAllVote(hosts)
  return hosts as { [At in keyof Machines]: Host }
}

export async function untilAllVote(hosts: readonly Host[]): Promise<void> {
  for (const { node } of hosts) {
    await expect.poll(() => node.members().map(({ suffrage }) => suffrage), POLL).toEqual(hosts.map(() => 'voter'))
    await node.ready()
  }
}
