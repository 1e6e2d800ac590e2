/** Wires the parts that make the IPFS node keep the pinset, and that decide who may read its content. */
import { findRemovedSizes } from '@pinset/catalog'
import { OFF } from '@pinset/config'
import type { IpfsWithoutCollection, Rpc, Startable } from '@pinset/interface'
import { BuiltInConnector, KuboConnector } from '@pinset/ipfs-connector'
import { IpfsConnections, IpfsWatch, type MemberReports, watchSiblings } from '@pinset/members'
import { isAllocatedTo, parseDuration } from '@pinset/model'
import { PoolContent } from '@pinset/placement'
import { CopyReporter, permitSearches, PrivateContent, PublicContent, NodeAccess } from '@pinset/privacy'
import type { Owned } from '@pinset/replica/internal'
import type { LevelEnvironment } from '@pinset/storage'
import { PinTracker } from '@pinset/tracker'
import type { Transport } from '@pinset/transport'
import type { TunnelParts } from '@pinset/tunnel'
import { join } from 'node:path'

import type { RemovalMarker } from './auth/removal-marker.ts'
import { forgetBlocksAtRemovals } from './block-cache.ts'
import type { Core } from './create-core.ts'
import type { PeerOptions } from './peer-options.ts'
import { readIpfsSecret } from './repo/ipfs-secret.ts'
import type { StartedIpfs } from './start-ipfs.ts'

interface ContentComponents extends TunnelParts {
  readonly transport: Transport
  readonly consensus: Core['consensus']
  readonly rpc: Rpc
  readonly environment: LevelEnvironment
  readonly ipfsNode: StartedIpfs
  readonly reports: MemberReports
  readonly removal: RemovalMarker
}

export interface Content {
  readonly ipfs: IpfsWithoutCollection
  readonly poolContent: PoolContent
  readonly watch: IpfsWatch
  readonly ipfsConnections: IpfsConnections
  /** Tells the IPFS node how to reach the IPFS nodes of the other members. */
  readonly siblings: Startable
  readonly tracker: PinTracker
  /** Undefined with a Kubo. */
  readonly roots: NodeAccess | undefined
  readonly privateContent: PrivateContent
  readonly reporter: CopyReporter
  /** Decides which CIDs the built-in node may search for. Undefined with Kubo. */
  readonly permits: Startable | undefined
  readonly publicContent: PublicContent
}

/** The caller starts and stops the parts. Only the connector to the IPFS node is added to `owned`. */
export async function createContent(
  components: ContentComponents,
  options: PeerOptions,
  owned: Owned,
): Promise<Content> {
  const { transport, tunnels, bulk, consensus, rpc, ipfsNode, reports, removal } = components
  const { directory, config, logger } = options
  const { peerId } = options.identity

  const ipfs = await connectToIpfs(components, options, () => void watch.check())
  owned.push(() => ipfs.stop())
  const watch: IpfsWatch = new IpfsWatch({ ipfs, node: ipfsNode.node, logger })
  forgetBlocksAtRemovals(consensus, ipfs)

  // The IPFS nodes of the members reach each other through tunnels.
  tunnels.setExit({ host: hostOf(ipfsNode.api), addresses: async (abort) => (await ipfs.id(abort)).addresses })
  const ipfsConnections = new IpfsConnections({ ipfs, dialer: transport, logger }, { peerId, name: config.name })
  const siblings = watchSiblings(
    { consensus, reports, connections: transport, tunnels, ipfs, watch, ipfsConnections, logger },
    peerId,
  )

  // Only the built-in node can keep blocks from outsiders.
  const access = ipfs instanceof BuiltInConnector ? ipfs.access : undefined
  const privateContent = new PrivateContent({ consensus, reports, rpc }, { isKeptHere: access !== undefined })
  const reporter = new CopyReporter({ consensus, ipfs, access, privateContent, logger })
  const permits = access && permitSearches({ consensus, access, watch, privateContent, reporter, logger })
  const roots = access && new NodeAccess({ consensus, ipfs, access, watch, logger })

  const { every, bytesPerSecond } = config.scrub
  const tracker = new PinTracker(
    {
      consensus,
      rpc,
      ipfs,
      watch,
      ipfsConnections,
      reports,
      reporter,
      onBatch: () => roots?.sendNow(),
      logger,
      findRemovedSizes: (cids, options) => findRemovedSizes(consensus, cids, options),
    },
    {
      directory: join(directory.path, 'tracker'),
      concurrency: config.ipfs.concurrentPins,
      isAllocatedHere: (pin) => isAllocatedTo(pin, peerId),
      scrub: every === OFF ? null : { intervalMs: parseDuration(every), bytesPerSecond },
    },
  )

  const poolContent = new PoolContent({ consensus, ipfs, reports, watch, rpc, bulk })
  const publicContent = new PublicContent({
    consensus,
    rpc,
    access,
    watch,
    content: poolContent,
    roots,
    removal,
  })

  return {
    ipfs,
    poolContent,
    watch,
    ipfsConnections,
    siblings,
    tracker,
    roots,
    privateContent,
    reporter,
    permits,
    publicContent,
  }
}

/** @param onDamage - called when Kubo has returned a damaged block. */
async function connectToIpfs(
  { consensus, environment, ipfsNode }: ContentComponents,
  { directory, config, logger }: PeerOptions,
  onDamage: () => void,
): Promise<BuiltInConnector | KuboConnector> {
  const { api, maxBytes, node } = ipfsNode
  const { routing, dht, dns } = config.ipfs

  // Each call about pins needs the id, and a status takes longer than the rest of the call.
  let knownId: string | null = null
  const clusterId = (): string | null => {
    knownId ??= consensus.status().clusterId
    return knownId
  }

  if (node !== undefined) {
    return new BuiltInConnector({
      api,
      clusterId,
      maxBytes,
      dns,
      routing,
      hasDht: dht.length > 0,
      node,
      pinset: consensus,
    })
  }

  const authSecret = await readIpfsSecret(directory, config)
  return new KuboConnector({ api, clusterId, maxBytes, dns, authSecret, directory: environment, logger, onDamage })
}

/** @param api - a URL, or a local socket. */
function hostOf(api: string): string {
  return URL.parse(api)?.hostname.replaceAll(/[[\]]/gu, '') || '127.0.0.1'
}
