/**
 * `version.json` names the oldest versions that can use a directory. It is written before the database, and raised
 * before the first entry or snapshot of a newer version is stored. Until then, an older release can start again.
 *
 * It is a plain file, because opening a database already changes the files of the database.
 */
import { type Advise, diagnosedError, InvalidRequestError } from '@pinset/interface'
import { FORMAT_VERSION } from '@pinset/protocol'
import { hasStorage, LevelEnvironment, lockDirectory } from '@pinset/storage'
import { join } from 'node:path'
import * as z from 'zod'

import { UpgradeRequiredError } from '../codec/limits.ts'

export const VERSION_FILE = 'version.json'
/**
 * Version 1 has changed before the first release. A directory of an earlier draft is refused. Raise `PROTOCOL_VERSION`
 * of the transport with this number, so that its peers are refused too.
 */
const DRAFT = 4
const versions = z.object({ formats: z.int(), machine: z.int(), draft: z.int().optional() })
type Versions = z.output<typeof versions>

/**
 * Locks a directory that this `StateMachine.version` can use.
 *
 * @throws the errors of `checkDirectoryVersion`. Nothing was changed.
 * @throws {LockedError} when another process uses the directory.
 */
export async function lockForVersion(
  directory: string,
  version: number,
  advise?: Advise,
): ReturnType<typeof lockDirectory> {
  // Taking the lock writes a file.
  await checkDirectoryVersion(directory, version, advise)

  const lock = await lockDirectory(directory)
  try {
    await checkDirectoryVersion(directory, version, advise)
    return lock
  } catch (error) {
    await lock.release()
    throw error
  }
}

/**
 * Call this before a database is created in the directory.
 *
 * @param version - of the state machine that writes the first entry. 1 for an empty database.
 */
export async function initDirectoryVersion(directory: string, version: number): Promise<void> {
  await writeVersions(directory, { formats: FORMAT_VERSION, machine: version })
}

/** Returns `ReplicaComponents.requireVersion` for a locked directory. */
export async function openDirectoryVersion(
  directory: string,
  ownVersion: number,
): Promise<(version: number) => Promise<void>> {
  let stored = await checkDirectoryVersion(directory, ownVersion)

  const raise = async (machine: number): Promise<void> => {
    // Newer formats of the library come with a new version of the machine.
    const formats = machine === ownVersion ? FORMAT_VERSION : stored.formats
    if (machine <= stored.machine && formats === stored.formats) return

    await writeVersions(directory, { formats, machine })
    stored = { formats, machine }
  }

  // The log and a snapshot may call at the same time.
  let last = Promise.resolve()
  return (version) => {
    const raising = last.then(() => raise(version))
    last = raising.catch(() => {})
    return raising
  }
}

/**
 * Returns the versions of a directory, and changes nothing.
 *
 * @throws {UpgradeRequiredError} when the directory has data of a newer version.
 * @throws {InvalidRequestError} when the file is damaged, or a build before the first release has made the database.
 */
export async function checkDirectoryVersion(directory: string, version: number, advise?: Advise): Promise<Versions> {
  const environment = new LevelEnvironment(directory)
  const content = await environment.readFile(VERSION_FILE)
  if (content === null) {
    if (!(await hasStorage(environment))) return { formats: 1, machine: 1 }
    throw olderDirectory(directory, `has no ${VERSION_FILE}`, advise)
  }

  const { draft, ...stored } = parseVersions(content, directory, version)
  if (stored.formats <= FORMAT_VERSION && stored.machine <= version) {
    if (draft !== DRAFT) throw olderDirectory(directory, 'has older formats', advise)
    return stored
  }

  throw new UpgradeRequiredError(
    `nothing was changed, because a newer release has used its new formats in ${directory}; install that release or a newer one, and try again`,
  )
}

function olderDirectory(directory: string, sign: string, advise: Advise | undefined): Error {
  const fact = `nothing was changed: ${directory} ${sign}, so a build before the first release has made it. Move its data with a backup`
  return diagnosedError(InvalidRequestError, fact, { code: 'older-directory', directory }, advise)
}

function parseVersions(content: Uint8Array, directory: string, machine: number): Versions {
  try {
    return versions.parse(JSON.parse(new TextDecoder().decode(content)))
  } catch (cause) {
    const advice = `if no newer release has run here, write ${JSON.stringify({ formats: FORMAT_VERSION, machine, draft: DRAFT })} into it`
    throw new InvalidRequestError(`${join(directory, VERSION_FILE)} is damaged; ${advice}`, { cause })
  }
}

async function writeVersions(directory: string, next: Versions): Promise<void> {
  await new LevelEnvironment(directory).writeFile(
    VERSION_FILE,
    Buffer.from(`${JSON.stringify({ ...next, draft: DRAFT })}\n`),
  )
}
