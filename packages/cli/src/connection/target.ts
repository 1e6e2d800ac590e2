/**
 * Finds the peer for a command: `--api`, then `--data`, then `PINSET_API`, then `PINSET_PATH`, then the default
 * directory.
 *
 * If none of them names a peer, the command uses port 9094 of this machine, as `ipfs-cluster-ctl` does.
 *
 * The token is in the data directory of the peer, in the URL after `--api`, or in `PINSET_TOKEN`.
 *
 * Any account can listen on the port of a stopped peer. So `run.json` counts only while its process holds the lock.
 */
import type { ClientInit, Fetch, PinsetClient } from '@pinset/client'
import { type Environment, tryReadFileSync } from '@pinset/config'
import { advise } from '@pinset/endpoints'
import type { ClusterStatus } from '@pinset/interface'
import { absenceText, attempt } from '@pinset/model'
import type { RunFile } from '@pinset/peer'
import { isLockedBy, isUnlocked } from '@pinset/resources'
import { existsSync, readFileSync } from 'node:fs'
import { readdir } from 'node:fs/promises'
import { homedir } from 'node:os'
import { basename, join, resolve } from 'node:path'
import process from 'node:process'
import { pathToFileURL } from 'node:url'

import { CommandError } from '../command-error.ts'
import { quoted } from '../output/format.ts'
import { isInContainer } from './container.ts'
import { fetchOverHttp } from './http.ts'

const USUAL_API = 'http://127.0.0.1:9094'

interface TargetOptions {
  readonly data?: string
  readonly api?: string
}

/**
 * Returns the absolute path of the data directory, which may not exist.
 *
 * @throws {CommandError} when no directory is named, and the user has no home directory.
 */
export function dataDirectoryOf(options: TargetOptions, env: Environment): string {
  return resolve(options.data ?? (env['PINSET_PATH'] || join(env['HOME'] || ownHome(), '.pinset')))
}

function ownHome(): string {
  try {
    return homedir()
  } catch (error) {
    const message = 'you have no home directory; name the data directory with --data DIR or PINSET_PATH'
    throw new CommandError(message, { cause: error })
  }
}

/** Returns `--api`, or else `PINSET_API` unless `--data` is given. */
export function namedApi(options: TargetOptions, env: Environment): string | undefined {
  return options.api ?? (options.data === undefined ? env['PINSET_API'] : undefined)
}

/** Returns the words of a command with the option that chooses the same peer. Leaves out a token in the URL. */
export function withTarget(command: string, { api, data }: TargetOptions): string {
  if (api !== undefined) return `${command} --api ${quoted(api.replace(/(?<=^|\/\/)[^/]*@/u, ''))}`
  return data === undefined ? command : `${command} --data ${quoted(data)}`
}

/**
 * Returns the URL and the token for a client. It sends no request.
 *
 * @throws {CommandError} when the address is malformed, or no peer runs in the data directory.
 */
export function targetOf(options: TargetOptions, env: Environment): ClientInit {
  const api = namedApi(options, env)
  const withToken = (url: string, token = env['PINSET_TOKEN']): ClientInit => (token ? { url, token } : { url })
  if (api) return api.includes('@') ? { url: apiUrl(api) } : withToken(apiUrl(api))

  const directory = dataDirectoryOf(options, env)
  const isNamed = options.data !== undefined || Boolean(env['PINSET_PATH'])
  const hasPeer = existsSync(join(directory, 'config.json'))
  if (!isNamed && !hasPeer) return withToken(USUAL_API)

  const url = findLocalApi(directory)
  if (url !== undefined) return { ...withToken(url, localToken(directory)), fetch: createLocalFetch(directory, url) }

  if (isInContainer(env)) {
    throw new CommandError(
      `no peer is running in ${directory}; if its container has just started, try again; otherwise start it, and run the command in there`,
    )
  }

  const below = join(directory, '.pinset')
  if (!hasPeer && existsSync(join(below, 'config.json'))) {
    throw new CommandError(`there is no peer in ${directory}, but there is one below it; use --data ${quoted(below)}`)
  }

  // Commands in the message need the option only for another directory than the usual one.
  const data = directory === dataDirectoryOf({}, env) ? '' : ` --data ${quoted(directory)}`
  throw new CommandError(
    hasPeer
      ? `no peer is running in ${directory}; start it with \`pinset up${data}\``
      : `there is no peer in ${directory}; create one with \`pinset up${data}\`, or name a running peer with --data DIR or --api URL`,
  )
}

/** The URL of the API of the peer that holds the lock of this directory. */
function findLocalApi(directory: string): string | undefined {
  const run = readRunFile(directory)
  return run !== null && isLockedBy(directory, run.pid) ? run.api : undefined
}

