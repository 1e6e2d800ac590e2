/** Compares the disks of a pool with its model. What the peers report can only make a check wait or fail. */
import { countStatuses, UNFINISHED_STATUSES } from '@pinset/model'
import { CID } from 'multiformats/cid'
import assert from 'node:assert/strict'

import type { Disk } from './disk.ts'
import { countCopies, describe, sum, type Version } from './model.ts'
import type { Line, Pool } from './pool.ts'

/** A node that is fuller deletes removed content without a request. */
const ALMOST_FULL_SHARE = 0.95
/** Even an empty pack has a header. */
const EMPTY_DISK_BYTES = 1_000
const MAX_TOP_BYTES = 20_000

/**
 * Waits for the background work of a step. No wanted block is lost, accepted content gets all its copies, and the
 * copies of a dead or broken member return if they fit.
 */
export async function checkCopies(pool: Pool, peer: number): Promise<void> {
  const { model, disks, isSettled, unwritable } = pool

  await pool.eventually(async () => {
    // Reading the disks costs more, so it comes last.
    if (isSettled) await checkWorkHasEnded(pool)
    const listed = await reviewPins(pool, peer)
    for (const disk of disks) disk.read()

    const lost = model.versions.find((version) => countCopies(version, disks) === 0)
    assert(lost === undefined, `wanted content is lost: ${lost && describe(lost)}`)
    if (!isSettled && !model.fits(disks)) {
      model.isComplete = false
      return
    }

    const promise = isSettled ? 'accepted content lacks copies' : 'missing copies fit, but do not return'
    for (const version of model.versions) checkVersion(pool, version, promise)
    if (unwritable !== undefined) return

    if (!model.isComplete) await checkReportedCopies(pool, peer)
    assert(
      listed.every(({ successor }) => successor === null),
      'a replaced version stays',
    )
    await checkWorkHasEnded(pool)
    model.replaced.clear()
    model.isComplete = true
  })

  model.removed = model.removed.filter((version) => countCopies(version, disks) > 0)
}

/** The removed versions that only a request can delete now. */
export function findSafeVersions({ model, disks, isSettled }: Pool): readonly Version[] {
  const roomy = disks.filter(({ usedBytes, limitBytes }) => usedBytes < ALMOST_FULL_SHARE * limitBytes)
  const isWanted = (hash: string): boolean => model.versions.some(({ blocks }) => blocks.has(hash))
  const isSafe = (hash: string): boolean => isWanted(hash) || roomy.some(({ blocks }) => blocks.has(hash))
  return isSettled ? model.removed.filter(({ blocks }) => [...blocks.keys()].every(isSafe)) : []
}

/** Call this after a collection. */
export function checkUsedBytes({ model, disks }: Pool, maxRatio: number): void {
  const usedBytes = sum(disks, (disk) => disk.usedBytes)
  const wantedBytes = model.wantedBytes + model.strandedBytes
  const blockBytes = sum(disks, ({ blocks }) => sum(blocks.values(), (bytes) => bytes))
  const [used, live] = [usedBytes, blockBytes].map((bytes) => (bytes / wantedBytes).toFixed(3))

  assert(
    usedBytes <= maxRatio * wantedBytes + disks.length * EMPTY_DISK_BYTES,
    `the disks hold too much: ${used} times the wanted bytes, and ${live} without deleted blocks in the packs`,
  )
}

/** Only a retention removes a version, and a refused request adds none. */
async function reviewPins(pool: Pool, peer: number): Promise<readonly Line[]> {
  const { model } = pool
  const listed = await pool.read<Line>(peer, 'GET /requests?consistency=linearizable')
  for (const line of listed) pool.lines.set(line.cid, line)

  for (const version of model.versions.filter(({ cid }) => !listed.some((line) => line.cid === cid))) {
    assert(model.replaced.has(version), `an acknowledged pin is missing: ${describe(version)}`)
    model.remove(version)
  }

  // A version that comes back may keep its date.
  model.versions = listed
    .toSorted((a, b) => Date.parse(a.created) - Date.parse(b.created))
    .map(({ cid }) => model.versions.find((each) => each.cid === cid) ?? assert.fail(`a pin has come unasked: ${cid}`))
  return listed
}

function checkVersion({ disks }: Pool, version: Version, promise: string): void {
  const copies = countCopies(version, disks)
  assert(copies >= version.copies, `${promise}: ${describe(version)} has ${copies}`)

  const named = disks.find((disk) => disk === version.named)
  assert(!named || countCopies(version, [named]) === 1, `a named peer lacks its copy: ${describe(version)}`)
}

/** Garbage on the disks can look like a repair that has not begun yet. */
async function checkReportedCopies(pool: Pool, peer: number): Promise<void> {
  for (const version of pool.model.versions) {
    const { peers } = await pool.diskAt(peer).peer.cluster.status(CID.parse(version.cid))
    const copies = peers.filter(({ status }) => status === 'pinned').length
    assert(copies >= version.copies, `missing copies fit, but are not pinned: ${describe(version)} has ${copies}`)
  }
}

/** All members should keep the top of a sharded pin, but one full member must not stop the uploads. */
function lacksRoomForTops(disk: Disk): boolean {
  disk.read()
  return disk.limitBytes - disk.usedBytes < MAX_TOP_BYTES
}

async function checkWorkHasEnded({ disks }: Pool): Promise<void> {
  const revision = Math.max(...disks.map(({ peer }) => peer.cluster.clusterStatus().commitIndex))
  for (const disk of disks) {
    const { name, peer } = disk
    const { pins, revision: tracked = 0 } = await peer.cluster.id()
    const failed = pins?.byStatus.pin_error ?? 0
    const excused = failed > 0 && lacksRoomForTops(disk) ? failed : 0
    const hasEnded = tracked >= revision && pins !== null && countStatuses(pins, UNFINISHED_STATUSES) === excused
    assert(
      hasEnded,
      `accepted work does not end: ${name} has ${JSON.stringify(pins?.byStatus)} at ${tracked} of ${revision}`,
    )
  }
}
