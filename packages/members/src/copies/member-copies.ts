/**
 * The client for the questions about the content of a member. Each function asks one member, which may be this
 * peer, and throws only when its signal is aborted.
 */
import {
  type AbortOptions,
  type DagStat,
  MAX_CIDS_ASKED,
  type OverlapGroup,
  type PeerId,
  type PinMode,
  type Rpc,
  type StatOptions,
} from '@pinset/interface'
import { splitList } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import {
  VERIFY_COPIES,
  type CheckRequest,
  type CopyStatus,
  MAX_CIDS_PER_REQUEST,
  OVERLAP,
  STAT,
  type StatResponse,
  STATUS,
  type StatusRequest,
} from '../calls/methods.ts'

/** This many CIDs fit into one message. */
const MAX_BASES_PER_REQUEST = 2048

export interface MemberResults<Result> {
  readonly peerId: PeerId
  /** One for each item, in order. The list ends early after an error, so a missing result never means "no copy". */
  readonly results: readonly Result[]
  readonly error?: Error
}

interface AskOptions extends AbortOptions {
  /** The time limit for each page. */
  readonly timeoutMs?: number | undefined
}

type Caller = Pick<Rpc, 'call'>

/** Asks what the tracker of a member knows about these CIDs. */
export async function askStatus(
  rpc: Caller,
  peerId: PeerId,
  cids: readonly CID[],
  options: AskOptions & Partial<Omit<StatusRequest, 'cids'>> = {},
): Promise<MemberResults<CopyStatus>> {
  const { isRecordEnough = false, withNodePins = false, timeoutMs = STATUS.timeoutMs, signal } = options
  const method = { ...STATUS, timeoutMs, isQuick: timeoutMs <= STATUS.timeoutMs }
  const ask = (page: readonly CID[]): Promise<readonly CopyStatus[]> =>
    rpc.call(peerId, method, { cids: page, isRecordEnough, withNodePins }, { signal })
  return await askPages(peerId, splitList(cids, MAX_CIDS_PER_REQUEST), ask, signal)
}

/** Like `askStatus`, but `pinned` means that the member has hashed the bytes for this release. */
export async function askVerify(
  rpc: Caller,
  peerId: PeerId,
  checks: readonly CheckRequest[],
  { signal }: AbortOptions = {},
): Promise<MemberResults<CopyStatus>> {
  const mostBases = checks.reduce((most, { bases }) => Math.max(most, bases.length), 1)
  const pages = splitList(checks, Math.min(MAX_CIDS_PER_REQUEST, Math.floor(MAX_BASES_PER_REQUEST / mostBases)))
  return await askPages(peerId, pages, (page) => rpc.call(peerId, VERIFY_COPIES, page, { signal }), signal)
}

/**
 * Asks which blocks the IPFS node of a member stores, with or without a pin. Without CIDs, it asks only for `node`.
 *
 * A question about whole DAGs has no time limit by default, because its work grows with the data.
 */
export async function askStat(
  rpc: Caller,
  peerId: PeerId,
  cids: readonly CID[],
  options: AskOptions & StatOptions = {},
): Promise<MemberResults<DagStat> & Partial<Pick<StatResponse, 'node'>>> {
  const { needs = 'root', signal } = options
  const { timeoutMs = needs === 'root' || needs === 'pin' ? STAT.timeoutMs : Infinity } = options
  const method = { ...STAT, timeoutMs, isQuick: timeoutMs <= STAT.timeoutMs }

  let node: StatResponse['node'] | undefined
  const ask = async (page: readonly CID[]): Promise<readonly DagStat[]> => {
    const response = await rpc.call(peerId, method, { cids: page, needs }, { signal })
    node ??= response.node
    return response.dags
  }

  const results = await askPages(peerId, cids.length === 0 ? [[]] : splitList(cids, MAX_CIDS_ASKED), ask, signal)
  return { ...results, ...(node && { node }) }
}

/** See `IpfsCopies.overlap`. Undefined if the member fails, or there are more than `MAX_OVERLAP_ROOTS` roots. */
export async function askOverlap(
  rpc: Caller,
  peerId: PeerId,
  roots: readonly CID[],
  { onError, signal }: AbortOptions & { readonly onError?: (error: unknown) => void } = {},
): Promise<readonly OverlapGroup[] | undefined> {
  try {
    const groups = await rpc.call(peerId, OVERLAP, roots, { signal })
    return groups.every((group) => group.roots.every((at) => at < roots.length)) ? groups : undefined
  } catch (error) {
    signal?.throwIfAborted()
    onError?.(error)
    return undefined
  }
}

/** Whether a member has said that it stores all blocks of a pin with this mode. */
export function hasContent(stat: DagStat | undefined, mode: PinMode): boolean {
  return stat?.has === 'all' || (stat?.has === 'root' && mode === 'direct')
}

/** A member that fails is not asked about its further pages. */
async function askPages<Item, Result>(
  peerId: PeerId,
  pages: readonly (readonly Item[])[],
  ask: (page: readonly Item[]) => Promise<readonly Result[]>,
  signal: AbortSignal | undefined,
): Promise<MemberResults<Result>> {
  const results: Result[] = []
  try {
    for (const page of pages) {
      const found = await ask(page)
      // Otherwise, the results of the next page would count for the wrong CIDs.
      if (found.length !== page.length) throw new Error('the peer did not answer for this CID')
      results.push(...found)
    }
  } catch (error) {
    signal?.throwIfAborted()
    return { peerId, results, error: error as Error }
  }
  return { peerId, results }
}
