/** A small state machine, and nodes that run its variants on real disks and sockets. */
import { type Logger, type ReplicaNode, startReplica, type StateMachine, type Table } from '@pinset/replica'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'

export interface Account {
  balance: number
  tags?: string[] | undefined
}
export interface Deposit {
  name: string
  amount: number
  tags?: string[]
}
export type Bank = StateMachine<Deposit, number>

export const POLL = { interval: 10, timeout: 30_000 }
export const LINEARIZABLE = { consistency: 'linearizable' } as const
export const ONE: Deposit = { name: 'ann', amount: 1 }

const json = {
  encode: (value: unknown): Uint8Array => Buffer.from(JSON.stringify(value)),
  decode: (bytes: Uint8Array) => JSON.parse(Buffer.from(bytes).toString()),
}
export const ACCOUNTS: Table<Account> = { name: 'account', inMemory: true, ...json }
export const TAGGED: Table<Account> = { ...ACCOUNTS, indexes: { tag: ({ tags }) => tags } }
export const AUDIT: Table<number> = { name: 'audit', ...json }

/** The outcome is the new balance. */
export function bankOn(table: Table<Account>): Bank {
  return {
    tables: [table],
    ...json,
    apply({ name, amount, tags }, { rows }) {
      const account = rows.get(table, name) ?? { balance: 0 }
      account.balance += amount
      account.tags = tags
      rows.set(table, name, account)
      return account.balance
    },
  }
}

export const bank = bankOn(ACCOUNTS)

/** A bank whose `apply` adds something to each amount. */
export function bankWithBonus(bonus: (version: number) => number): Bank {
  return {
    ...bank,
    apply: (deposit, context) => bank.apply({ ...deposit, amount: deposit.amount + bonus(context.version) }, context),
  }
}

/** A first release, in which a negative amount is no command yet. */
export const bankWithoutDebts: Bank = {
  ...bank,
  decode(bytes) {
    if (bank.decode(bytes).amount < 0) throw new Error('unknown command')
    return bank.decode(bytes)
  },
}

/** Returns a function that starts or restarts the node with a name. The first node founds the cluster. */
export function createCluster() {
  const root = mkdtempSync(join(tmpdir(), 'pinset-accounts-'))
  const nodes = new Map<string, Pick<ReplicaNode<unknown, unknown>, 'addresses' | 'stop'>>()
  onTestFinished(async () => {
    await Promise.all([...nodes.values()].map((node) => node.stop()))
    rmSync(root, { recursive: true })
  })

  /** @param warn - for a node that is not expected to become ready. */
  return async <Command, Outcome>(name: string, machine: StateMachine<Command, Outcome>, warn?: Logger['warn']) => {
    await nodes.get(name)?.stop()
    nodes.delete(name)

    const addresses = [...nodes.values()].flatMap((other) => other.addresses)
    const node = await startReplica({
      machine,
      name,
      directory: join(root, name),
      listen: ['/ip4/127.0.0.1/tcp/0'],
      secret: 'ac'.repeat(32),
      mode: addresses.length === 0 ? { kind: 'found' } : { kind: 'join', addresses },
      electionTimeoutMs: 300,
      limits: { handoverWaitMs: 0 },
      logger: { debug() {}, info() {}, warn: warn ?? (() => {}), error() {} },
    })
    nodes.set(name, node)
    if (warn === undefined) await node.ready()
    return node
  }
}

export async function balanceOn(node: ReplicaNode<Deposit, number>): Promise<number | undefined> {
  return (await node.get(ACCOUNTS, [ONE.name], LINEARIZABLE)).values[0]?.balance
}
