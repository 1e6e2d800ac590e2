/** Nodes of the library catch up, get their votes and keep their leader while the load lasts. Each is a process. */
import { fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, it, onTestFinished } from 'vitest'

import { until } from '../support/processes/spawned-cluster.ts'
import type { NodeSettings, Order, Report } from './notes-node.ts'

/** Give a node one order at a time. Without an order, it only reports. */
type Node = (order?: Order) => Promise<Report>

interface Line {
  readonly delayMs: number
  readonly bytesPerMs: number
}

const secret = randomBytes(32).toString('hex')

function startNode(settings: Omit<NodeSettings, 'directory' | 'secret'>): Node {
  const directory = mkdtempSync(join(tmpdir(), 'pinset-library-'))
  const argument = JSON.stringify({ ...settings, directory, secret })
  const child = fork(join(import.meta.dirname, 'notes-node.ts'), [argument], { execArgv: ['-C', 'pinset-source'] })
  const ended = once(child, 'exit')
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await ended
    rmSync(directory, { recursive: true })
  })

  return async (order = { count: 0, keys: 0, bytes: 0 }) => {
    child.send(order)
    return (await once(child, 'message'))[0] as Report
  }
}

function forward(from: Socket, to: Socket, { delayMs, bytesPerMs }: Line): void {
  let freeAtMs = 0
  let sending: Promise<unknown> = Promise.resolve()
  from.on('data', (bytes: Buffer) => {
    freeAtMs = Math.max(freeAtMs, performance.now()) + bytes.length / bytesPerMs
    const arrival = delay(Math.max(0, freeAtMs + delayMs - performance.now()))
    sending = Promise.all([sending, arrival]).then(() => to.write(bytes))
  })
  from.on('error', () => {}).on('close', () => to.destroy())
}

/** Starts a node that reaches `member` through a TCP proxy. */
async function joinOver(line: Line, member: Node): Promise<Node> {
  const [address = ''] = (await member()).addresses
  const proxy = createServer({ noDelay: true }, (near) => {
    const far = connect({ host: '127.0.0.1', port: Number(address.split('/')[4]), noDelay: true })
    forward(near, far, line)
    forward(far, near, line)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void proxy.close())

  const { port } = proxy.address() as AddressInfo
  return startNode({ mode: { kind: 'join', addresses: [address.replace(/tcp\/\d+/u, `tcp/${port}`)] } })
}

function countVoters({ status }: Report): number {
  return status.members.filter(({ suffrage }) => suffrage === 'voter').length
}

it('needs one snapshot, although the writes fill the log many times during its transfer', async () => {
  const first = startNode({ mode: { kind: 'found' }, limits: { compactAfterBytes: 200_000 } })
  await first({ count: 300, keys: 300, bytes: 30_000 })
  const second = await joinOver({ delayMs: 10, bytesPerMs: 3_000 }, first)

  const load = { count: 1, keys: 1, bytes: 10_000 }
  await until('the new node votes', async () => countVoters(await first(load)) === 2, { pauseMs: 10 })
  expect((await second()).snapshots).toBe(1)
})

it('gives a distant node its vote between bursts of writes', async () => {
  const first = startNode({ mode: { kind: 'found' } })
  await joinOver({ delayMs: 50, bytesPerMs: Infinity }, first)

  const burst = { count: 200, keys: 1, bytes: 10 }
  await until('the new node votes', async () => countVoters(await first(burst)) === 2, { pauseMs: 1_000 })
  expect((await first(burst)).failures).toBe(0)
})

it('keeps its leader through bursts of 2,000 commands that take 3 ms each', async () => {
  const first = startNode({ mode: { kind: 'found' }, applyMs: 3 })
  const { addresses } = await first()
  for (const _ of [2, 3]) startNode({ mode: { kind: 'join', addresses }, applyMs: 3 })
  await until('all vote', async () => countVoters(await first()) === 3)

  const { term } = (await first()).status
  for (const _ of [1, 2]) {
    expect(await first({ count: 2_000, keys: 2_000, bytes: 2 })).toMatchObject({ failures: 0, status: { term } })
  }
})
