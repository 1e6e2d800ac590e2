/** The part of `config.json` that belongs to the making and starting of a peer. The settings are in `@pinset/config`. */
import {
  apiAddress,
  type Config,
  type ConfigFile,
  effectiveConfig,
  type Environment,
  readConfigFile,
} from '@pinset/config'
import { InvalidRequestError, type PeerId } from '@pinset/interface'

import type { DataDirectory } from './data-directory.ts'

export interface InitSettings {
  readonly name: string
  readonly tags?: Config['tags'] | undefined
  readonly listen?: readonly string[] | undefined
  readonly api?: string | undefined
  /** The RPC API of an existing IPFS node. */
  readonly ipfs?: string | undefined
}

const MAX_PORT = 65_535
const DEFAULT_CLUSTER_PORT = '9096'
const DEFAULT_IPFS_PORT = '4001'

/**
 * The content of `config.json` for a new peer: only what differs from the defaults.
 *
 * The IPFS node listens on the same hosts as the peer: on port 4001 if the peer uses its default port, else on any free port. A peer that only this
 * machine can reach does not use public servers. The other HTTP APIs listen on loopback, a few ports above the REST API.
 */
export function newSettings({ name, tags, listen = [], api, ipfs }: InitSettings): Readonly<Record<string, unknown>> {
  return {
    name,
    ...(tags === undefined ? {} : { tags }),
    ...(listen.length === 0 ? {} : { cluster: { listen } }),
    ...(api === undefined
      ? {}
      : {
          api: {
            listen: api,
            ipfsProxy: localBeside(api, 1),
            pinningService: localBeside(api, 3),
            gateway: localBeside(api, 4),
          },
        }),
    ...(ipfs !== undefined
      ? { ipfs: { api: ipfs } }
      : listen.length === 0
        ? {}
        : { ipfs: { listen: listen.map(ipfsListenBeside), ...(listen.every(isLocal) ? { routing: [] } : {}) } }),
  }
}

function isLocal(address: string): boolean {
  return /^\/(?:ip4\/127\.|ip6\/::1\/|dns[46]?\/localhost\/)/.test(address)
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

/** @throws {InvalidRequestError} with the file, the line and the problem. */
export async function readConfig(
  directory: DataDirectory,
  env: Environment,
): Promise<{ readonly file: ConfigFile; readonly config: Config }> {
  const file = await readConfigFile(directory.config)
  if (file === undefined) {
    throw new InvalidRequestError(`there is no peer in ${directory.path}; create one with \`pinset init\``)
  }
  return { file, config: effectiveConfig(file, env) }
}

/** The log and the votes in a directory belong to one peer. @throws {InvalidRequestError} when `identity.json` belongs to another peer. */
export function checkIdentity(peerId: PeerId, { path, fields }: ConfigFile, directory: DataDirectory): void {
  const { peerId: owner } = fields as { readonly peerId?: string }
  if (owner === undefined || owner === peerId) return
  throw new InvalidRequestError(
    `${directory.identity} belongs to peer ${peerId}, but ${path} names peer ${owner}; put back the identity.json of peer ${owner}, or make a new directory with \`pinset init\``,
  )
}
