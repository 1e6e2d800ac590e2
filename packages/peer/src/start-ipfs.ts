/** Starts the built-in IPFS node of a peer, unless the operator uses a Kubo. */
import { type Config, OFF } from '@pinset/config'
import type { Logger, Startable } from '@pinset/interface'
import type { NodeSettings } from '@pinset/ipfs-node'
import { parseBytes, parseDuration } from '@pinset/model'
import type { Owned } from '@pinset/replica/internal'
import type { RateLimit } from '@pinset/resources'
import { randomUUID } from 'node:crypto'
import { mkdtempSync } from 'node:fs'
import { readdir, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

import type { DataDirectory } from './repo/data-directory.ts'

/** macOS allows 103 bytes, Linux 107. */
const MAX_SOCKET_PATH_BYTES = 103

/** Runs the built-in IPFS node. The peer calls the node through the socket in its settings. */
export interface BuiltInNode extends Startable {
  /** Why the last start has failed. Undefined if it has not. */
  readonly startError: string | undefined
  /** Whether the socket belongs to the node now. */
  readonly isListening: boolean
  /** A connection has found no socket at the path. */
  onMissingSocket?(): void
}

export type CreateIpfsNode = (
  components: { readonly logger: Logger; readonly uploadLimit?: RateLimit | undefined },
  settings: NodeSettings,
) => BuiltInNode

export interface StartedIpfs {
  /** A URL, or a local socket. */
  readonly api: string
  /** Undefined: only the disk limits the content. */
  readonly maxBytes: number | undefined
  /** Missing if the operator uses a Kubo. */
  readonly node?: BuiltInNode
}

/** Resolves even if the node cannot start, because a peer takes part in consensus without it. */
export async function startIpfsNode(
  options: {
    readonly directory: DataDirectory
    readonly config: Config
    readonly logger: Logger
    readonly uploadLimit?: RateLimit | undefined
    readonly createIpfsNode: CreateIpfsNode
  },
  owned: Owned,
): Promise<StartedIpfs> {
  const { directory, config, logger, uploadLimit, createIpfsNode } = options
  const { api: ownNode, listen, routing, dht, announcePins, deleteRemovedAfter, storageMax } = config.ipfs
  const maxBytes = storageMax === undefined ? undefined : parseBytes(storageMax)
  if (ownNode !== undefined) {
    await warnOfUnusedPacks(directory, logger)
    return { api: ownNode, maxBytes }
  }

  const api = chooseSocket(directory.ipfs, owned)
  const node = createIpfsNode(
    { logger, uploadLimit },
    {
      directory: directory.ipfs,
      marker: directory.ipfsMarker,
      api,
      // Tunnels end at the node, so it must listen at least on loopback.
      listen: listen.length > 0 ? listen : ['/ip4/127.0.0.1/tcp/0'],
      routing,
      dht,
      announcePins,
      maxBytes,
      stateDirectory: directory.consensus,
      leaseMs: deleteRemovedAfter === OFF ? undefined : parseDuration(deleteRemovedAfter),
      awaitReconciliation: true,
      isPrivate: true,
    },
  )

  owned.push(() => node.stop())
  await node.start()
  return { api, maxBytes, node }
}

/** After a change to a Kubo, the packs of the built-in node may have the only copy of some pins. */
async function warnOfUnusedPacks(directory: DataDirectory, logger: Logger): Promise<void> {
  const blocks = join(directory.ipfs, 'blocks')
  const names = await readdir(blocks).catch(() => [])
  if (!names.some((name) => name.endsWith('.car'))) return

  logger.warn(
    'This peer uses a Kubo, but still has the content of its built-in IPFS node. Copy it with `pinset state import-blocks PATH`, ' +
      'and delete this folder after `pinset verify --content` has succeeded',
    { path: blocks },
  )
}

/** Where the node in this directory listens for the calls of its peer. */
export function chooseSocket(directory: string, owned: Owned, platform = process.platform): string {
  // All users of Windows share the names of pipes, so another user must not be able to take this name in advance.
  if (platform === 'win32') return `\\\\.\\pipe\\pinset-${randomUUID()}`

  const path = resolve(directory, 'api')
  if (Buffer.byteLength(path) <= MAX_SOCKET_PATH_BYTES) return path

  const temporary = mkdtempSync(join(tmpdir(), 'pinset-'))
  owned.push(() => rm(temporary, { recursive: true, force: true }))
  return join(temporary, 'api')
}
