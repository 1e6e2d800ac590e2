/**
 * How long `pinset state import` and `state export` need for a million pins in a cluster of three peers, and what that costs the command and each
 * peer. The pins are of content that nobody has.
 *
 *     npm run bench -- import
 *     npm run bench -- import --pins 100000
 *     npm run bench -- import --profiles DIRECTORY     CPU profiles of all processes
 *
 * It needs Linux, and ends after 10 minutes at the latest. The peers, their IPFS nodes and the command share the cores of this machine.
 */
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createWriteStream } from 'node:fs'
import { join } from 'node:path'
import type { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { pipeline } from 'node:stream/promises'
import { parseArgs } from 'node:util'

import { PINSET } from '../test/end-to-end/harness.ts'
import { cidOfNumber } from './support/pins.ts'
import { say, secondsSince, WatchedCluster, type WatchedPeer } from './support/watched-cluster.ts'

const PINS_IN_CHUNK = 1000

const { values } = parseArgs({
  options: { pins: { type: 'string', default: '1000000' }, profiles: { type: 'string' } },
})
const pins = Number(values.pins)

await WatchedCluster.run({ maxSeconds: 600, profiles: values.profiles }, async (cluster, [first]) => {
  const list = join(cluster.directory, 'pins.ndjson')
  const other = join(cluster.directory, 'other.ndjson')
  await write(list, 0)
  await write(other, Math.ceil(pins / 10))
  const run = async (...args: readonly string[]): Promise<void> => {
    await command(first, args, cluster.signal)
    const { commitIndex } = await first.client.cluster({ signal: cluster.signal })
    for (const peer of cluster.peers) await cluster.hasApplied(peer, commitIndex)
    await cluster.print()
  }
  await run('state', 'import', list)
  await run('state', 'import', list)
  await run('state', 'export', join(cluster.directory, 'export.ndjson'))
  await run('state', 'import', '--replace', '--dry-run', other)
  await run('state', 'import', '--replace', '--yes', other)
  await run('status', '--filter', 'pinned')
})

/** Writes a list as IPFS Cluster does, in no order. */
async function write(path: string, from: number): Promise<void> {
  const options = {
    replication_factor_min: -1,
    replication_factor_max: -1,
    mode: 'recursive',
    shard_size: 0,
    user_allocations: null,
    expire_at: '0001-01-01T00:00:00Z',
    metadata: null,
  }
  const rest = { type: 'pin', allocations: [], max_depth: -1, reference: null, timestamp: '2026-01-01T00:00:00Z' }
  const lines = function* (): Generator<string> {
    for (let first = from; first < from + pins; first += PINS_IN_CHUNK) {
      let chunk = ''
      for (let n = first; n < Math.min(first + PINS_IN_CHUNK, from + pins); n++)
        chunk += `${JSON.stringify({ ...options, name: `photo-${n}.jpg`, cid: cidOfNumber(n).toString(), ...rest })}\n`
      yield chunk
    }
  }
  await pipeline(lines(), createWriteStream(path))
}

/** Runs `pinset`, and prints its last line and what it has used. */
async function command(peer: WatchedPeer, args: readonly string[], signal: AbortSignal): Promise<void> {
  const beginMs = performance.now()
  const { profiles } = values
  const profile = profiles === undefined ? [] : ['--cpu-prof', `--cpu-prof-dir=${profiles}/command`]
  const preload = ['--import', new URL('support/watched-command.ts', import.meta.url).href]
  const child = spawn(process.execPath, [...preload, ...profile, PINSET, ...args, '--data', peer.directory], {
    stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
    signal,
  })
  const [notes, usage] = await Promise.all([
    text(child.stderr as Readable),
    text(child.stdio[3] as Readable),
    once(child, 'close'),
  ])
  const { cpuSeconds, peakMebibytes } = JSON.parse(usage) as { cpuSeconds: number; peakMebibytes: number }
  const words = args.filter((word) => !word.includes('/')).join(' ')
  say(`\npinset ${words}: ${secondsSince(beginMs)}, ${cpuSeconds.toFixed(1)} CPU s, ${peakMebibytes.toFixed(0)} MiB\n`)
  say(`  ${notes.trim().split('\n').at(-1) ?? ''}\n`)
}
