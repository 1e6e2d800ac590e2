/** The settings of the node. `main.ts` gets them as JSON. */

export interface NodeSettings {
  /** Created if it is missing. Only one process can use it. */
  readonly directory: string
  /**
   * A file outside of `directory`. With it, the node notices that the disk of `directory` is not mounted, and does not
   * start.
   *
   * @default none
   */
  readonly marker?: string | undefined
  /** Addresses where other IPFS nodes reach this node, such as `/ip4/0.0.0.0/tcp/4001`. Port 0: any free port. */
  readonly listen: readonly string[]
  /** The socket for the calls of the peer: a path, or a named pipe. */
  readonly api: string
  /**
   * HTTP servers that know which nodes have a block, such as `https://routing.example.org`.
   *
   * @default none
   */
  readonly routing?: readonly string[]
  /**
   * Nodes that give access to the DHT of the IPFS network, to find content. Such as
   * `/dnsaddr/bootstrap.libp2p.io/p2p/…`.
   *
   * @default none
   */
  readonly dht?: readonly string[]
  /**
   * Announce the pins in the DHT, so that everybody can find them. Needs `dht`.
   *
   * @default false
   */
  readonly announcePins?: boolean
  /**
   * The most bytes that the blocks may use.
   *
   * @default no limit
   */
  readonly maxBytes?: number | undefined
  /** The databases of the peer. Blocks leave space for a second copy of them. */
  readonly stateDirectory?: string | undefined
  /**
   * Blocks without a pin are deleted after the node has run for this time.
   *
   * @default only when their space is needed
   */
  readonly leaseMs?: number | undefined
  /**
   * Delete no block before the call `reconciled`, and only in a call of the peer.
   *
   * @default false
   */
  readonly awaitReconciliation?: boolean
  /**
   * Keep content from outsiders. The calls `setSiblings` and `apply` name the members and the public pins.
   *
   * @default false
   */
  readonly isPrivate?: boolean
}

/**
 * Returns the settings in this JSON text.
 *
 * @throws {Error} when a setting is missing or wrong.
 */
export function parseSettings(json = '{}'): NodeSettings {
  const settings = JSON.parse(json) as NodeSettings
  const { directory, api, routing = [], dht = [], announcePins, maxBytes = 0, leaseMs = 0 } = settings
  if (!directory || !api) throw new Error('the settings directory and api are required')
  for (const url of routing) {
    if (!URL.canParse(url)) throw new Error(`the routing server ${url} is not a URL`)
  }
  if (announcePins === true && dht.length === 0) throw new Error('the setting announcePins needs dht')
  if (![maxBytes, leaseMs].every(Number.isFinite)) throw new Error('the settings maxBytes and leaseMs need numbers')
  return settings
}
