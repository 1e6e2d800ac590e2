/** The limits of the transport. */

export interface TransportLimits {
  /** Longest frame before the handshake has succeeded. */
  readonly maxHelloBytes: number
  /** Longest frame on a Raft stream. The limits of `raft` keep its messages shorter. */
  readonly maxFrameBytes: number
  /** Longest body of an RPC request or response, and longest chunk of a snapshot. */
  readonly maxBodyBytes: number
  /** Bytes that a stream gets at once. With more, other streams would wait too long. */
  readonly maxSendBytes: number
  /** Raft messages that wait for one peer. Higher than the limits of `raft` for messages in flight (4 MiB, 64 messages). */
  readonly outboxBytes: number
  readonly outboxFrames: number
  /** Bytes of a snapshot that are sent but not written by the receiver. With more, heartbeats would be late. */
  readonly snapshotWindowBytes: number
  /** A snapshot transfer fails after this time without a frame. */
  readonly snapshotStallMs: number
  /** Longest time to read or write one chunk, or to verify a snapshot. */
  readonly snapshotStepMs: number
  /** Pending calls to one peer. */
  readonly rpcOutboundCalls: number
  /** Requests of one peer that are served at the same time. One user of that peer's API cannot reach this limit. */
  readonly rpcInboundCalls: number
  /** Bytes of requests or responses that wait for one peer. */
  readonly rpcOutboxBytes: number
  /** Longest time for the handshake of a stream, and for the first bytes of a connection. */
  readonly handshakeMs: number
  /** Longest time to dial one address. */
  readonly dialTimeoutMs: number
  readonly dialBackoffMinMs: number
  readonly dialBackoffMaxMs: number
  /** The same for direct dials to a member that has a relayed connection. */
  readonly relayedBackoffMaxMs: number
  /** A member is dialled through a relay after this time without a connection. */
  readonly relayAfterMs: number
  /** Dials through relays at the same time. */
  readonly relayDials: number
  /** The search in the local network begins after this time without a direct connection to a member. */
  readonly discoverAfterMs: number
  /** The connection of a member is closed after this time without a message, but not before 10 election timeouts. */
  readonly silentLinkMs: number
  /** How long a second connection to the same peer is kept. */
  readonly spareLinkMs: number
  /** Connections from other machines that are not encrypted yet. */
  readonly pendingLinks: number
  /** Connections from all peers together that are not members. */
  readonly nonMemberLinks: number
  /** Peers that are not members and whose addresses are kept, to respond to them or call them again. */
  readonly rememberedPeers: number
  /** Tunnels from the IPFS node of one member to that of another member. One is enough. */
  readonly tunnelsPerPair: number
  /** Longest time to open a tunnel, and so the lifetime of a ticket. */
  readonly tunnelSetUpMs: number
  /** A tunnel is closed after this time without a byte. IPFS nodes ping every 30 s. */
  readonly tunnelIdleMs: number
  /** What all tunnels together may send to other members, with relayed bytes. */
  readonly tunnelBytesPerSecond: number
}

/** The limits that count where `TransportInit.limits` has none. */
export const DEFAULT_LIMITS: TransportLimits = Object.freeze({
  maxHelloBytes: 8 * 1024,
  maxFrameBytes: 1024 * 1024,
  maxBodyBytes: 1024 * 1024,
  maxSendBytes: 64 * 1024,
  outboxBytes: 16 * 1024 * 1024,
  outboxFrames: 16_384,
  snapshotWindowBytes: 512 * 1024,
  snapshotStallMs: 30_000,
  snapshotStepMs: 600_000,
  rpcOutboundCalls: 1024,
  rpcInboundCalls: 1024,
  rpcOutboxBytes: 32 * 1024 * 1024,
  handshakeMs: 10_000,
  dialTimeoutMs: 10_000,
  dialBackoffMinMs: 100,
  dialBackoffMaxMs: 5_000,
  relayedBackoffMaxMs: 20_000,
  relayAfterMs: 500,
  relayDials: 8,
  discoverAfterMs: 3_000,
  silentLinkMs: 5_000,
  spareLinkMs: 1_000,
  pendingLinks: 1_000,
  nonMemberLinks: 128,
  rememberedPeers: 1_000,
  tunnelsPerPair: 8,
  tunnelSetUpMs: 15_000,
  tunnelIdleMs: 120_000,
  tunnelBytesPerSecond: Infinity,
})

/** The largest difference between a frame and its body. */
export const ENVELOPE_BYTES = 16 * 1024
