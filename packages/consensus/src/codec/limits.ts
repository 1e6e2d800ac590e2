/** Limits of the data in the log. */

/** The highest operation version that this code can apply. Each peer tells it to the others in its member record. */
export const OPERATION_VERSION = 1

export const LOG_LIMITS = Object.freeze({
  /** One operation. So a pin always fits into a network frame and into a row. */
  maxOperationBytes: 32 * 1024,
  /** One `operations` entry: a quarter of a frame, so that other entries and heartbeats fit beside it. */
  maxBatchBytes: 256 * 1024,
  maxBatchOperations: 1000,
  /** Voters and learners. Every membership entry contains all of them. */
  maxMembers: 64,
  maxAddressesPerMember: 16,
  maxAddressBytes: 512,
  maxMemberNameBytes: 255,
  maxSiteBytes: 256,
  /** Answers that the state keeps for one origin. With this limit the row of the origin stays below 64 KiB. */
  maxOpenRequests: 2048,
  /** How far a serial may be ahead of its low-water mark. */
  maxSerialWindow: 65_536,
})

/** For idempotency keys. All times are committed time. */
export const IDEMPOTENCY_LIMITS = Object.freeze({
  /** How long a repeated key gets the first response. */
  keptMs: 15 * 60_000,
  /** How far the client's clock may be ahead. */
  maxAheadMs: 5 * 60_000,
  /** Keys in the table, about 300 MB with ordinary pins. The leader refuses more keys; it never deletes one early. */
  maxKeys: 1_000_000,
  /** Expired keys that one entry deletes, and two more for each of its operations. */
  expiredPerEntry: 64,
})

/** Only a newer version can read this part of the log or of the state. The peer stops applying entries until it runs that version. */
export class UpgradeRequiredError extends Error {
  override readonly name = 'UpgradeRequiredError'
  readonly code = 'ERR_UPGRADE_REQUIRED'
}
