/** A cluster on slow uplinks whose quorum needs a voter that has to get a snapshot first. */
import { randomBytes, randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

import { inlineCidOf, type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'
import type { MachineCluster } from './machines.ts'
import { limitUplink } from './slow-line.ts'

export const LARGE_WRITE_BYTES = 10_000

/** Starts peers that keep few entries, so that a peer that was away needs a snapshot. */
export async function addPeersWithShortLog(cluster: MachineCluster, count: number): Promise<void> {
  for (let added = 0; added < count; added += 1) {
    await cluster.add(undefined, ({ directory }) => {
      const path = join(directory, 'config.json')
      const config = JSON.parse(readFileSync(path, 'utf8')) as object
      writeFileSync(path, JSON.stringify({ ...config, log: { compactAfterEntries: 100, trailingEntries: 10 } }))
    })
  }
  await cluster.allVoters(count)
}

export function limitAllUplinks(cluster: MachineCluster, megabits: number): void {
  for (const peer of cluster.peers) limitUplink({ namespace: cluster.namespaceOf(peer) }, { megabits, queueMs: 200 })
}

/** Pins a new CID, with so many bytes of metadata. */
export async function pin(peer: SpawnedPeer, bytes: number, signal: AbortSignal | null = null): Promise<void> {
  const half = (): string => randomBytes(bytes / 4).toString('hex')
  const query = bytes === 0 ? '' : `?meta-a=${half()}&meta-b=${half()}`
  const response = await peer.fetch(`/pins/${inlineCidOf(randomUUID())}${query}`, { method: 'POST', signal })
  if (!response.ok) throw new Error(await response.text())
}

/**
 * Stops the peers that are `away`, and lets the two others store `stateBytes`. Then it kills their leader.
 *
 * @returns the only peer that runs.
 */
export async function leaveOneSurvivor(
  cluster: MachineCluster,
  away: readonly SpawnedPeer[],
  stateBytes: number,
): Promise<SpawnedPeer> {
  for (const peer of away) await peer.stop()
  const running = cluster.peers.filter((peer) => !away.includes(peer))
  const writer = await cluster.leader(running)
  for (let bytes = 0; bytes < stateBytes; bytes += LARGE_WRITE_BYTES) await pin(writer, LARGE_WRITE_BYTES)
  await cluster.agree(running)

  const survivor = await cluster.follower(running)
  await running.find((peer) => peer !== survivor)?.kill()
  return survivor
}

/** Sends one small write after the other, until one is acknowledged. */
export async function writeOnce(write: (signal: AbortSignal) => Promise<unknown>): Promise<void> {
  const attempt = (): Promise<boolean> => write(AbortSignal.timeout(2000)).then(() => true)
  await until('a write is acknowledged', attempt, { timeoutMs: 80_000 })
}

export function countTransfers(log: string): number {
  return log.split('sending a snapshot').length - 1
}
