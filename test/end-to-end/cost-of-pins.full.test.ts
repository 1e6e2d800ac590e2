/** Counts the system calls that pins cause on one machine. Unlike CPU time, these counts do not depend on the load. */
import { carHeader, carSection } from '@pinset/dag'
import { CID } from 'multiformats/cid'
import { spawn, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import {
  cidOf,
  inlineCidOf,
  ipfsNodeOf,
  SpawnedCluster,
  type SpawnedPeer,
  until,
} from '../support/processes/spawned-cluster.ts'
import { checkAbility, hasTools, isRoot } from '../support/tools.ts'

const canTrace =
  hasTools('strace') &&
  checkAbility(
    'counts of calls',
    isRoot && spawnSync('strace', ['true']).status === 0,
    'strace cannot attach to a peer',
  )

/** Lines of `strace -yy`. The node's end of a socket for calls has the path. */
const KINDS = {
  callsToTheNode: /\bread\(\d+<UNIX[^>]*->\d+,"[^"]*api"\]>/gu,
  newConnections: /\bconnect\(/gu,
  syncs: /\bf(?:data)?sync\(/gu,
}
type Counts = Record<keyof typeof KINDS, number>

describe.runIf(canTrace)('the work for each pin on a follower and its IPFS node (N=3)', () => {
  let cluster: SpawnedCluster
  let holder: SpawnedPeer
  let follower: SpawnedPeer
  let total = 0
  beforeAll(async () => {
    cluster = await SpawnedCluster.of(3)
    holder = await cluster.leader()
    follower = await cluster.follower()
    await pinTogether(await storeBlocks(3)) // opens the lasting connections
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  async function storeBlocks(length: number): Promise<readonly string[]> {
    const texts = Array.from({ length }, () => randomUUID())
    const sections = texts.flatMap((text) => carSection({ cid: CID.parse(cidOf(text)), bytes: Buffer.from(text) }))
    const headers = { 'content-type': 'application/vnd.ipld.car' }
    const response = await holder.fetch('/add', {
      method: 'POST',
      headers,
      body: Buffer.concat([carHeader([]), ...sections]),
    })
    expect(response.ok, await response.text()).toBe(true)
    return texts.map(cidOf)
  }

  async function arrive(pins: number): Promise<void> {
    total += pins
    await until('the follower has all pins', async () => {
      const info = (await (await follower.fetch('/id')).json()) as { readonly pins: { readonly pinned?: number } }
      return info.pins.pinned === total
    })
  }

  async function pinTogether(cids: readonly string[]): Promise<void> {
    const list = join(cluster.directory, 'pins.ndjson')
    writeFileSync(list, cids.map((cid) => `{"cid":"${cid}"}\n`).join(''))
    await holder.must('state', 'import', list)
    await arrive(cids.length)
  }

  async function count(work: () => Promise<void>): Promise<Counts> {
    const pids = [follower.runFile.pid, ipfsNodeOf(follower)]
    const options = ['-f', '-yy', '-s', '0', '-e', 'trace=read,connect,fsync,fdatasync']
    const strace = spawn('strace', [...options, ...pids.flatMap((pid) => ['-p', String(pid)])], {
      stdio: ['ignore', 'ignore', 'pipe'],
    })
    const ended = once(strace, 'close')
    let output = ''
    strace.stderr.setEncoding('utf8').on('data', (text: string) => {
      output += text
    })
    try {
      await until('strace has attached', async () => pids.every((pid) => output.includes(`${pid} attached`)))
      await work()
    } finally {
      strace.kill()
      await ended
    }
    return Object.fromEntries(
      Object.entries(KINDS).map(([kind, line]) => [kind, output.match(line)?.length ?? 0]),
    ) as Counts
  }

  it.each([
    ['identity CIDs', async (length: number) => Array.from({ length }, () => inlineCidOf(randomUUID()))],
    ['small blocks that another member has', storeBlocks],
  ])('is shared by 2 000 %s', async (_, create) => {
    const cids = await create(2_000)
    const { callsToTheNode, newConnections, syncs } = await count(() => pinTogether(cids))
    expect(Math.min(callsToTheNode, syncs), 'the trace shows them').toBeGreaterThan(0)
    expect(callsToTheNode).toBeLessThan(200)
    expect(newConnections).toBeLessThan(10)
    expect(syncs).toBeLessThan(100)
  })

  it('is a few calls and syncs, and no connection, if 20 pins come one by one', async () => {
    const cids = await storeBlocks(20)
    const { callsToTheNode, newConnections, syncs } = await count(async () => {
      for (const cid of cids) {
        await holder.fetch(`/pins/${cid}`, { method: 'POST' })
        await arrive(1)
      }
    })
    expect(callsToTheNode / cids.length).toBeLessThan(10)
    expect(newConnections).toBeLessThan(5)
    expect(syncs / cids.length).toBeLessThan(5)
  })
})
