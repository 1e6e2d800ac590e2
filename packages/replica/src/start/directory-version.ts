/**
 * `version.json` names the newest versions that have used a directory. A directory without it has version 1.
 *
 * It is a plain file, because opening a database already changes the files of the database.
 */
import { InvalidRequestError } from '@pinset/interface'
import { FORMAT_VERSION } from '@pinset/protocol'
import { LevelEnvironment, lockDirectory } from '@pinset/storage'
import { join } from 'node:path'
import * as z from 'zod'

import { UpgradeRequiredError } from '../codec/limits.ts'

const FILE = 'version.json'
const versions = z.object({ formats: z.int(), machine: z.int() })
type Versions = z.output<typeof versions>

/**
 * Locks a directory for this `StateMachine.version`. Older releases refuse the directory from now on.
 *
 * @throws {UpgradeRequiredError} when a newer release has used the directory. Nothing was changed.
 * @throws {LockedError} when another process uses the directory.
 */
export async function lockForVersion(directory: string, version: number): ReturnType<typeof lockDirectory> {
  // Taking the lock writes a file.
  await checkDirectoryVersion(directory, version)

  const lock = await lockDirectory(directory)
  try {
    await raiseDirectoryVersion(directory, version)
    return lock
  } catch (error) {
    await lock.release()
    throw error
  }
}

/** As `lockForVersion`, for a caller that has the lock. */
export async function raiseDirectoryVersion(directory: string, version: number): Promise<void> {
  const { formats, machine } = await checkDirectoryVersion(directory, version)
  if (formats === FORMAT_VERSION && machine === version) return

  const own: Versions = { formats: FORMAT_VERSION, machine: version }
  await new LevelEnvironment(directory).writeFile(FILE, Buffer.from(`${JSON.stringify(own)}\n`))
}

/**
 * Returns the versions of a directory, and changes nothing.
 *
 * @throws {UpgradeRequiredError} when a newer release has used the directory.
 * @throws {InvalidRequestError} when the file is damaged.
 */
export async function checkDirectoryVersion(directory: string, version: number): Promise<Versions> {
  const stored = await readVersions(directory)
  if (stored.formats <= FORMAT_VERSION && stored.machine <= version) return stored

  throw new UpgradeRequiredError(
    `nothing was changed, because a newer release has used ${directory}; install that release or a newer one, and try again`,
  )
}

async function readVersions(directory: string): Promise<Versions> {
  const content = await new LevelEnvironment(directory).readFile(FILE)
  if (content === null) return { formats: 1, machine: 1 }

  try {
    return versions.parse(JSON.parse(new TextDecoder().decode(content)))
  } catch (cause) {
    const advice = 'install the newest release that has run here, and delete this file'
    throw new InvalidRequestError(`${join(directory, FILE)} is damaged; ${advice}`, { cause })
  }
}
