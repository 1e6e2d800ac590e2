/**
 * A process for `release.long.test.ts`, because it moves the clock. It runs one release on disks so slow that a pass
 * takes an hour, and prints a `SlowRelease`.
 */
import { type Logger, silentLogger } from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { setTimeout as delay } from 'node:timers/promises'

import { TestClock } from '../support/peers/clock.ts'
import { type InProcessPeer, startCluster, until } from '../support/peers/index.ts'
import { PackReads } from '../support/peers/pack-reads.ts'
import { findShards, randomFiles } from '../support/peers/pool.ts'

export interface SlowRelease {
  /** The bytes that were read, as a multiple of the copies that the release depends on. */
  readonly passes: number
  readonly hours: number
  /** The checked bytes in the progress of a removal, or in the log. */
  readonly progress: readonly number[]
}

const HOUR_MS = 3_600_000
/** The real time of a pass. It is longer than one request for a check waits. */
const REAL_PASS_MS = 5_000
const FILES = 40
const FILE_BYTES = 100_000
/** Two peers read each file. */
const PASS_BYTES = 2 * FILES * FILE_BYTES

const clock = new TestClock()
const logged: number[] = []
const logger: Logger = {
  ...silentLogger,
  info(_message, fields) {
    if (typeof fields?.['checkedBytes'] === 'number') logged.push(fields['checkedBytes'])
  },
}

await using cluster = await startCluster(3, { logger })
const [peer, , leaving] = cluster.peers as [InProcessPeer, InProcessPeer, InProcessPeer]
console.log(JSON.stringify(await (process.argv[2] === 'peer' ? removePeer() : removeVersion())))

async function removePeer(): Promise<SlowRelease> {
  const roots: string[] = []
  for (let n = 0; n < FILES; n += 1) roots.push((await peer.add('root', '', randomFiles(1, FILE_BYTES)))[''])
  for (const root of roots) await peer.untilPinned(root)

  return await measure(async () => {
    const steps = peer.admin.rmPeer(leaving.peerId, { signal: AbortSignal.timeout(10 * REAL_PASS_MS) })
    return await Array.fromAsync(steps, ({ checkedBytes }) => checkedBytes)
  })
}

async function removeVersion(): Promise<SlowRelease> {
  const query = `name=data&replication=2&shard=true&shard-size=${FILE_BYTES}`
  const { '': old } = await peer.add('root', query, randomFiles(2, FILE_BYTES))
  const { '': next } = await peer.add('root', query, randomFiles(FILES, FILE_BYTES))
  const shards = await findShards(peer, next)
  if (shards.length < FILES / 2) throw new Error(`the version has only ${shards.length} shards`)
  for (const { cid } of shards) await peer.untilPinned(cid)

  return await measure(async () => {
    await peer.ask('root', 'POST /names/prune?name=data&keep=1')
    await until(async () => (await peer.cluster.find([CID.parse(old)])).records[0] === undefined)
    return logged
  })
}

async function measure(release: () => Promise<readonly number[]>): Promise<SlowRelease> {
  let disk = Promise.resolve()
  using reads = new PackReads((bytes) => {
    const share = bytes / PASS_BYTES
    disk = disk.then(() => delay(share * REAL_PASS_MS)).then(() => clock.hurry(Math.round(share * HOUR_MS)))
    return disk
  })

  const startMs = Date.now()
  const progress = await release()
  return { passes: reads.bytesOf(...cluster.peers) / PASS_BYTES, hours: (Date.now() - startMs) / HOUR_MS, progress }
}
