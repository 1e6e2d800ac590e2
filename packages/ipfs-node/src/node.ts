/**
 * Opens the parts of the IPFS node and closes them in reverse order.
 *
 * The node connects only to peers from the API, from routing servers and from the DHT. It has no local discovery and no port mapping.
 */
import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf, publicKeyToProtobuf } from '@libp2p/crypto/keys'
import { identify } from '@libp2p/identify'
import type { Libp2p, PrivateKey } from '@libp2p/interface'
import type { kadDHT } from '@libp2p/kad-dht'
import { ping } from '@libp2p/ping'
import { isPrivate } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import type { Logger } from '@pinset/interface'
import { createNode } from '@pinset/libp2p'
import { ClassicLevel } from 'classic-level'
import { readFileSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'

import { Bitswap } from './bitswap/bitswap.ts'
import { BlockStore } from './blockstore/block-store.ts'
import { WriteGuard } from './blockstore/write-guard.ts'
import { NodeError } from './errors.ts'
import { GarbageCollector } from './pins/garbage-collector.ts'
import { PinTable } from './pins/pin-table.ts'
import { Pins } from './pins/pins.ts'
import { parsePeerAddress, Peering } from './routing/peering.ts'
import { Reprovider } from './routing/reprovider.ts'
import { Routing } from './routing/routing.ts'
import type { NodeSettings } from './settings.ts'

export interface IpfsNode {
  readonly version: string
  readonly directory: string
  /** In the format of libp2p. */
  readonly publicKey: Uint8Array
  readonly libp2p: Libp2p
  readonly store: BlockStore
  readonly bitswap: Bitswap
  readonly pins: Pins
  readonly peering: Peering
  close(): Promise<void>
}

const { version: VERSION } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as {
  readonly version: string
}
const MAX_CONNECTIONS = 1000
/** More than two pauses between pings. */
const IDLE_TIMEOUT_MS = 75_000
/** libp2p asks every node that connects to identify itself. Kubo responds with at most two messages of 8 KiB. */
const MAX_STREAM_BYTES = new Map([['/ipfs/id/1.0.0', 17 << 10]])

export interface NodeComponents {
  readonly logger: Logger
  /** Called when the node accepts no more writes. Close the node and open it again. */
  readonly onBroken?: (err: unknown) => void
}

export async function openNode(
  { logger, onBroken }: NodeComponents,
  settings: Omit<NodeSettings, 'api'>,
): Promise<IpfsNode> {
  const { directory, listen, routing: servers = [], dht = [], announcePins = false } = settings
  const closers: (() => unknown)[] = []
  const close = async (): Promise<void> => {
    for (const closer of closers.splice(0).toReversed()) await closer()
  }
  try {
    await makeDirectory(directory)
    const db = new ClassicLevel<string, unknown>(join(directory, 'data'), { valueEncoding: 'json' })
    await db.open().catch((cause: Error) => explainLock(cause, directory))
    closers.push(() => db.close())
    const guard = new WriteGuard(onBroken)
    const store = new BlockStore({
      directory: join(directory, 'blocks'),
      onPut: (cid) => {
        garbage.blockAdded()
        bitswap.offer(cid)
      },
      freeUpSpace: () => garbage.freeUpSpace(),
      guard,
    })
    await store.open()
    closers.push(() => store.close())
    const privateKey = await loadKey(db)
    const libp2p = await createNode({
      privateKey,
      listen,
      nodeInfo: { userAgent: `pinset-ipfs-node/${VERSION}` },
      maxStreamBytes: MAX_STREAM_BYTES,
      idleTimeoutMs: IDLE_TIMEOUT_MS,
      onData: (id) => bitswap.heard(id),
      connectionManager: { maxConnections: MAX_CONNECTIONS, inboundConnectionThreshold: MAX_CONNECTIONS },
      services: { identify: identify(), ping: ping(), ...(await dhtService(dht)) },
    })
    closers.push(() => libp2p.stop())
    const routing = new Routing({ libp2p, logger }, { servers, usesDht: dht.length > 0 })
    closers.push(() => routing.stop())
    const bitswap = new Bitswap({ libp2p, store, logger }, { search: (cid, signal) => routing.search(cid, signal) })
    await bitswap.start()
    closers.push(() => bitswap.stop(new Error('the IPFS node is stopping')))
    await Promise.resolve(libp2p.start()).catch(explainListenError)
    const peering = new Peering({ libp2p, logger })
    closers.push(() => peering.stop())
    for (const text of dht) {
      const { id, address } = parsePeerAddress(text)
      peering.add(id, [address])
    }
    const table = new PinTable(db, guard)
    const reprovider = announcePins ? new Reprovider({ libp2p, table, logger }) : undefined
    closers.push(() => reprovider?.stop())
    const pins = new Pins(
      { table, store, bitswap },
      { onPin: (cid) => reprovider?.announce(cid), onUnpin: () => garbage.pinRemoved() },
    )
    const garbage = new GarbageCollector({ pins, store, logger })
    closers.push(() => garbage.stop())
    const publicKey = publicKeyToProtobuf(privateKey.publicKey)
    return { version: VERSION, directory, publicKey, libp2p, store, bitswap, pins, peering, close }
  } catch (err) {
    await close()
    throw err
  }
}

/** The parent directory must exist, because a recursive `mkdir` of Node.js can hang. */
async function makeDirectory(path: string): Promise<void> {
  try {
    await mkdir(path, { mode: 0o700 })
  } catch (err) {
    if ((err as NodeJS.ErrnoException).code !== 'EEXIST') throw err
  }
}

/** LevelDB lets only one process use a database. */
function explainLock(cause: Error, directory: string): never {
  const { code } = (cause.cause ?? {}) as { readonly code?: unknown }
  if (code !== 'LEVEL_LOCKED') throw cause
  throw new NodeError(`another process uses ${directory}; stop it first`, { cause })
}

function explainListenError(cause: Error): never {
  const [, address] = /(\/ip\S+): Error: listen EADDRINUSE/.exec(cause.message) ?? []
  if (address === undefined) throw cause
  throw new NodeError(
    `another program uses the port of ${address}; stop that program, or choose another port with \`pinset config ipfs.listen ADDRESS\``,
  )
}

/** Uses the DHT only as a client: this node sends questions and does not answer any. The code is loaded only if it is needed. */
async function dhtService(bootstrap: readonly string[]): Promise<{ dht?: ReturnType<typeof kadDHT> }> {
  if (bootstrap.length === 0) return {}
  const library = await import('@libp2p/kad-dht')
  // A private network has its own DHT, whose nodes all have private addresses.
  const isLocal = bootstrap.some((address) => isPrivate(multiaddr(address)))
  return {
    dht: library.kadDHT({
      protocol: isLocal ? '/ipfs/lan/kad/1.0.0' : '/ipfs/kad/1.0.0',
      clientMode: true,
      peerInfoMapper: isLocal ? library.passthroughMapper : library.removePrivateAddressesMapper,
    }),
  }
}

/** The private key of this node, which determines its id. Created at the first start. */
async function loadKey(db: ClassicLevel<string, unknown>): Promise<PrivateKey> {
  const stored = (await db.get('key')) as string | undefined
  if (stored !== undefined) return privateKeyFromProtobuf(Buffer.from(stored, 'base64'))
  if ((await db.keys({ limit: 1 }).all()).length > 0)
    throw new NodeError(`${dirname(db.location)} is from an older version, which this one cannot read; move it away`)
  const key = await generateKeyPair('Ed25519')
  await db.put('key', Buffer.from(privateKeyToProtobuf(key)).toString('base64'), { sync: true })
  return key
}
