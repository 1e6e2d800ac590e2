/** The settings that both adapters have. */
export interface ConnectorInit {
  /** The id of the cluster. Null while this peer does not belong to a cluster. */
  readonly clusterId: () => string | null
  /**
   * The setting `ipfs.storageMax`. Only for a Kubo: the built-in node gets it by itself.
   *
   * @default no limit
   */
  readonly maxBytes?: number | undefined
  /**
   * The setting `ipfs.dns`.
   *
   * @default the DNS servers of the system
   */
  readonly dns?: readonly string[] | undefined
  /**
   * Idle timeout for calls that the node can answer without other nodes.
   *
   * @default 60000
   */
  readonly responseTimeoutMs?: number
  /**
   * Idle timeout while the node fetches blocks from other nodes.
   *
   * @default 120000
   */
  readonly stallMs?: number
  /**
   * How long an abandoned lease stays.
   *
   * @default 600000
   */
  readonly abandonedMs?: number
}

export const DEFAULTS = { maxBytes: Infinity, responseTimeoutMs: 60_000, stallMs: 120_000, abandonedMs: 600_000 }
