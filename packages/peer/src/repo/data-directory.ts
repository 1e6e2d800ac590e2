/** The names of the files in a data directory, and functions to write them. */
import { describeErrno, isErrno } from '@pinset/config'
import { InvalidRequestError } from '@pinset/interface'
import { mkdir, stat } from 'node:fs/promises'
import { dirname, join, resolve } from 'node:path'

export { isErrno, syncDirectory, tryReadFile, writeFileAtomic } from '@pinset/config'

/** Paths of all files of a peer. */
export interface DataDirectory {
  readonly path: string
  readonly config: string
  readonly identity: string
  readonly clusterKey: string
  /** The invitation with which the peer joins. Deleted when it has joined. */
  readonly invitation: string
  /** `initPeer` creates the files here, and then moves them. */
  readonly building: string
  readonly consensus: string
  readonly ipfs: string
  /** Marker file: `ipfs` has had a store, and whether it was a mount point. */
  readonly ipfsMarker: string
  /** Backups of the pinset. */
  readonly backups: string
  readonly run: string
  /** The token of the administrator of this machine. */
  readonly token: string
  /** Marker file: this peer is out of its cluster. */
  readonly removed: string
  /** TCP ports that the system chose for addresses with port 0. The next start tries them first. */
  readonly ports: string
  /** The last good address of each member. */
  readonly addresses: string
  /** The time when the peer last ran. */
  readonly clock: string
}

export function dataDirectory(path: string): DataDirectory {
  return {
    path,
    config: join(path, 'config.json'),
    identity: join(path, 'identity.json'),
    clusterKey: join(path, 'cluster.key'),
    invitation: join(path, 'invitation'),
    building: join(path, '.initialising'),
    consensus: join(path, 'consensus'),
    ipfs: join(path, 'ipfs'),
    ipfsMarker: join(path, 'ipfs-folder.json'),
    backups: join(path, 'backups'),
    run: join(path, 'run.json'),
    token: join(path, 'local.token'),
    removed: join(path, 'removed'),
    ports: join(path, 'ports.json'),
    addresses: join(path, 'addresses.json'),
    clock: join(path, 'clock.json'),
  }
}

/** Creates a directory and its parents. @throws {InvalidRequestError} with the path and what to do. */
export async function makeDirectory(path: string): Promise<void> {
  // Create one directory at a time. The recursive `mkdir` of Node.js has hung instead of failing.
  const missing: string[] = []
  for (let each = resolve(path); !(await isThere(each)); each = dirname(each)) missing.push(each)
  for (const each of missing.toReversed()) {
    try {
      await mkdir(each, { mode: 0o700 })
    } catch (error) {
      if (!isErrno(error, 'EEXIST')) throw unwritable(each, error)
    }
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

export function unwritable(path: string, cause: unknown): InvalidRequestError {
  const advice = isErrno(cause, 'ENOSPC')
    ? 'free some disk space, then run the command again'
    : 'choose another directory with --data, or make it writable'
  return new InvalidRequestError(`cannot write to ${path}: ${describeErrno(cause)}; ${advice}`, { cause })
}
