/** Requests to the leader and its responses. */
import {
  InvalidRequestError,
  NoLeaderError,
  NotAdmittedError,
  NotFoundError,
  OverloadedError,
  RefusedError,
} from '@pinset/interface'

import type { RequestId } from './fields.ts'
import type { MembershipChange } from './membership-change.ts'

/** A command before the leader has prepared it. */
export interface ProposedCommand<Command> {
  readonly command: Command
  readonly requestId: RequestId
}

export interface ChangeMembershipRequest {
  readonly change: MembershipChange
  readonly requestId: RequestId
}

/** What the leader has done with a request. The outcome of the request comes later, from the log. */
export type LeaderResponse =
  /** The leader has appended the request to its log. The request is not committed yet. */
  | { readonly kind: 'taken' }
  /** The membership is already as requested, at this revision. */
  | { readonly kind: 'unchanged'; readonly revision: number }
  /** Nothing was proposed. Ask again, or ask another peer. */
  | { readonly kind: 'not-now'; readonly detail: string }
  /** Nothing was proposed. The same request will be refused again. */
  | { readonly kind: 'refused'; readonly error: Error }
  /** There was no response. The request may be in the log. */
  | { readonly kind: 'lost'; readonly detail: string }

/** Turn an error of the leader, or of the call to the leader, into a response. */
export function errorToResponse(error: Error): LeaderResponse {
  if (error instanceof OverloadedError || error instanceof NotAdmittedError || error instanceof NoLeaderError) {
    return { kind: 'not-now', detail: error.message }
  }
  if (error instanceof InvalidRequestError || error instanceof RefusedError || error instanceof NotFoundError) {
    return { kind: 'refused', error }
  }
  return { kind: 'lost', detail: error.message }
}
