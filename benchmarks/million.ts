/**
 * How long three peers take to record a list of a million pins, and what that costs each of them. Then: how soon one of
 * them answers after a restart, and how soon a new peer has all pins. The pins are of content that nobody has.
 *
 * ```
 * npm run bench -- million
 * npm run bench -- million --pins 100000
 * npm run bench -- million --copies 1           each pin on one peer; then one of the peers is removed
 * npm run bench -- million --real               pins with content; see below
 * ```
 *
 * With `--real`, each pin is a block of 36 bytes that only the first peer has. Each step lasts until the copies are
 * verified: the import, a restart, and a fourth peer. Each step prints the CPU time, the memory and the disk space.
 *
 * It needs Linux. Without `--real`, it ends after 6 minutes at the latest. The peers, their IPFS nodes and this program
 * share the cores of this machine.
 */
import { parseArgs } from 'node:util'

import { count } from './support/comparison.ts'
import { cidOfNumber } from './support/pins.ts'
import { measureRealPins } from './support/real-pins.ts'
import { say, secondsSince, WatchedCluster, type WatchedPeer } from './support/watched-cluster.ts'

const REMOVAL_MS = 20_000
const PINS_IN_CHUNK = 1000

const { values } = parseArgs({
  options: {
    pins: { type: 'string', default: '1000000' },
    copies: { type: 'string', default: '-1' },
    real: { type: 'boolean', default: false },
  },
})
const pins = count('--pins', values.pins, 100_000_000)
const copies = Number(values.copies)

if (values.real && copies !== -1) throw new Error('--real keeps each pin on all peers; leave out --copies')

// No node has the content of absent pins, so the IPFS node should search for only one pin at a time.
if (values.real) await measureRealPins(pins)
else await WatchedCluster.run({ maxSeconds: 360, ipfs: { concurrentPins: 1 } }, measureAbsentPins)

async function measureAbsentPins(
  cluster: WatchedCluster,
  [first, , third]: readonly [WatchedPeer, WatchedPeer, WatchedPeer],
): Promise<void> {
  const { signal } = cluster
  const list = Array.from({ length: Math.ceil(pins / PINS_IN_CHUNK) }, (_, chunk) => chunkOf(chunk * PINS_IN_CHUNK))
  const beginMs = performance.now()
  const factors = { replicationFactorMin: copies, replicationFactorMax: copies }
  let revision = 0
  for await (const progress of first.client.pinMany(list, factors, { signal })) ({ revision } = progress)
  say(`\n${pins} pins recorded: ${secondsSince(beginMs)}\n`)
  for (const peer of cluster.peers) await cluster.hasApplied(peer, revision)
  say(`… and applied on every peer: ${secondsSince(beginMs)}\n`)
  await cluster.print()
  if (copies === -1) await restartAndJoin(cluster, first, third, revision)
  else await remove(cluster, first, third)
  await cluster.print()
}

async function restartAndJoin(
  cluster: WatchedCluster,
  first: WatchedPeer,
  third: WatchedPeer,
  revision: number,
): Promise<void> {
  await cluster.stop(third)
  const again = await cluster.start('peer-3')
  say(`\nRestart of a peer: the API answers after ${secondsSince(again.beginMs)}\n`)
  const newcomer = await cluster.add('peer-4', first)
  await cluster.hasApplied(newcomer, revision)
  say(`A new peer has all pins after ${secondsSince(newcomer.beginMs)}\n`)
}

/** Begins to remove a peer, and looks for a while how fast its pins move to others. */
async function remove({ signal }: WatchedCluster, first: WatchedPeer, leaving: WatchedPeer): Promise<void> {
  const planMs = performance.now()
  const plan = await first.client.rebalance({ dryRun: true, signal })
  say(`\nA plan to rebalance (${plan.pins} pins would move): ${secondsSince(planMs)}\n`)
  const { peerId } = await leaving.client.cluster({ signal })
  const beginMs = performance.now()
  let before = 0
  for await (const { pins: left } of first.client.rmPeer(peerId, { signal })) {
    if (before === 0) say(`Removal of a peer: ${left} pins to move, known after ${secondsSince(beginMs)}\n`)
    before ||= left
    if (performance.now() - beginMs < REMOVAL_MS) continue
    say(`${before - left} pins have other holders after ${secondsSince(beginMs)}\n`)
    return
  }
}

function chunkOf(first: number): Uint8Array {
  const count = Math.min(PINS_IN_CHUNK, pins - first)
  return Buffer.from(Array.from({ length: count }, (_, n) => `${cidOfNumber(first + n).toString()}\n`).join(''))
}
