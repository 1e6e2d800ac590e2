/** Turns what the tracker knows about a CID into its status and the state of its copy. */
import { CHECK_THE_CID, type Copy, type Pin } from '@pinset/interface'

import type { PinInfoResponse } from '../rpc/methods.ts'
import { currentStatus } from './job-queue.ts'
import { nothingCame } from './job-runner.ts'
import type { Tracked } from './job-store.ts'
import type { Work } from './work-table.ts'

export interface Facts extends Tracked {
  /** Undefined if the pinset does not have the CID. */
  readonly pin: Pin | undefined
  /** The pin is allocated to this peer. */
  readonly isWanted: boolean
  /** The tracker has not seen the latest change of the pin. */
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
  damaged: 'the copy is damaged; this peer gets the damaged blocks from other peers. Check its disk',
  missing: 'the copy is missing on the IPFS node; this peer fetches it again. Check its disk',
}

export function pinInfoOf(facts: Facts, context: StatusContext): PinInfoResponse {
  const { work, attempt, pin, isWanted, isNew } = facts
  const timestampMs = work?.sinceMs ?? pin?.timestampMs ?? Date.now()
  const response = { timestampMs, error: '', attemptCount: work?.attempts ?? 0, ipfsPeerId: '', ipfsAddresses: [] }
  if (context.problem !== null && (work !== undefined || isWanted))
    return { ...response, status: isWanted ? 'pin_error' : 'unpin_error', error: context.problem }
  if (work === undefined) {
    if (!isWanted) return { ...response, status: pin === undefined ? 'unpinned' : 'remote' }
    if (isNew) return { ...response, status: 'pin_queued', copy: { state: 'fetching' } }
    return { ...response, status: 'pinned', copy: complete(facts) }
  }
  const copy = copyDuring(work, facts)
  return {
    ...response,
    status: currentStatus(work, attempt),
    error: errorOf(work, facts, context),
    ...(attempt?.progress && { progress: attempt.progress }),
    ...(copy && { copy }),
  }
}

/** Corrects the status of a copy that the IPFS node has not confirmed. @param state - undefined if the node did not respond. */
export function withoutCopy(
  { copy: _copy, ...response }: PinInfoResponse,
  state: 'damaged' | 'missing' | undefined,
): PinInfoResponse {
  const isPinned = response.status === 'pinned'
  if (state === undefined) return { ...response, status: isPinned ? 'pin_queued' : response.status, attemptCount: 0 }
  return { ...response, status: isPinned ? 'pin_error' : response.status, error: DAMAGE_TEXTS[state], copy: { state } }
}

function complete({ copy }: Tracked): Copy {
  return { state: 'complete', ...(copy && { bytes: copy.bytes, checkedMs: copy.checkedMs }) }
}

function copyDuring({ wanted, damage = 'none', attempts, error }: Work, tracked: Tracked): Copy | undefined {
  if (wanted === 'unpin') return undefined
  if (damage !== 'none') return { state: damage }
  if (wanted === 'pin') return { state: 'fetching' }
  // The first attempt of a hand-over has found the pin on the node.
  return attempts > 0 && error === '' ? complete(tracked) : undefined
}

function errorOf(work: Work, { attempt }: Tracked, { silentMs, disconnection }: StatusContext): string {
  const { wanted, damage = 'none', sinceMs } = work
  if (wanted === 'hand-over' && damage !== 'none') return `the copy is ${damage}; check the disk of this peer`
  let { error } = work
  if (attempt !== null && attempt.progress === undefined) {
    const isSilent = wanted === 'pin' && Date.now() - sinceMs >= silentMs
    if (attempt.searched !== '' || (isSilent && error === '')) error = nothingCame(attempt.searched)
  }
  // If this peer cannot reach the content of a member, that is a more likely reason than a wrong CID.
  if (error.includes(CHECK_THE_CID)) error = disconnection ?? (damage === 'none' ? error : NO_SOURCE)
  return wanted !== 'pin' || damage === 'none' ? error : [DAMAGE_TEXTS[damage], error].filter(Boolean).join('. ')
}

const NO_SOURCE = 'No peer has sent the content yet; if none has it, add the same files again with `pinset add`'
