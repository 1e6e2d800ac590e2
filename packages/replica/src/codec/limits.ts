/** Limits of the data in the log. */

export const LOG_LIMITS = Object.freeze({
  /** One command. So it always fits into a network frame and into a row. */
  maxCommandBytes: 32 * 1024,
  /** One `operations` entry: a quarter of a frame, so that other entries and heartbeats fit beside it. */
  maxBatchBytes: 256 * 1024,
  maxBatchCommands: 1000,
  /** Voters and learners. Every membership entry contains all of them. */
  maxMembers: 64,
  /** In one membership entry. */
  maxVouchers: 64,
  /** A public key or a signature: enough for RSA with 8192 bits, the largest key of libp2p. */
  maxSignatureBytes: 1100,
  maxAddressesPerMember: 16,
  maxAddressBytes: 512,
  maxMemberNameBytes: 255,
  maxSiteBytes: 256,
  /** How far the serial of a command may be ahead of its low-water mark. The state keeps the serials between them. */
  maxOpenRequests: 2048,
  /** The same for a change of the membership. */
  maxSerialWindow: 65_536,
})

/** For idempotency keys. All times are committed time. */
export const IDEMPOTENCY_LIMITS = Object.freeze({
  /** How long a repeated key gets the first response. */
  keptMs: 15 * 60_000,
  /** How far the client's clock may be ahead. */
  maxAheadMs: 5 * 60_000,
  /** Keys in the table, about 300 MB with small outcomes. The leader refuses more keys; it never deletes one early. */
  maxKeys: 1_000_000,
  /** Expired keys that one command deletes. It adds one at most. */
  expiredPerCommand: 4,
})

/** See `StateMachine.fingerprint`. */
export const MAX_FINGERPRINT_BYTES = 128

/**
 * Only a newer version can read this part of the log or of the state. The peer stops applying entries until it runs
 * that version.
 */
export class UpgradeRequiredError extends Error {
  override readonly name = 'UpgradeRequiredError'
  readonly code = 'ERR_UPGRADE_REQUIRED'
}
