/** Finds the errors for the codes that come over the network. */
import * as errors from './errors.ts'
import type { PeerId } from './peer.ts'

/** Fields that some errors have besides their message. */
export interface ErrorFields {
  /** For `RevisionTimeoutError`. @default 0 */
  readonly appliedIndex?: number | undefined
  /** For `PeerUnreachableError`. @default null */
  readonly peerId?: PeerId | null | undefined
}

const CLASSES = new Map(Object.values(errors).flatMap((each) => ('code' in each ? [[each.code, each]] : [])))

/** True if an error of this package has this code. */
export function isErrorCode(code: unknown): code is string {
  return CLASSES.has(code)
}

/** Creates the error for a code. Undefined if no error has this code. */
export function tryErrorOfCode(code: string, message: string, fields: ErrorFields = {}): Error | undefined {
  if (code === 'ERR_REVISION_TIMEOUT') return new errors.RevisionTimeoutError(message, fields.appliedIndex ?? 0)
  if (code === 'ERR_PEER_UNREACHABLE') return new errors.PeerUnreachableError(message, fields.peerId ?? null)
  const found = CLASSES.get(code) as (new (message: string) => Error) | undefined
  return found && new found(message)
}
