/**
 * Opens the parts of the IPFS node and closes them in reverse order.
 *
 * The node connects only to peers from the API, from routing servers and from the DHT. It has no local discovery and no
 * port mapping.
 */
import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import { identify } from '@libp2p/identify'
import type { Libp2p, PrivateKey } from '@libp2p/interface'
import type { kadDHT } from '@libp2p/kad-dht'
import { ping } from '@libp2p/ping'
import { isPrivate as isPrivateAddress } from '@libp2p/utils'
import type { Logger } from '@pinset/interface'
import { createNode, type Endpoint, findFailedIpv6, textToMultiaddr } from '@pinset/libp2p'
import { FairQueue, type RateLimit } from '@pinset/resources'
import { readFileSync } from 'node:fs'
import { mkdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

import { Access } from './access.ts'
import { Bitswap } from './bitswap/bitswap.ts'
import { BlockStore } from './blockstore/block-store.ts'
import { collectGarbage } from './blockstore/collect-garbage.ts'
import { ChannelListener } from './dag-transfer/block-channel.ts'
import { DagTransfer } from './dag-transfer/dag-transfer.ts'
import { NodeError } from './errors.ts'
import { outboundTls, outboundTransports } from './outbound/outbound.ts'
import { GarbageCollector } from './pins/garbage-collector.ts'
import { Pins } from './pins/pins.ts'
import { Origins } from './routing/origins.ts'
import { parsePeerAddress, Peering } from './routing/peering.ts'
import { Reprovider } from './routing/reprovider.ts'
import { Routing } from './routing/routing.ts'
import type { NodeSettings } from './settings.ts'
import { checkStoreMarker, writeStoreMarker } from './store-marker.ts'
import { TopLinks } from './top-links.ts'

export interface IpfsNode {
  readonly directory: string
  readonly libp2p: Libp2p
  readonly store: BlockStore
  readonly access: Access
  readonly tops: TopLinks
  readonly reprovider: Reprovider | undefined
  readonly bitswap: Bitswap
  readonly pins: Pins
  readonly garbage: GarbageCollector
  readonly routing: Routing
  readonly peering: Peering
  readonly origins: Origins
  close(): Promise<void>
}

const { version: VERSION } = JSON.parse(readFileSync(new URL('../package.json', import.meta.url), 'utf8')) as {
  readonly version: string
}
const MAX_CONNECTIONS = 1000
/** More than two pauses between pings. */
const IDLE_TIMEOUT_MS = 100_000
/** libp2p asks every node that connects to identify itself. Kubo responds with at most two messages of 8 KiB. */
const MAX_STREAM_BYTES = new Map([['/ipfs/id/1.0.0', 17 << 10]])

export interface NodeComponents {
  readonly logger: Logger
  /** For blocks that go to outsiders. */
  readonly uploadLimit?: RateLimit | undefined
  /** Called when the index or the directory of the blocks is damaged or gone. Close the node and open it again. */
  readonly onBroken?: (err: unknown) => void
}

/**
 * Returns a running node, which the caller must close. After a failure, all parts are closed.
 *
 * @throws {NodeError} when the disk is not mounted, or another process uses the directory or a port.
 */
export async function openNode(components: NodeComponents, settings: Omit<NodeSettings, 'api'>): Promise<IpfsNode> {
  const { logger, uploadLimit, onBroken } = components
  const { directory, listen, routing: servers = [], dht = [], announcePins = false, maxBytes, marker } = settings
  const closers: (() => unknown)[] = []
  const close = async (): Promise<void> => {
    for (const closer of closers.splice(0).toReversed()) await closer()
  }

  try {
    if (marker !== undefined) await checkStoreMarker(marker, directory, logger)
    // The parent directory must exist, because a recursive `mkdir` of Node.js can hang.
    await mkdir(directory, { mode: 0o700 }).catch((err: NodeJS.ErrnoException) => {
      if (err.code !== 'EEXIST') throw err
    })
    const store = await BlockStore.open({
      directory: join(directory, 'blocks'),
      logger,
      maxBytes,
      stateDirectory: settings.stateDirectory,
      onBroken,
      onPut: ({ cid, bytes }) => {
        garbage.blockAdded()
        bitswap.offer(cid, bytes)
      },
      freeUpSpace: (...need) => garbage.freeUpSpace(...need),
    })
    closers.push(() => store.close())

    const privateKey = await loadKey(join(directory, 'key'))
    // A full disk must not keep the node from collecting garbage. The next start writes the marker.
    if (marker !== undefined) {
      await writeStoreMarker(marker, directory).catch((err: unknown) => logger.debug('Cannot write a marker', { err }))
    }

    const listener = new ChannelListener()
    const libp2p = await createNode({
      privateKey,
      listen,
      nodeInfo: { userAgent: `pinset-ipfs-node/${VERSION}` },
      maxStreamBytes: MAX_STREAM_BYTES,
      idleTimeoutMs: IDLE_TIMEOUT_MS,
      outboundTransports: outboundTransports({ maxStreamBytes: MAX_STREAM_BYTES }),
      sharedProtocol: listener,
      onData: (id) => bitswap.heard(id),
      connectionManager: { maxConnections: MAX_CONNECTIONS, inboundConnectionThreshold: MAX_CONNECTIONS },
      services: { identify: identify(), ping: ping(), ...(await dhtService(dht)), outboundTls },
    })
    closers.push(() => libp2p.stop())

    const isPrivate = settings.isPrivate === true
    const access = new Access(store, {
      isPrivate,
      onChange: () => bitswap.reconsider(),
      onRemoved: (node) => {
        for (const connection of libp2p.getConnections()) {
          if (connection.remotePeer.toString() === node) connection.abort(new Error('the node is no longer a member'))
        }
      },
    })
    const bitswap: Bitswap = new Bitswap(
      { libp2p, store, access, outsiderQueue: uploadLimit && new FairQueue(uploadLimit), logger },
      { search: (cid, signal) => routing.search(cid, signal) },
    )
    const { gateways } = bitswap
    const routing = new Routing({ libp2p, gateways, logger }, { servers, dht: dhtScope(dht) })
    closers.push(() => routing.stop())
    await bitswap.start()
    closers.push(() => bitswap.stop(new Error('the IPFS node is stopping')))

    const peering = new Peering({ libp2p, logger })
    closers.push(() => peering.stop())
    const bootstrap = dht.map(parsePeerAddress)
    const isMember = (peer: string): boolean =>
      isPrivate ? access.isMember(peer) : peering.has(peer) && !bootstrap.some(({ id }) => id.equals(peer))
    const findEndpoint = (member: string): Endpoint | undefined => peering.tcpEndpoint(member)
    const dagTransfer = new DagTransfer({ libp2p, store, listener, logger, isMember, findEndpoint })
    await dagTransfer.start()
    closers.push(() => dagTransfer.stop(new Error('the IPFS node is stopping')))
    await Promise.resolve(libp2p.start()).catch(explainListenError)
    for (const address of findFailedIpv6(libp2p, listen)) {
      logger.warn('The IPFS node cannot listen on IPv6; check this address and its port', { address })
    }
    for (const { id, address } of bootstrap) peering.add(id, [address])

    const tops: TopLinks = new TopLinks({
      store,
      logger,
      onLinked: (root) => {
        bitswap.reconsider()
        reprovider?.announce(root)
      },
    })
    const origins = new Origins({ libp2p, bitswap })
    const pins: Pins = new Pins(
      { store, bitswap, dagTransfer, gateways, origins },
      {
        onPin: (cid) => {
          tops.pinAdded(cid)
          reprovider?.announce(cid)
        },
        onUnpin: () => garbage.pinRemoved(),
      },
    )
    const reprovider = announcePins ? new Reprovider({ libp2p, table: pins.table, tops, access, logger }) : undefined
    closers.push(() => reprovider?.stop())
    const garbage: GarbageCollector = new GarbageCollector(
      { collect: (options) => collectGarbage(store, options), store, table: pins.table, logger },
      settings,
    )
    closers.push(() => garbage.stop())
    await tops.start()
    closers.push(() => tops.stop())

    const network = { libp2p, reprovider, bitswap, routing, peering, origins }
    return { ...network, directory, store, access, tops, pins, garbage, close }
  } catch (err) {
    await close()
    throw err
  }
}

function explainListenError(cause: Error): never {
  const [, address] = /(\/ip\S+): Error: listen EADDRINUSE/.exec(cause.message) ?? []
  if (address === undefined) throw cause
  throw new NodeError(
    `another program uses the port of ${address}; stop that program, or choose another port with \`pinset config ipfs.listen ADDRESS\` (\`off\` if no content is public)`,
  )
}

/** A private network has its own DHT, whose nodes all have private addresses. */
function dhtScope(bootstrap: readonly string[]): 'private' | 'public' | undefined {
  if (bootstrap.length === 0) return undefined
  return bootstrap.some((address) => isPrivateAddress(textToMultiaddr(address))) ? 'private' : 'public'
}

/**
 * Uses the DHT only as a client: this node sends queries and does not serve any. The code is loaded only if it is
 * needed.
 */
async function dhtService(bootstrap: readonly string[]): Promise<{ dht?: ReturnType<typeof kadDHT> }> {
  if (bootstrap.length === 0) return {}

  const library = await import('@libp2p/kad-dht')
  const isLocal = dhtScope(bootstrap) === 'private'
  return {
    dht: library.kadDHT({
      protocol: isLocal ? '/ipfs/lan/kad/1.0.0' : '/ipfs/kad/1.0.0',
      clientMode: true,
      // The peer verifies the records. Without a selector, the library passes none of them on to other nodes.
      validators: { ipns: async () => {} },
      peerInfoMapper: isLocal ? library.passthroughMapper : library.removePrivateAddressesMapper,
    }),
  }
}

/**
 * The private key of this node determines its id. A missing or damaged key is replaced, and the peers learn the new id.
 */
async function loadKey(path: string): Promise<PrivateKey> {
  const stored = await readFile(path)
    .then(privateKeyFromProtobuf)
    .catch(() => undefined)
  if (stored !== undefined) return stored

  const key = await generateKeyPair('Ed25519')
  await writeFile(path, privateKeyToProtobuf(key), { mode: 0o600, flush: true })
  return key
}
