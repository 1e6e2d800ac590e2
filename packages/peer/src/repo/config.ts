/**
 * The part of `config.json` that belongs to the making and starting of a peer. The settings are in `@pinset/config`.
 */
import {
  ALL_SETTINGS,
  apiAddress,
  type Config,
  type ConfigFile,
  effectiveConfig,
  type Environment,
  newConfigFile,
  readConfigFile,
  valueInFile,
  withSetting,
} from '@pinset/config'
import { InvalidRequestError, type PeerId } from '@pinset/interface'
import { isLoopbackAddress } from '@pinset/model'
import { existsSync } from 'node:fs'

import { dataDirectory, type DataDirectory } from './data-directory.ts'

/** The options of a new peer that become settings. */
export interface InitSettings {
  /** @default the name of this machine */
  readonly name?: string | undefined
  /** Properties of the peer, such as `site: berlin`. At most 8, with at most 64 bytes in each key and value. */
  readonly tags?: Readonly<Record<string, string>> | undefined
  /** @default ['/ip4/0.0.0.0/tcp/9096'] */
  readonly listen?: readonly string[] | undefined
  /**
   * `HOST:PORT`.
   *
   * @default '127.0.0.1:9094'
   */
  readonly api?: string | undefined
  /** The RPC API of an existing IPFS node, to be used instead of the built-in node. */
  readonly ipfs?: string | undefined
}

/** The settings that `InitSettings` name. `newSettings` derives the others from them. */
const NAMED_SETTINGS = new Set(['name', 'tags', 'cluster.listen', 'api.listen', 'ipfs.api'])
const MAX_PORT = 65_535
const DEFAULT_CLUSTER_PORT = '9096'
const DEFAULT_IPFS_PORT = '4001'

/**
 * The content of `config.json` for a new peer: only what differs from the defaults.
 *
 * The IPFS node listens on the same hosts as the peer: on port 4001 if the peer uses its default port, else on any free
 * port. A peer that only this machine can reach does not use public servers. The other HTTP APIs listen on loopback, a
 * few ports above the REST API.
 */
export function newSettings({ name, tags, listen = [], api, ipfs }: InitSettings): Readonly<Record<string, unknown>> {
  const settings: Record<string, unknown> = { ...(name !== undefined && { name }), ...(tags && { tags }) }
  if (listen.length > 0) settings['cluster'] = { listen }

  if (api !== undefined) {
    const [ipfsProxy, pinningService, gateway] = [1, 3, 4].map((distance) => localBeside(api, distance))
    settings['api'] = { listen: api, ipfsProxy, pinningService, gateway }
  }

  if (ipfs !== undefined) {
    settings['ipfs'] = { api: ipfs }
  } else if (listen.length > 0) {
    settings['ipfs'] = { listen: listen.map(ipfsListenBeside), ...(listen.every(isLoopbackAddress) && { routing: [] }) }
  }
  return settings
}

/**
 * A prepared file with these options. A setting that is only derived from an option does not replace a prepared one.
 */
export function withInitSettings(prepared: ConfigFile, options: InitSettings): ConfigFile {
  const wanted = newConfigFile('the options', newSettings(options))

  let file = prepared
  for (const setting of ALL_SETTINGS) {
    const value = valueInFile(setting, wanted)
    const mayChange = NAMED_SETTINGS.has(setting.name) || valueInFile(setting, file) === undefined
    if (value !== undefined && mayChange) file = withSetting(file, setting, value)
  }
  return file
}

/**
 * Whether this data directory contains a peer, or what is left of one. A `config.json` that somebody has prepared for
 * `initPeer` is no peer.
 *
 * @throws {InvalidRequestError} when a `config.json` without other files is wrong.
 */
export async function hasPeer(path: string): Promise<boolean> {
  const { config, identity, consensus, building } = dataDirectory(path)
  if (!existsSync(config)) return false

  const isUnfinished = existsSync(dataDirectory(building).config)
  if (!isUnfinished && (existsSync(identity) || existsSync(consensus))) return true
  return (await readConfigFile(config))?.fields['peerId'] !== undefined
}

/** An address on this machine, some ports above the API. Any free port if the API has one, too. */
function localBeside(api: string, distance: number): string {
  const { port } = apiAddress(api)
  return `127.0.0.1:${port === 0 || port + distance > MAX_PORT ? 0 : port + distance}`
}

function ipfsListenBeside(clusterListen: string): string {
  return clusterListen.replace(
    /\/tcp\/(\d+).*$/,
    (_, port: string) => `/tcp/${port === DEFAULT_CLUSTER_PORT ? DEFAULT_IPFS_PORT : '0'}`,
  )
}

/**
 * Returns `config.json`, and the settings that count with these environment variables.
 *
 * @throws {InvalidRequestError} when the directory contains no peer, or a setting is wrong.
 */
export async function readConfig(
  directory: DataDirectory,
  env: Environment,
): Promise<{ readonly file: ConfigFile; readonly config: Config }> {
  const file = await readConfigFile(directory.config)
  if (file === undefined || !(await hasPeer(directory.path))) {
    throw new InvalidRequestError(`there is no peer in ${directory.path}; create one with \`pinset init\``)
  }
  return { file, config: effectiveConfig(file, env) }
}

/**
 * The log and the votes in a directory belong to one peer.
 *
 * @throws {InvalidRequestError} when `identity.json` belongs to another peer.
 */
export function checkIdentity(peerId: PeerId, { path, fields }: ConfigFile, directory: DataDirectory): void {
  const { peerId: owner } = fields as { readonly peerId?: string }
  if (owner === undefined || owner === peerId) return
  throw new InvalidRequestError(
    `${directory.identity} belongs to peer ${peerId}, but ${path} names peer ${owner}; put back the identity.json of peer ${owner}, or make a new directory with \`pinset init\``,
  )
}
