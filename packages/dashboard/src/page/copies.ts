/** The copy of a pin on one machine, in the words of the page. */
import { type GlobalPinInfo, type MemberStatus, NO_ERROR, type PinInfo } from '@pinset/interface'
import {
  bytesText,
  countCopies,
  shardHolderText,
  isAllocatedTo,
  nameOf,
  SAFE_COPIES,
  withOwnShards,
} from '@pinset/model'

import { allOf } from './text.ts'

/** The pictures for the state of something. */
export type Mark = 'done' | 'arriving' | 'waiting' | 'failed' | 'off' | 'elsewhere' | 'unknown'

interface Copy {
  readonly mark: Mark
  /** How much has arrived, from 0 to 1, if this is known. */
  readonly share?: number | undefined
  readonly text: string
  /** Why it is not complete. */
  readonly reason?: string | undefined
  /** The last check of a complete copy, in Unix milliseconds. */
  readonly checkedMs?: number | undefined
}

/** All copies of a pin. The mark is that of the copy that needs most attention. */
export interface Copies extends Pick<Copy, 'mark' | 'share' | 'text'> {
  readonly complete: number
  readonly needsRepair: boolean
  /** All complete copies were checked at this time or later. */
  readonly checkedMs?: number | undefined
}

type Allocated = Pick<GlobalPinInfo, 'allocations'>

const LOST = 'The IPFS node has lost this pin. The machine gets it again by itself.'
const BY_URGENCY: readonly Mark[] = ['failed', 'arriving', 'waiting', 'off', 'unknown', 'done']

export function copiesOf(members: readonly MemberStatus[], pin: Allocated, info: GlobalPinInfo | undefined): Copies {
  if (info === undefined) {
    return { mark: 'unknown', text: '', complete: 0, needsRepair: false }
  }

  const { complete, wanted, onlyOn } = countCopies(info)
  const copies = members.map((member) => copyOn(member, pin, info)).filter(({ mark }) => mark !== 'elsewhere')
  const [worst] = copies.toSorted((a, b) => BY_URGENCY.indexOf(a.mark) - BY_URGENCY.indexOf(b.mark))

  // A removed peer may have had a copy, while all members have theirs.
  const isPartLost = complete < wanted && worst?.mark === 'done'
  const { mark = 'off', share } = (isPartLost ? undefined : worst) ?? {}

  let text = `${complete} of ${wanted}`
  if (mark === 'failed') {
    text += `, ${worst?.text.toLowerCase()}`
  } else if (onlyOn.length > 0 && info.away !== undefined) {
    text = `reachable only on ${allOf(onlyOn.map(nameOf))}`
  }
  if (info.shards !== undefined) text += ', sharded'

  // Nobody has to act for a machine that is away, if the others have enough copies.
  const isOnlyAway = mark === 'off' && complete === wanted && complete >= SAFE_COPIES
  const checks = copies.flatMap(({ checkedMs }) => checkedMs ?? [])
  return {
    mark: isOnlyAway ? 'done' : mark,
    share,
    text,
    complete,
    needsRepair: info.peers.some(({ copy }) => copy?.state === 'damaged'),
    checkedMs: checks.length === 0 ? undefined : Math.min(...checks),
  }
}

export function copyOn(member: MemberStatus, pin: Allocated, info: GlobalPinInfo | undefined): Copy {
  if (info?.shards === undefined) return describeCopy(member, pin, info)

  const { holders } = info.shards
  const allocations = info.allocations.length === 0 ? [] : holders.map(({ peerId }) => peerId)
  const peers = info.peers.map((peer) => withOwnShards(peer, info))
  const copy = describeCopy(member, { allocations }, { ...info, peers })

  const holder = holders.find(({ peerId }) => peerId === member.peerId)
  if (holder === undefined || copy.mark === 'off' || copy.mark === 'failed') return copy
  return { ...copy, text: shardHolderText(holder) }
}

function describeCopy(member: MemberStatus, pin: Allocated, info: GlobalPinInfo | undefined): Copy {
  if (!isAllocatedTo(pin, member.peerId)) return plain('elsewhere', 'Not needed here')
  if (!member.reachable) return plain('off', 'This machine does not answer')

  const found = info?.peers.find(({ peerId }) => peerId === member.peerId)
  if (found?.copy?.state === 'damaged') return plain('failed', 'Needs repair', found.error)
  if (found?.copy?.state === 'missing') return plain('failed', 'Missing', found.error)

  switch (found?.status) {
    case 'pinned':
      return { ...plain('done', 'Complete'), checkedMs: found.copy?.checkedMs }
    case 'pinning':
      return arriving(found)
    case 'pin_queued':
      return plain('waiting', found.error === NO_ERROR ? 'Waiting' : 'Waiting to try again', found.error)
    case 'pin_error':
    case 'unpin_error':
      return plain('failed', 'Failed', found.error)
    case 'unexpectedly_unpinned':
      return plain('failed', 'Missing', found.error || LOST)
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

function plain(mark: Mark, text: string, reason?: string): Copy {
  return { mark, text, reason: reason || undefined }
}

function arriving({ progress, error }: PinInfo): Copy {
  const { bytes = 0, totalBytes = 0 } = progress ?? {}
  if (totalBytes === 0) {
    return plain('arriving', bytes === 0 ? 'Looking for the content' : `${bytesText(bytes)} so far`, error)
  }

  const share = Math.min(1, bytes / totalBytes)
  return { ...plain('arriving', `${Math.floor(share * 100)} % of ${bytesText(totalBytes)}`, error), share }
}