/** Checks the lock before each request, because a command may run longer than its peer. */
function createLocalFetch(directory: string, api: string): Fetch {
  return async (url, init) => {
    if (findLocalApi(directory) !== api) {
      throw Object.assign(new Error('the peer has stopped'), { code: 'ECONNREFUSED' })
    }
    return await fetchOverHttp(url, init)
  }
}

/** The link that opens the web page as an administrator. It contains no secret. */
export function signInUrl(directory: string): string {
  return pathToFileURL(join(directory, 'sign-in.html')).href
}

/** The data directory that these options name, if its peer does not run. Null: the command has to use an API. */
export function stoppedPeer(options: TargetOptions, env: Environment): string | null {
  if (namedApi(options, env)) return null
  const directory = dataDirectoryOf(options, env)
  return findRunningPeer(directory) === null && existsSync(join(directory, 'config.json')) ? directory : null
}

export interface StoppedStore {
  readonly directory: string
  /** The folder with the packs. */
  readonly blocks: string
}

/**
 * The blocks in the data directory of a peer that does not run. The options may also name its folder `ipfs` or
 * `ipfs/blocks`.
 */
export async function stoppedStore(options: TargetOptions, env: Environment): Promise<StoppedStore | null> {
  if (namedApi(options, env)) return null
  const directory = dataDirectoryOf(options, env)
  return findRunningPeer(directory) === null ? await findStore(directory) : null
}

/** Returns the folder with the packs of this directory, or null if there is none. */
export async function findStore(directory: string): Promise<StoppedStore | null> {
  const places = [join(directory, 'ipfs', 'blocks'), join(directory, 'blocks'), directory]

  // `--force` moves a peer to `replaced-ID`. If `ipfs` is a volume of its own, its files go to `ipfs/replaced-ID`.
  const name = basename(resolve(directory))
  if (name.startsWith('replaced-')) places.push(join(directory, '..', 'ipfs', name, 'blocks'))

  for (const blocks of places) {
    const names: string[] = await readdir(blocks).catch(() => [])
    if (names.some((name) => /^\d+\.car$/u.test(name))) return { directory, blocks }
  }
  return null
}

export const NOT_JOINED = 'this peer is not in a cluster yet; its log shows why'

/**
 * Returns the status of the cluster, as this peer sees it.
 *
 * @throws {CommandError} when this peer is not in a cluster, or not any more. Its lists of members and pins would be
 *   wrong.
 */
export async function checkMember(client: PinsetClient): Promise<ClusterStatus> {
  const status = await client.cluster()
  if (status.relation === 'member') return status
  if (status.relation === 'joining') throw new CommandError(NOT_JOINED)
  throw new CommandError(`${absenceText(status, advise)}. \`pinset pin ls\` shows what was pinned before`)
}

/** Accepts a URL, `HOST:PORT`, or a multiaddr as in `ipfs-cluster-ctl --host`. */
function apiUrl(text: string): string {
  const [, host, port, scheme = 'http'] =
    /^\/(?:ip[46]|dns[46]?)\/([^/]+)\/tcp\/(\d+)(?:\/(https?))?\/?$/u.exec(text) ?? []
  let url = /^https?:\/\//u.test(text) ? text : `http://${text}`
  if (host !== undefined) url = `${scheme}://${host.includes(':') ? `[${host}]` : host}:${port}`

  if (!URL.canParse(url)) {
    throw new CommandError(`${JSON.stringify(text)} is not the address of an API; write it like http://127.0.0.1:9094`)
  }
  return url
}

/**
 * The file `run.json` in this directory, if its peer runs.
 *
 * @throws {CommandError} when the file cannot be read.
 */
export function findRunningPeer(directory: string): RunFile | null {
  const run = readRunFile(directory)
  // After a power cut, or on the disk of another machine, the process id may belong to another program.
  return run === null || isUnlocked(directory) ? null : run
}

/** Checks only the process id, and not the lock. */
function readRunFile(directory: string): RunFile | null {
  const path = join(directory, 'run.json')
  const text = tryReadFileSync(path)
  if (text === undefined) return null

  const run = attempt(() => JSON.parse(text) as RunFile | null)
  if (!run || !Number.isSafeInteger(run.pid) || run.pid <= 0 || typeof run.api !== 'string') {
    throw new CommandError(`${path} is damaged; if no peer runs there, delete it`)
  }
  return isAlive(run.pid) ? run : null
}

/** Only the owner of the directory can read this. */
function localToken(directory: string): string | undefined {
  return attempt(() => readFileSync(join(directory, 'local.token'), 'utf8').trim())
}

/** Whether a process with this id exists, also if it belongs to another user. */
export function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
    return true
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
}
