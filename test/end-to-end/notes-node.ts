/** A process with one node of the library. It gets `NodeSettings` as its argument, and responds to each `Order`. */
import { type ReplicaStatus, silentLogger } from '@pinset/interface'
import { type StartSettings, startReplica, type StateMachine, type Table } from '@pinset/replica'
import { randomBytes } from 'node:crypto'

export interface NodeSettings extends Pick<StartSettings, 'directory' | 'mode' | 'limits' | 'secret'> {
  /** Each command blocks the thread for this time. */
  readonly applyMs?: number
}

/** Propose `count` commands at once, each with `bytes` bytes, spread over so many keys. */
export interface Order {
  readonly count: number
  readonly keys: number
  readonly bytes: number
}

export interface Report {
  readonly addresses: readonly string[]
  readonly status: ReplicaStatus
  readonly snapshots: number
  /** Of the last order. */
  readonly failures: number
}

const { applyMs = 0, ...settings } = JSON.parse(process.argv[2] ?? '') as NodeSettings
const text = {
  encode: (value: string) => Buffer.from(value),
  decode: (bytes: Uint8Array) => Buffer.from(bytes).toString(),
}
const NOTES: Table<string> = { name: 'note', ...text }
const keyOf = (note: string): string => note.slice(0, note.indexOf(' '))

const machine: StateMachine<string, void> = {
  unchecked: true, // `apply` must run once, so that a command takes `applyMs`.
  tables: [NOTES],
  ...text,
  keys: (note) => [[NOTES, keyOf(note)]],
  apply(note, { rows }) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, applyMs)
    rows.set(NOTES, keyOf(note), note)
  },
}

const node = await startReplica({
  ...settings,
  machine,
  listen: ['/ip4/127.0.0.1/tcp/0'],
  logger: silentLogger,
})
let snapshots = 0
node.events.on('snapshot:install', () => {
  snapshots += 1
})

async function carryOut({ count, keys, bytes }: Order): Promise<void> {
  const notes = Array.from({ length: count }, (_, at) => `${at % keys} ${randomBytes(bytes / 2).toString('hex')}`)
  const results = await Promise.allSettled(notes.map((note) => node.propose(note)))
  const failures = results.filter(({ status }) => status === 'rejected').length
  process.send?.({ addresses: node.addresses, status: node.status(), snapshots, failures } satisfies Report)
}

process.on('message', (order: Order) => void carryOut(order))
process.on('disconnect', () => process.exit())
