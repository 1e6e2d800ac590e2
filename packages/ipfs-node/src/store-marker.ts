/**
 * A marker file on another disk says that the directory of the node has had a store. Without it, a disk that is not
 * mounted would look like a first start, and the node would fill the disk under the mount point.
 */
import type { Logger } from '@pinset/interface'
import { syncDirectory } from '@pinset/resources'
import { existsSync } from 'node:fs'
import { readFile, stat, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'

import { NodeError } from './errors.ts'

/**
 * Call this before anything is written to the directory. An empty mount point passes, because a disk is mounted there:
 * somebody has replaced it.
 *
 * @throws {NodeError} when the disk of the directory seems not to be mounted.
 */
export async function checkStoreMarker(marker: string, directory: string, logger: Logger): Promise<void> {
  if (!existsSync(marker)) return

  const hasBlocks = existsSync(join(directory, 'blocks'))
  const isEmpty = !hasBlocks && !existsSync(join(directory, 'key'))
  // The mount point may hide an older store.
  const wasMountPoint = (await readFile(marker, 'utf8')) === markerText(true)
  if ((isEmpty || wasMountPoint) && !(await isMountPoint(directory))) {
    throw new NodeError(
      `the disk of ${directory} seems not to be mounted; mount it, or delete the file ${marker} to use the folder as it is. The peer checks again every minute`,
    )
  }

  if (!hasBlocks) {
    logger.warn('The folder of the IPFS node has lost its content, which comes again from the other peers', {
      directory,
    })
  }
}

/**
 * Call this when the directory has its store. The store is durable first, so a power cut never looks like a missing
 * disk.
 */
export async function writeStoreMarker(marker: string, directory: string): Promise<void> {
  const text = markerText(await isMountPoint(directory))
  if ((await readFile(marker, 'utf8').catch(() => '')) === text) return

  for (const path of [directory, dirname(directory)]) await syncDirectory(path)
  await writeFile(marker, text, { flush: true })
  await syncDirectory(dirname(marker))
}

function markerText(isMountPoint: boolean): string {
  return `${JSON.stringify({ isMountPoint })}\n`
}

async function isMountPoint(directory: string): Promise<boolean> {
  if (!existsSync(directory)) return false
  // Unlike `dirname`, two dots give the parent of a symbolic link's target.
  const [own, parent] = await Promise.all([stat(directory), stat(`${directory}/..`)])
  return own.dev !== parent.dev
}
