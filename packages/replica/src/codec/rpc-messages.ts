/** Requests to the leader and its responses. */
import {
  diagnosisOf,
  InvalidRequestError,
  isErrorCode,
  NoLeaderError,
  NotAdmittedError,
  NotFoundError,
  OverloadedError,
  RefusedError,
  tryErrorOfCode,
} from '@pinset/interface'
import { field, sentDiagnosis, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

import { type PendingCommand } from './entry-codec.ts'
import { index, requestId, type RequestId } from './fields.ts'
import type { Idempotency } from './idempotency-key.ts'
import { change } from './membership-change.ts'

/** A command before the leader has prepared it. */
export interface ProposedCommand<Command> {
  readonly command: PendingCommand<Command>
  readonly requestId: RequestId
  readonly idempotency?: Idempotency | undefined
}

export const changeRequest = z.object({ change, requestId })
export type ChangeMembershipRequest = ValueOf<typeof changeRequest>

const detail = field.note(4096)

/** The caller gets an error of the same class. Every unknown class becomes a `RefusedError`. */
const refusal = field.mapped(z.object({ code: field.text({ max: 64 }), message: detail, diagnosis: sentDiagnosis }), {
  encode: (error: Error & { readonly code?: unknown }) => ({
    code: isErrorCode(error.code) ? error.code : '',
    message: error.message,
    diagnosis: diagnosisOf(error),
  }),
  decode: ({ code, message, diagnosis }) => tryErrorOfCode(code, message, { diagnosis }) ?? new RefusedError(message),
})

/** What the leader has done with a request. The outcome of the request comes later, from the log. */
export const leaderResponse = field.oneof({
  /** The leader has appended the request to its log. The request is not committed yet. */
  taken: field.empty,
  /** The membership is already as requested, at this revision. */
  unchanged: ['revision', index],
  /** Nothing was proposed. Ask again, or ask another peer. */
  retry: ['detail', detail],
  /** Nothing was proposed. The same request will be refused again. */
  refused: ['error', refusal],
  /** There was no response. The request may be in the log. */
  lost: ['detail', detail],
})
export type LeaderResponse = ValueOf<typeof leaderResponse>

/** Turns an error of the leader, or of the call to the leader, into a response. */
export function errorToResponse(error: Error): LeaderResponse {
  if (error instanceof OverloadedError || error instanceof NotAdmittedError || error instanceof NoLeaderError) {
    return { kind: 'retry', detail: error.message }
  }
  if (error instanceof InvalidRequestError || error instanceof RefusedError || error instanceof NotFoundError) {
    return { kind: 'refused', error }
  }

  // Any other error may have come after the leader appended the request.
  return { kind: 'lost', detail: error.message }
}
