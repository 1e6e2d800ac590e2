/** Limits of the data in the log. */
import { FORMAT_VERSION } from '@pinset/protocol'

/** The highest operation version that this code can apply. Each peer tells it to the others in its member record. */
export const OPERATION_VERSION = FORMAT_VERSION

/** For idempotency keys. All times are committed time. */
export const IDEMPOTENCY_LIMITS = Object.freeze({
  /** How long a repeated key gets the first response. */
  keptMs: 15 * 60_000,
  /** How far the client's clock may be ahead. */
  maxAheadMs: 5 * 60_000,
  /** Keys in the table, about 300 MB with ordinary pins. The leader refuses more keys; it never deletes one early. */
  maxKeys: 1_000_000,
  /** Expired keys that one command deletes. It adds one at most. */
  expiredPerCommand: 4,
})
