/**
 * Computes the rows of shards.
 *
 * Invariant: a shard has one request for each root that lists it, with the visibility and the replication factors of
 * this root. All peers keep the first shard, which is the top.
 */
import {
  ALL_PEERS,
  DEFAULT_PIN_OPTIONS,
  type Pin,
  SHARD_OWNER,
  type StoredRequest,
  UNNUMBERED,
} from '@pinset/interface'
import { cidKey, cidText, shardsOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { encodeRequest, type LoggedRequest } from '../codec/pin-codec.ts'
import { isForeignIn, type PinRow, withoutRequests, withRequest } from './pin-row.ts'

export interface ShardChange {
  readonly cid: CID
  readonly row: PinRow | undefined
  /** Undefined: no request is left. */
  readonly next: Omit<PinRow, 'modifiedIndex'> | undefined
}

/** The root before and after a command. */
interface RootChange {
  readonly before: Pin | undefined
  readonly after: Pin | undefined
  /**
   * The sizes and allocations that the leader has put into the command. Undefined: the command writes no request. Then
   * the origins of the shards stay, because nothing could refuse a row that grows too large.
   */
  readonly placed: readonly LoggedRequest[] | undefined
  /** An upload may bring blocks that were lost, so it counts as a change of each shard. */
  readonly isUpload: boolean
}

/** An upload replaces the shards, because the lists of the present shards may be lost. Other writes keep them. */
export function chooseShards(
  present: readonly CID[] | undefined,
  given: readonly LoggedRequest[] | undefined,
  { isUpload }: Pick<RootChange, 'isUpload'>,
): readonly CID[] | undefined {
  const brought = given?.map(({ cid }) => cid)
  return isUpload ? (brought ?? present) : (present ?? brought)
}

/** The shards that have to change together with their root. */
export function planShardChanges(
  { before, after, placed, isUpload }: RootChange,
  getRow: (cid: CID) => PinRow | undefined,
): readonly ShardChange[] {
  const root = after?.placement.kind !== 'shards' ? before : after
  if (root?.placement.kind !== 'shards') return []

  const rootName = cidText(root.cid)
  const listed = shardsOf(after) ?? []
  const kept = new Set(listed.map(cidKey))
  const dropped = shardsOf(before)?.filter((cid) => !kept.has(cidKey(cid))) ?? []

  return [...listed, ...dropped].flatMap((cid, at): ShardChange | [] => {
    const row = getRow(cid)
    const present = row?.requests.find(({ owner, name }) => owner === SHARD_OWNER && name === rootName)
    if (at >= listed.length) return row && present ? { cid, row, next: withoutRequests(row, [present]) } : []

    const { origins } = placed === undefined ? (present ?? root) : root
    // The top always needs a report, because only a report makes the root foreign.
    const isReported = at === 0 ? present?.isForeign : row && isForeignIn('recursive', row)
    const isForeign = (root.visibility === undefined && isReported) || root.isForeign
    const request = { ...createRequest(root, cid, { isTop: at === 0 }), origins, isForeign }
    const isSame = present !== undefined && Buffer.compare(encodeRequest(present), encodeRequest(request)) === 0
    if (isSame && !isUpload) return []

    // The allocations in the command may be older than those of the row.
    const hasPeers = (row?.allocations.length ?? 0) >= Math.max(1, request.replicationFactorMin)
    const given = placed?.[at]?.cid.equals(cid) === true ? placed[at] : undefined
    const next = withRequest(row, request, present, (hasPeers ? row : (given ?? row)) ?? { allocations: [] })
    if (row === undefined || next.allocations.length >= row.allocations.length) return { cid, row, next }

    // The shard gets fewer copies. Among its present holders, prefer those that the leader has chosen.
    const chosen = row.allocations.filter((peerId) => given?.allocations.includes(peerId))
    const staying = [...new Set([...chosen, ...row.allocations])].slice(0, next.allocations.length)
    return { cid, row, next: { ...next, allocations: staying.sort() } }
  })
}

/** Whether the shard would have fewer peers than one of its roots needs. */
export function lacksPeers({ next }: ShardChange): boolean {
  if (next === undefined || next.allocations.length === 0) return false
  return next.requests.some(({ replicationFactorMin }) => replicationFactorMin > next.allocations.length)
}

function createRequest(root: Pin, cid: CID, { isTop }: { readonly isTop: boolean }): StoredRequest {
  return {
    ...DEFAULT_PIN_OPTIONS,
    cid,
    owner: SHARD_OWNER,
    name: cidText(root.cid),
    replicationFactorMin: isTop ? ALL_PEERS : root.replicationFactorMin,
    replicationFactorMax: isTop ? ALL_PEERS : root.replicationFactorMax,
    visibility: root.visibility,
    createdMs: 1,
    version: UNNUMBERED,
    isPartial: false,
  }
}
