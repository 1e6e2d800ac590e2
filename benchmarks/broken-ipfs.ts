/**
 * Measures how long a write takes while the IPFS nodes of all three peers are broken: they hang, crash repeatedly, have a full disk, fetch only 1
 * kB/s, or report every CID as pinned.
 *
 * npm run bench -- broken-ipfs                       takes about three minutes
 * npm run bench -- broken-ipfs --writes 200
 *
 * Healthy and broken nodes take turns, so that other work on the machine slows both down. Needs Linux.
 */
import { readFileSync, writeFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { parseArgs } from 'node:util'

import { cidOf, TestCluster, type TestPeer } from '../test/end-to-end/harness.ts'

const PEERS = 3
const ROUNDS = 4
const KILL_EVERY_MS = 500
const SLOW_BYTES = 1024
/** An id that no running node has. */
const IPFS_ID = '12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN'

const { values } = parseArgs({ options: { writes: { type: 'string', default: '1000' } } })
const writes = Math.min(Number(values.writes), 100_000)
if (!(writes >= ROUNDS)) throw new Error(`--writes must be at least ${ROUNDS}`)

type Fault = (cluster: TestCluster, signal: AbortSignal) => Promise<void>

const hanging: Fault = async (cluster, signal) => {
  const pids = cluster.peers.map(ipfsNodeOf)
  for (const pid of pids) process.kill(pid, 'SIGSTOP')
  await aborted(signal)
  for (const pid of pids) process.kill(pid, 'SIGCONT')
}

const killed: Fault = async (cluster, signal) => {
  while (!signal.aborted) {
    for (const peer of cluster.peers) {
      const pid = ipfsNodeOf(peer)
      if (pid > 0) process.kill(pid, 'SIGKILL')
    }
    await delay(KILL_EVERY_MS, undefined, { signal }).catch(() => {})
  }
}

let count = 0
const healthyMs: number[] = []
{
  await using cluster = await TestCluster.of(PEERS)
  for (const [name, fault] of [
    ['hang', hanging],
    ['are killed', killed],
  ] as const) {
    const [healthy, broken] = [[], []] as [number[], number[]]
    for (let round = 0; round < ROUNDS; round += 1) {
      await write(cluster, healthy)
      const end = new AbortController()
      const running = fault(cluster, end.signal)
      await write(cluster, broken)
      end.abort()
      await running
    }
    healthyMs.push(...healthy)
    report(name, healthy, broken)
  }
}
const replies = {
  'have a full disk': (command: string) => (command === 'pin/add' ? failure('write: no space left on device') : null),
  'fetch 1 kB/s': (command: string) => (command === 'pin/add' ? 'slow' : null),
  'report every CID as pinned': (command: string, cid: string) =>
    command === 'pin/add' ? { Pins: [cid] } : command === 'pin/ls' ? { Cid: cid, Type: 'recursive', Name: '' } : null,
} as const
for (const [name, reply] of Object.entries(replies)) {
  await using api = await serve(reply)
  await using cluster = new TestCluster()
  for (let n = 0; n < PEERS; n += 1) await cluster.add(undefined, (peer) => useApi(peer, api.url))
  await cluster.allVoters(PEERS)
  const broken: number[] = []
  for (let round = 0; round < ROUNDS; round += 1) await write(cluster, broken)
  report(name, healthyMs, broken)
}

async function write(cluster: TestCluster, times: number[]): Promise<void> {
  const leader = await cluster.leader()
  for (let n = 0; n < writes / ROUNDS; n += 1) {
    count += 1
    const beginMs = performance.now()
    const { ok, status } = await leader.fetch(`/pins/${cidOf(`write ${count}`)}`, { method: 'POST' })
    if (!ok) throw new Error(`the answer to a write had the status ${status}`)
    times.push(performance.now() - beginMs)
  }
}

function report(name: string, healthy: readonly number[], broken: readonly number[]): void {
  const text = (times: readonly number[]): string => {
    const sorted = times.toSorted((a, b) => a - b)
    const at = (share: number): string => (sorted[Math.floor(sorted.length * share)] ?? 0).toFixed(1)
    return `p50 ${at(0.5)} ms, p99 ${at(0.99)} ms`
  }
  process.stdout.write(`IPFS nodes ${name}: ${text(broken)}; healthy: ${text(healthy)}\n`)
}

function ipfsNodeOf(peer: TestPeer): number {
  const { pid } = peer.runFile
  return Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10) || 0
}

async function aborted(signal: AbortSignal): Promise<void> {
  await new Promise((resolve) => signal.addEventListener('abort', resolve))
}

function useApi(peer: TestPeer, api: string): void {
  const path = join(peer.directory, 'config.json')
  const config = JSON.parse(readFileSync(path, 'utf8')) as Record<string, unknown>
  writeFileSync(path, JSON.stringify({ ...config, ipfs: { api } }))
}

type Reply = object | 'slow' | null

function failure(message: string): object {
  return { Message: message, Code: 0, Type: 'error' }
}

/** Serves the API of a Kubo that is broken in one way. */
async function serve(
  reply: (command: string, cid: string) => Reply,
): Promise<AsyncDisposable & { readonly url: string }> {
  const respond = async (request: IncomingMessage, res: ServerResponse): Promise<void> => {
    const url = new URL(request.url ?? '/', 'http://localhost')
    const command = url.pathname.replace('/api/v0/', '')
    const cid = url.searchParams.get('arg') ?? ''
    const given = reply(command, cid)
    if (given === 'slow') {
      for (let blocks = 1; !res.destroyed; blocks += 1) {
        res.write(`${JSON.stringify({ Progress: blocks, Bytes: blocks * SLOW_BYTES })}\n`)
        await delay(1_000, undefined, { ref: false })
      }
      return
    }
    const usual = command === 'id' ? { ID: IPFS_ID, Addresses: [], AgentVersion: 'kubo/0.43.0/' } : {}
    const body = given ?? (command === 'pin/ls' && cid !== '' ? failure(`path '${cid}' is not pinned`) : usual)
    res.statusCode = 'Message' in body ? 500 : 200
    res.end(command === 'pin/ls' && cid === '' ? '' : JSON.stringify(body))
  }
  const server = createServer((request, res) => void respond(request, res))
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    async [Symbol.asyncDispose]() {
      server.closeAllConnections()
      await new Promise((resolve) => server.close(resolve))
    },
  }
}
