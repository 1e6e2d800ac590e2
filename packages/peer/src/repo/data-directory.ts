/** The names of the files in a data directory, and functions to write them. */
import { describeErrno } from '@pinset/config'
import { InvalidRequestError, isErrno } from '@pinset/interface'
import { mkdir, stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'

export { tryReadFile } from '@pinset/config'
export { syncDirectory, writeFileAtomic } from '@pinset/resources'

const FILES = {
  config: 'config.json',
  identity: 'identity.json',
  clusterKey: 'cluster.key',
  /** The invitation with which the peer joins. Deleted when it has joined. */
  invitation: 'invitation',
  /** `initPeer` creates the files here, and then moves them. */
  building: '.initialising',
  consensus: 'consensus',
  ipfs: 'ipfs',
  /** Marker file: `ipfs` has had a store, and whether it was a mount point. */
  ipfsMarker: 'ipfs-folder.json',
  backups: 'backups',
  run: 'run.json',
  /** The token of the administrator of this machine. */
  token: 'local.token',
  /** Opens the web page as an administrator, while the peer runs. */
  signIn: 'sign-in.html',
  /** Marker file: this peer is out of its cluster. */
  removed: 'removed',
  /** TCP ports that the system chose for addresses with port 0. The next start tries them first. */
  ports: 'ports.json',
}

/** The paths of the directory and of its files. */
export type DataDirectory = Readonly<typeof FILES & { path: string }>

export function dataDirectory(path: string): DataDirectory {
  const paths = Object.entries(FILES).map(([key, name]) => [key, join(path, name)])
  return { ...(Object.fromEntries(paths) as typeof FILES), path }
}

/**
 * Creates a directory and its parents.
 *
 * @throws {InvalidRequestError} when a directory cannot be created, or a file is in its place.
 */
export async function makeDirectory(path: string): Promise<void> {
  // Create one directory at a time. The recursive `mkdir` of Node.js has hung instead of failing.
  const missing: string[] = []
  for (let each = resolve(path); !(await isThere(each)); each = dirname(each)) missing.push(each)
  for (const each of missing.toReversed()) {
    await mkdir(each, { mode: 0o700 }).catch((error: unknown) => {
      if (!isErrno(error, 'EEXIST')) throw unwritable(each, error)
    })
  }

  try {
    if (!(await stat(path)).isDirectory()) throw Object.assign(new Error('not a directory'), { code: 'ENOTDIR' })
  } catch (error) {
    throw unwritable(path, error)
  }
}

/** @throws {InvalidRequestError} when the system does not tell. */
async function isThere(path: string): Promise<boolean> {
  try {
    await stat(path)
    return true
  } catch (error) {
    if (isErrno(error, 'ENOENT') && dirname(path) !== path) return false
    throw unwritable(path, error)
  }
}

/** Adds advice to an error of a directory that refuses writes. Other errors stay as they are. */
export function explainUnwritable(path: string, error: unknown): unknown {
  return isErrno(error, 'EACCES', 'EPERM', 'EROFS', 'ENOSPC') ? unwritable(path, error) : error
}

function unwritable(path: string, cause: unknown): InvalidRequestError {
  const advice = isErrno(cause, 'ENOSPC')
    ? 'free some disk space, then run the command again'
    : 'choose another directory with --data, or make it writable'
  return new InvalidRequestError(`cannot write to ${path}: ${describeErrno(cause)}; ${advice}`, { cause })
}
