/** The copy of a pin on one machine, in the words of the page. */
import { type GlobalPinInfo, type MemberStatus, type Pin, type PinInfo } from '@pinset/interface'
import { isAllocatedTo, bytesText } from '@pinset/model'

import { timeText } from './text.ts'

/** The pictures for the state of something. */
export type Mark = 'done' | 'arriving' | 'waiting' | 'failed' | 'off' | 'elsewhere' | 'unknown'

export interface Copy {
  readonly mark: Mark
  /** From 0 to 1. Null: not known. */
  readonly share: number | null
  readonly text: string
  /** Why it is not complete. Empty if there is no problem. */
  readonly reason: string
  /** The size of a complete copy and the time of its last check, if they are known. */
  readonly check?: string
}

export function copyOn(member: MemberStatus, pin: Pick<Pin, 'allocations'>, info: GlobalPinInfo | undefined): Copy {
  const plain = (mark: Mark, text: string, reason = ''): Copy => ({ mark, share: null, text, reason })
  if (!isAllocatedTo(pin, member.peerId)) return plain('elsewhere', 'Not needed here')
  if (!member.reachable) return plain('off', 'This machine does not answer')
  const found = info?.peers.find(({ peerId }) => peerId === member.peerId)
  if (found?.copy?.state === 'damaged') return plain('failed', 'Damaged', found.error)
  if (found?.copy?.state === 'missing') return plain('failed', 'Missing', found.error)
  switch (found?.status) {
    case 'pinned':
      return complete(found)
    case 'pinning':
      return arriving(found)
    case 'pin_queued':
      return plain('waiting', found.error === '' ? 'Waiting' : 'Waiting to try again', found.error)
    case 'pin_error':
    case 'unpin_error':
      return plain('failed', 'Failed', found.error)
    case 'unexpectedly_unpinned':
      return plain(
        'failed',
        'Missing',
        found.error || 'The IPFS node has lost this pin. The machine gets it again by itself.',
      )
    case 'cluster_error':
      return plain('off', 'Does not answer', found.error)
    case 'remote':
      return plain('elsewhere', 'Not needed here')
    case 'unpinned':
    case 'unpinning':
    case 'unpin_queued':
      return plain('waiting', 'Being removed')
    case 'undefined':
    case undefined:
      return plain('unknown', 'Not known yet')
  }
}

function complete({ copy }: PinInfo): Copy {
  const { bytes, checkedMs } = copy ?? {}
  const plain: Copy = { mark: 'done', share: null, text: 'Complete', reason: '' }
  if (bytes === undefined || checkedMs === undefined) return plain
  return { ...plain, check: `${bytesText(bytes)}, checked ${timeText(checkedMs)}` }
}

function arriving({ progress, error }: PinInfo): Copy {
  const { bytes = 0, totalBytes } = progress ?? {}
  if (totalBytes === undefined || totalBytes === 0)
    return {
      mark: 'arriving',
      share: null,
      text: bytes === 0 ? 'Looking for the content' : `${bytesText(bytes)} so far`,
      reason: error,
    }
  const share = Math.min(1, bytes / totalBytes)
  return { mark: 'arriving', share, text: `${Math.floor(share * 100)} % of ${bytesText(totalBytes)}`, reason: error }
}
