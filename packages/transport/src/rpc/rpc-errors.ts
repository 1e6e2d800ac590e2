/** Sends errors of RPC handlers to the caller, which gets an error of the same class. */
import {
  isErrorCode,
  messageOf,
  type PeerId,
  PeerUnreachableError,
  RevisionTimeoutError,
  tryErrorOfCode,
} from '@pinset/interface'

import type { RpcFailure } from '../codec/rpc-codec.ts'

/** The handler failed with an unexpected error. The call may have taken effect. */
export class RemoteError extends Error {
  override readonly name = 'RemoteError'
  readonly code: string
  constructor(message: string, code: string, options?: ErrorOptions) {
    super(message, options)
    this.code = code
  }
}

export const UNKNOWN_METHOD = 'ERR_UNKNOWN_METHOD'
const HANDLER_FAILED = 'ERR_HANDLER_FAILED'

export function errorToFailure(err: unknown): RpcFailure {
  const message = messageOf(err)
  const code = codeOf(err)
  const fields: Record<string, string> = {}
  if (err instanceof RevisionTimeoutError) fields['appliedIndex'] = String(err.appliedIndex)
  if (err instanceof PeerUnreachableError && err.peerId !== null) fields['peerId'] = err.peerId
  return { code: code ?? HANDLER_FAILED, message, fields }
}

export function failureToError({ code, message, fields }: RpcFailure): Error {
  const appliedIndex = safeIndex(fields['appliedIndex'])
  const peerId = (fields['peerId'] as PeerId | undefined) ?? null
  return tryErrorOfCode(code, message, { appliedIndex, peerId }) ?? new RemoteError(message, code)
}

function safeIndex(text: string | undefined): number {
  const value = Number(text ?? 0)
  return Number.isSafeInteger(value) && value >= 0 ? value : 0
}

/** @returns the code if the caller knows this class of errors; otherwise null. */
function codeOf(err: unknown): string | null {
  if (err instanceof RemoteError) return err.code
  const code = err instanceof Error && 'code' in err ? err.code : null
  return isErrorCode(code) ? code : null
}
