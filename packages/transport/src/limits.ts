/** The limits of the transport. They count where `TransportInit.limits` has none. */
export const DEFAULT_LIMITS = {
  /** Longest frame before the handshake has succeeded. */
  maxHelloBytes: 8 * 1024,
  /** Longest frame on a Raft stream. The limits of `raft` keep its messages shorter. */
  maxFrameBytes: 1024 * 1024,
  /** Longest body of an RPC request or response, and longest chunk of a snapshot. */
  maxBodyBytes: 1024 * 1024,
  /** Bytes that a stream gets at once. With more, other streams would wait too long. */
  maxSendBytes: 64 * 1024,
  /**
   * Raft messages that wait for one peer. Higher than the limits of `raft` for messages in flight (4 MiB, 64 messages).
   */
  outboxBytes: 16 * 1024 * 1024,
  outboxFrames: 16_384,
  /** Bytes of a snapshot that are sent but not written by the receiver. This limits its memory. */
  snapshotWindowBytes: 1024 * 1024,
  /** A snapshot transfer fails after this time without a byte. */
  snapshotStallMs: 30_000,
  /** Longest time to read or write one chunk, or to verify a snapshot. */
  snapshotStepMs: 600_000,
  /** Pending calls to one peer. */
  rpcOutboundCalls: 1024,
  /** Requests of one peer that are served at the same time. One user of that peer's API cannot reach this limit. */
  rpcInboundCalls: 1024,
  /** Bytes of requests or responses that wait for one peer. */
  rpcOutboxBytes: 32 * 1024 * 1024,
  /** Longest time for the handshake of a stream, and for the first bytes of a connection. */
  handshakeMs: 10_000,
  /** Longest time to dial one address. */
  dialTimeoutMs: 10_000,
  dialBackoffMinMs: 100,
  dialBackoffMaxMs: 5_000,
  /** The same for direct dials to a member that has a relayed connection. */
  relayedBackoffMaxMs: 20_000,
  /** A member is dialled through a relay after this time without a connection. */
  relayAfterMs: 500,
  /** Dials through relays at the same time. */
  relayDials: 8,
  /** The search in the local network begins after this time without a direct connection to a member. */
  discoverAfterMs: 3_000,
  /** The connection of a member is closed after this time without a message, but not before 10 election timeouts. */
  silentConnectionMs: 5_000,
  /** How long a second connection to the same peer is kept. */
  spareConnectionMs: 1_000,
  /** Connections from other machines that are not encrypted yet. */
  pendingConnections: 1_000,
  /** Connections from all peers together that are not members. */
  nonMemberConnections: 128,
  /** Peers that are not members and whose addresses are kept, to respond to them or call them again. */
  rememberedPeers: 1_000,
}

export type TransportLimits = Readonly<typeof DEFAULT_LIMITS>

/** The largest difference between a frame and its body. */
export const ENVELOPE_BYTES = 16 * 1024
