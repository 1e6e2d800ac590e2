/** Programs with a libp2p node of their own, and replicas of one counter. Everything stops when the test ends. */
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import {
  type ReplicaNode,
  type StartNetwork,
  startReplica,
  type StartSettings,
  type StateMachine,
  type Table,
} from '@pinset/replica'
import { createLibp2p, type Libp2p } from 'libp2p'
import { randomBytes } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'

export type Counter = ReplicaNode<number, number>

export const LOOPBACK = ['/ip4/127.0.0.1/tcp/0']
export const PATIENT = { timeout: 30_000 }
const SECRET = createSecret()

const numbers = {
  encode: (value: number) => Buffer.from(String(value)),
  decode: (bytes: Uint8Array) => Number(Buffer.from(bytes).toString()),
}
export const sums: Table<number> = { name: 'sums', ...numbers }

const machine: StateMachine<number, number> = {
  tables: [sums],
  ...numbers,
  apply(change, { rows }) {
    const sum = (rows.get(sums, 'sum') ?? 0) + change
    rows.set(sums, 'sum', sum)
    return sum
  },
}

export function createSecret(): string {
  return randomBytes(32).toString('hex')
}

export async function startLibp2p(): Promise<Libp2p> {
  const libp2p = await createLibp2p({
    addresses: { listen: LOOPBACK },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux()],
  })
  onTestFinished(() => libp2p.stop())
  return libp2p
}

export function createDirectory(): string {
  const directory = mkdtempSync(join(tmpdir(), 'pinset-counter-'))
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }))
  return directory
}

/** By default, the node founds a cluster in a new directory. */
export async function startCounter(options: StartNetwork & Partial<StartSettings>): Promise<Counter> {
  const defaults: StartSettings = {
    directory: createDirectory(),
    secret: SECRET,
    mode: { kind: 'found' },
    electionTimeoutMs: 300,
    logger: { debug() {}, info() {}, warn() {}, error() {} },
  }
  const counter = await startReplica({ ...defaults, ...options, machine })
  onTestFinished(() => counter.stop())
  return counter
}

export async function joinCounter(member: Counter, options: StartNetwork & Partial<StartSettings>): Promise<Counter> {
  const counter = await startCounter({ mode: { kind: 'join', addresses: member.addresses }, ...options })
  await counter.ready()
  return counter
}

export async function sumOf(counter: Counter): Promise<number | undefined> {
  const { values } = await counter.get(sums, ['sum'], { consistency: 'linearizable' })
  return values[0]
}

export async function waitForVoters(counter: Counter, voters: readonly Counter[]): Promise<void> {
  const idsOf = (peers: readonly { peerId: string }[]): string[] => peers.map(({ peerId }) => peerId).sort()
  const present = (): string[] => idsOf(counter.members().filter(({ suffrage }) => suffrage === 'voter'))
  await expect.poll(present, PATIENT).toEqual(idsOf(voters))
}
