import { existsSync, readFileSync, watch, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { cidOf, PinsetCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

/** Keep few entries, so that a peer that was away needs a snapshot. */
const LOG = { compactAfterEntries: 100, trailingEntries: 10 }

function keepSmallLog({ directory }: SpawnedPeer): void {
  const path = join(directory, 'config.json')
  writeFileSync(path, JSON.stringify({ ...(JSON.parse(readFileSync(path, 'utf8')) as object), log: LOG }))
}

/** Pins until all peers have dropped the entries from before. */
async function pinPastTheLog(peer: SpawnedPeer, label: string): Promise<readonly string[]> {
  const cids: string[] = []
  const { commitIndex } = await peer.cluster()
  while ((await peer.cluster()).commitIndex < commitIndex + 2 * LOG.compactAfterEntries) {
    for (let count = 0; count < 50; count += 1) {
      const cid = cidOf(`${label} ${cids.length}`)
      const response = await peer.fetch(`/pins/${cid}`, { method: 'POST' })
      await response.arrayBuffer()
      expect(response.status).toBe(200)
      cids.push(cid)
    }
  }
  return cids
}

/** Starts the peer, and kills it as soon as it has begun to write a received state. */
async function startAndKillWhileReceiving(peer: SpawnedPeer, start: () => Promise<unknown>): Promise<void> {
  const directory = join(peer.directory, 'consensus')
  const number = [1, 2, 3, 4].find((each) => existsSync(join(directory, `state-${each}`))) ?? 1
  const killed = Promise.withResolvers<unknown>()
  const watcher = watch(directory, (_, name) => {
    if (name === `state-${number + 1}`) killed.resolve(peer.kill())
  })
  try {
    await Promise.all([killed.promise, start().catch(() => {})])
  } finally {
    watcher.close()
  }
}

const hasSnapshot = (log: string): boolean => log.includes('the state was replaced by a snapshot')

describe('snapshots (N=3, a small log)', () => {
  it('a returning peer and a new peer get every pin, even after kill -9 during the transfer', async () => {
    await using cluster = new PinsetCluster()
    for (let count = 0; count < 3; count += 1) await cluster.add(undefined, keepSmallLog)
    await cluster.allVoters(3)
    const returning = await cluster.follower()
    await returning.kill()
    const { length } = returning.log
    const other = cluster.peer(cluster.peer(1) === returning ? 2 : 1)
    const cids = await pinPastTheLog(other, 'away')

    await startAndKillWhileReceiving(returning, () => returning.start())
    await returning.start()
    const newcomer = await cluster.add(undefined, keepSmallLog)
    await until('both have received a snapshot', async () =>
      [returning.log.slice(length), newcomer.log].every(hasSnapshot),
    )
    await cluster.allVoters(4)
    await cluster.agree()
    for (const peer of cluster.peers) {
      const pins = await peer.pins()
      expect(
        cids.filter((cid) => !pins.has(cid)),
        `pins that ${peer.name} does not have`,
      ).toEqual([])
    }
  })
})
