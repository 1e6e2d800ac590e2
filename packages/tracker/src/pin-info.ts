/** Turns what the tracker knows about a CID into its status and the state of its copy. */
import {
  type CompleteCopy,
  type Copy,
  NEVER_CHECKED_MS,
  NO_ERROR,
  type Pin,
  type PinErrorCode,
  type PinProgress,
} from '@pinset/interface'
import type { PinInfoResponse } from '@pinset/members'

import { desiredOf, isComplete, isKeptWhole, type KnownCopy, statusOf } from './machine/copy-row.ts'

/** A running attempt to fetch a pin. */
export interface Attempt {
  readonly progress: PinProgress | undefined
  /** The latest message of the IPFS node about its search for the content. */
  readonly searched: string
}

export interface Facts {
  readonly row: KnownCopy | undefined
  readonly attempt: Attempt | undefined
  /** Undefined if the pinset does not have the CID. */
  readonly pin: Pin | undefined
  /** The pin is allocated to this peer. */
  readonly isWanted: boolean
  /** The rows may lack the latest change of the pin. */
  readonly isNew: boolean
}

export interface StatusContext {
  /** Why the tracker or the IPFS node does not work. */
  readonly problem: string | null
  /** After this time without data, the status says so. */
  readonly silentMs: number
  /** Why this peer cannot reach the IPFS node of a member. */
  readonly disconnection: string | undefined
}

const DAMAGE_TEXTS = {
  damaged: 'some blocks of the copy are damaged or lost; this peer gets them from other peers. Check its disk',
  missing: 'the copy is missing on the IPFS node; this peer fetches it again. Check its disk, unless the node is new',
}

export function describePin(facts: Facts, context: StatusContext): PinInfoResponse {
  const { row, attempt, pin, isWanted, isNew } = facts
  const work = row === undefined || statusOf(row) === 'pinned' ? undefined : row
  const timestampMs = work?.sinceMs ?? pin?.timestampMs ?? Date.now()
  const response = {
    timestampMs,
    error: NO_ERROR,
    attemptCount: work?.attempts ?? 0,
    ipfsPeerId: '',
    ipfsAddresses: [],
  }
  if (context.problem !== null && (row !== undefined || isWanted)) {
    return { ...response, status: isWanted ? 'pin_error' : 'unpin_error', error: context.problem }
  }

  if (work === undefined) {
    if (!isWanted) return { ...response, status: row ? 'unpin_queued' : pin === undefined ? 'unpinned' : 'remote' }
    if (isNew || row?.mode !== pin?.mode || row === undefined) {
      return { ...response, status: 'pin_queued', copy: { state: 'fetching' } }
    }
    return { ...response, status: 'pinned', copy: { state: 'complete' } }
  }

  const copy = copyDuring(work)
  return {
    ...response,
    status: statusOf(work),
    ...describeError(work, attempt, context),
    ...(attempt?.progress && { progress: attempt.progress }),
    ...(copy && { copy }),
  }
}

/** Adds the size and the last check that the IPFS node knows. */
export function withDetails(response: PinInfoResponse, { bytes, checkedMs }: CompleteCopy): PinInfoResponse {
  return checkedMs === NEVER_CHECKED_MS ? response : { ...response, copy: { state: 'complete', bytes, checkedMs } }
}

/**
 * Corrects the status of a copy that the IPFS node has not confirmed.
 *
 * @param state - undefined if the node did not respond.
 */
export function withoutCopy(
  { copy: _copy, ...response }: PinInfoResponse,
  state: 'damaged' | 'missing' | undefined,
): PinInfoResponse {
  const isPinned = response.status === 'pinned'
  if (state === undefined) return { ...response, status: isPinned ? 'pin_queued' : response.status, attemptCount: 0 }
  return { ...response, status: isPinned ? 'pin_error' : response.status, error: DAMAGE_TEXTS[state], copy: { state } }
}

/** The error text for a pin without any data, with the message in `Attempt.searched`. */
export function nothingCame(searched: string): string {
  return searched === '' ? 'no data has come yet.' : `no data has come yet; ${searched}.`
}

function copyDuring(row: KnownCopy): Copy | undefined {
  const desired = desiredOf(row)
  if (desired === 'unpin') return undefined
  if (row.damage !== 'none') return { state: row.damage }
  if (isComplete(row) || isKeptWhole(row)) return { state: 'complete' }
  return desired === 'pin' ? { state: 'fetching' } : undefined
}

function describeError(
  { stage, damage, sinceMs, failure }: KnownCopy,
  attempt: Attempt | undefined,
  { silentMs, disconnection }: StatusContext,
): { readonly error: string; readonly errorCode?: PinErrorCode } {
  if (stage?.state === 'handing-over' && damage !== 'none') {
    const problem = damage === 'damaged' ? 'has damaged or lost blocks' : 'is missing'
    return { error: `the copy ${problem}; check the disk of this peer` }
  }

  let error = failure?.text ?? ''
  let errorCode = failure?.code
  if (attempt !== undefined && attempt.progress === undefined) {
    const isSilent = errorCode === undefined && Date.now() - sinceMs >= silentMs
    if (attempt.searched !== '' || isSilent) {
      error = nothingCame(attempt.searched)
      errorCode = 'ERR_NOT_ARRIVED'
    }
  }

  if (errorCode === 'ERR_NOT_ARRIVED') error = disconnection ?? error
  if (stage?.state !== 'unpinning' && damage !== 'none') {
    error = [DAMAGE_TEXTS[damage], error].filter(Boolean).join('; ')
  }
  return { error, ...(errorCode !== undefined && { errorCode }) }
}
