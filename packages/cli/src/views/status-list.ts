/** Prints the status of pins: a table of many pins, or all peers of one. */
import { PIN_STATUS } from '@pinset/endpoints'
import { type GlobalPinInfo, NO_ERROR, type PinInfo, UNNAMED, type Visibility } from '@pinset/interface'
import {
  bytesText,
  countCopies,
  countText,
  FAILED_STATUSES,
  shardHolderText,
  isAllocatedTo,
  nameOf,
  type PinCopies,
  shardsText,
  sharedNodeText,
  sizeText,
  sumBy,
  visibilityOf,
  withOwnShards,
} from '@pinset/model'

import type { Context } from '../context.ts'
import { arrivedText, byName, byPeerName, dateText, statusText, visible } from '../output/format.ts'
import type { Column } from '../output/table.ts'

const COLUMNS: readonly Column<Row>[] = [
  { title: 'NAME', least: 12, cell: ({ name }) => name },
  { title: 'CID', least: 16, cell: ({ cid }) => cid },
  { title: 'PINNED ON', least: 9, cell: ({ pinnedOn }) => pinnedOn },
  { title: 'SIZE', least: 7, cell: ({ size }) => size },
  { title: 'PUBLIC', least: 9, cell: publicText, usual: 'no' },
  { title: '', least: 36, cell: ({ detail }) => detail },
]
/** Scripts rely on the columns, and find the size and the visibility in --json. */
const SCRIPT_COLUMNS = COLUMNS.filter(({ title }) => title !== 'SIZE' && title !== 'PUBLIC')
const PEER_COLUMNS: readonly Column<PinInfo>[] = [
  { title: 'PEER', least: 12, cell: nameOf },
  { title: 'STATUS', least: 9, cell: stateText },
  { title: 'SINCE', least: 19, cell: (peer) => (peer.status === 'cluster_error' ? '' : dateText(peer.timestampMs)) },
]

const STATES = ['complete', 'incomplete', 'failed', 'being removed'] as const

interface Row {
  readonly name: string
  readonly cid: string
  readonly size: string
  readonly pinnedOn: string
  readonly detail: string
  readonly visibility: Visibility
  /** False if no peer that responds has a complete copy. */
  readonly hasCopy: boolean
  readonly isOnOneDisk: boolean
  readonly state: (typeof STATES)[number]
  /** Names of the peers that do not respond. */
  readonly silent: readonly string[]
}

/** Statuses of pins that were removed from the pinset, but not yet from all peers. */
const REMOVING: ReadonlySet<string> = new Set(['unpinned', 'unpin_queued', 'unpinning', 'cluster_error'])

/**
 * Sorted by name, with a summary at the end. Pins without a name come last.
 *
 * @param options.nothing - the message if there is no pin.
 * @param options.removing - also show pins that were removed from the pinset, but not yet from all peers. There may be
 *   thousands.
 */
export async function printStatusList(
  context: Context,
  infos: AsyncIterable<GlobalPinInfo>,
  { nothing, removing, isLocal }: { readonly nothing: string; readonly removing: boolean; readonly isLocal: boolean },
): Promise<void> {
  const rows = await Array.fromAsync(infos, statusToRow)
  if (rows.length === 0) return context.note(nothing)

  await printStatusRows(context, rows, removing)
  context.note(summary(rows, isLocal))
}

/** Prints the same table, without a summary. */
export async function printStatusRows(context: Context, rows: readonly Row[], removing = true): Promise<void> {
  const shown = rows.filter(({ state }) => removing || state !== 'being removed').sort(byName)
  if (shown.length > 0) await context.printTable(context.isTerminal ? COLUMNS : SCRIPT_COLUMNS, shown)
}

/** Prints a table of the peers on a terminal. Otherwise the output is that of `ipfs-cluster-ctl`. */
export async function printStatus(context: Context, info: GlobalPinInfo): Promise<void> {
  if (context.isTerminal) await printPeerTable(context, info)
  else await context.print(PIN_STATUS.write(info), statusText(info))

  const { shards } = info
  if (shards === undefined || context.json) return

  context.note(`sharded, so each peer keeps only parts: ${shardsText(shards)}`)
  if (!context.isTerminal) context.note('the peers above show the shard with the fewest copies')
  for (const path of shards.missingPaths ?? []) context.note(visible(`missing, wholly or in part: ${path}`))
  if (shards.missingPaths === undefined) return
  context.note(
    'more files may be missing; start the peers that are off, or add the files again. `pinset get` saves the rest',
  )
}

async function printPeerTable(context: Context, info: GlobalPinInfo): Promise<void> {
  const all = info.peers.map((peer) => withOwnShards(peer, info))
  const holders = info.shards?.holders
  const concerned = concernedPeers({
    peers: all,
    allocations: holders?.map(({ peerId }) => peerId) ?? info.allocations,
  })

  const holderText = ({ peerId, status }: PinInfo): string => {
    const shardHolder = holders?.find((holder) => holder.peerId === peerId)
    return shardHolder === undefined || status === 'cluster_error' ? '' : shardHolderText(shardHolder)
  }
  const columns = [...PEER_COLUMNS, { title: '', least: 20, cell: holders ? holderText : copyText }]

  const copies = countCopies(info)
  const cid = info.cid.toString()
  const title = info.name === UNNAMED ? cid : `${visible(info.name)} (${cid})`
  const visibility = shownVisibility(info)
  await context.write(visibility === 'private' ? `${title}\n` : `${title}, ${visibility}\n`)

  const rows = concerned.toSorted(byPeerName)
  if (rows.length > 0) await context.printTable(columns, rows)
  const others = all.filter((peer) => !concerned.includes(peer)).map(nameOf)
  if (others.length > 0) context.note(`not needed on ${others.sort().join(', ')}`)

  // Usually all peers have the same problem.
  for (const [error, peers] of Map.groupBy(rows, (peer) => (isSilent(peer) ? NO_ERROR : peer.error))) {
    if (error !== NO_ERROR) context.note(`${peers.map(nameOf).join(', ')}: ${error}`)
  }
  if (disksText(copies) !== '') context.note(disksText(copies))
  if (!copies.isReachable && info.peers.some(({ copy }) => copy?.state === 'damaged')) {
    context.note(
      'no peer that answers has a complete copy; if this does not change, add the same files again with `pinset add`',
    )
  }
}

/** For example `12.3 MB, checked 2026-05-01 12:00:00`. */
function copyText(peer: PinInfo): string {
  const { state, bytes, checkedMs } = peer.copy ?? {}
  // The progress of a repair does not say how much of the copy is left.
  if (state === 'damaged') return ''
  return bytes === undefined || checkedMs === undefined
    ? fetchedText([peer])
    : `${bytesText(bytes)}, checked ${dateText(checkedMs)}`
}

function isSilent({ status, errorCode }: PinInfo): boolean {
  return status === 'cluster_error' && errorCode !== 'ERR_PEER_REMOVED'
}

function stateText({ status, copy, errorCode }: PinInfo): string {
  if (copy?.state === 'damaged') return 'needs repair'
  if (copy?.state === 'missing' || errorCode === 'ERR_PEER_REMOVED') return 'missing'
  if (status === 'cluster_error') return 'does not answer'
  return FAILED_STATUSES.includes(status) ? 'failed' : status.replaceAll('_', ' ')
}

/** Without the peers that do not have to keep the pin, unless they still have a copy. */
function concernedPeers(info: Pick<GlobalPinInfo, 'allocations' | 'peers'>): readonly PinInfo[] {
  return info.peers.filter(
    ({ peerId, status }) => status !== 'remote' && (status !== 'cluster_error' || isAllocatedTo(info, peerId)),
  )
}

/** One sentence for each peer on which the pin has a problem. */
export function problemsOf(info: Pick<GlobalPinInfo, 'allocations' | 'peers'>): string[] {
  return concernedPeers(info).flatMap((peer) => {
    if (isSilent(peer)) return `${nameOf(peer)} does not answer`
    return peer.error === NO_ERROR ? [] : `${nameOf(peer)}: ${peer.error}`
  })
}

/** Where the copies are, if their number does not say it. For example `reachable only on nas`. */
function disksText({ sharing, onlyOn }: PinCopies): string {
  return sharing.map(sharedNodeText).join(', ') || onlyOn.map((peer) => `reachable only on ${nameOf(peer)}`).join()
}

/** A CID without a pin has no visibility either. */
function shownVisibility(info: GlobalPinInfo): Visibility {
  return info.peers.every(({ status }) => REMOVING.has(status)) ? 'private' : visibilityOf(info)
}

/** A cell of the column `PUBLIC`. */
export function publicText(pin: Pick<GlobalPinInfo, 'isForeign' | 'visibility'>): string {
  return visibilityOf(pin) === 'public' ? 'yes' : 'no'
}

/** Condenses the statuses of all peers into one row for `printStatusRows`. */
export function statusToRow(info: GlobalPinInfo): Row {
  const { name, cid, peers } = info
  const copies = countCopies(info)
  const { complete, wanted } = copies

  const problems = problemsOf(info)
  const silent = concernedPeers(info).filter(({ status }) => status === 'cluster_error')
  const isRemoving = peers.every(({ status }) => REMOVING.has(status)) && silent.length < peers.length

  return {
    name,
    cid: cid.toString(),
    size: isRemoving ? '' : sizeText(info.bytes),
    pinnedOn: isRemoving ? 'removed' : `${complete} of ${wanted}`,
    detail: [
      info.shards && shardsText(info.shards),
      problems.join('; ') || underWayText(concernedPeers(info)),
      disksText(copies),
    ]
      .filter(Boolean)
      .join('; '),
    visibility: shownVisibility(info),
    state: stateOf(peers, copies, isRemoving),
    hasCopy: isRemoving || copies.isReachable,
    isOnOneDisk: copies.onlyOn.length > 0,
    silent: silent.map(nameOf),
  }
}

function stateOf(peers: readonly PinInfo[], { complete, wanted }: PinCopies, isRemoving: boolean): Row['state'] {
  if (peers.some(({ status }) => FAILED_STATUSES.includes(status))) return 'failed'
  if (isRemoving) return 'being removed'
  return complete >= wanted ? 'complete' : 'incomplete'
}

/** The part of a pin that peers have fetched so far. */
export interface Arrived {
  readonly blocks: number
  readonly bytes: number
  /** Undefined if a peer does not know it. */
  readonly totalBytes: number | undefined
}

/**
 * Sums over all peers that still fetch the pin, which shows whether anything arrives. For a sharded pin, this includes
 * the complete shards. So it grows until the last shard has arrived.
 */
export function countArrived({ peers, shards }: Pick<GlobalPinInfo, 'peers' | 'shards'>): Arrived {
  if (shards === undefined) return fetchedOn(peers)
  return {
    blocks: 0,
    bytes: sumBy(shards.holders, ({ arrivedBytes }) => arrivedBytes),
    totalBytes: sumBy(shards.holders, ({ bytes }) => bytes),
  }
}

function fetchedOn(peers: readonly PinInfo[]): Arrived {
  const arriving = peers.flatMap(({ progress }) => progress ?? [])
  return {
    blocks: sumBy(arriving, ({ blocks }) => blocks),
    bytes: sumBy(arriving, ({ bytes }) => bytes),
    totalBytes: arriving.every(({ totalBytes }) => totalBytes !== undefined)
      ? sumBy(arriving, ({ totalBytes = 0 }) => totalBytes)
      : undefined,
  }
}

/** The progress of the peer that has fetched most. People expect the size of their content, not a sum of its copies. */
export function findFurthest(peers: readonly PinInfo[]): Arrived {
  const arriving = peers.flatMap(({ progress }) => progress ?? [])
  const { blocks = 0, bytes = 0, totalBytes } = arriving.sort((a, b) => b.bytes - a.bytes)[0] ?? {}
  return { blocks, bytes, totalBytes }
}

/** For example `2 pinning, 12.3 MB of 40.0 MB fetched`. */
export function underWayText(peers: readonly PinInfo[]): string {
  const busy = peers.map(({ status }) => status).filter((status) => status !== 'pinned' && status !== 'unpinned')
  const texts = [...Map.groupBy(busy, String)].map(([status, { length }]) => `${length} ${status.replaceAll('_', ' ')}`)
  return [...texts, fetchedText(peers)].filter(Boolean).join(', ')
}

function fetchedText(peers: readonly PinInfo[]): string {
  const arrived = findFurthest(peers)
  return arrived.bytes === 0 ? '' : `${arrivedText(arrived)} fetched`
}

/** For example `204 pins: 203 complete, 1 incomplete; 1 pin has no reachable copy; bob does not respond`. */
function summary(rows: readonly Row[], isLocal: boolean): string {
  const byState = Object.groupBy(rows, ({ state }) => state)
  const counts = STATES.flatMap((state) => (byState[state] ? `${byState[state].length} ${state}` : []))
  const silent = [...new Set(rows.flatMap((row) => row.silent))]
  const lacking = rows.filter(({ hasCopy }) => !hasCopy).length

  return [
    `${rows.length === 1 ? '1 pin' : `${rows.length} pins`}: ${counts.join(', ')}`,
    // With --local, the other peers were not asked.
    ...(lacking > 0 && !isLocal ? [`${lacking === 1 ? '1 pin has' : `${lacking} pins have`} no reachable copy`] : []),
    ...oneDiskText(rows.filter(({ isOnOneDisk }) => isOnOneDisk).length),
    ...silent.map((name) => `${name} does not answer`),
    ...(rows.some(({ state }) => state === 'failed') ? ['see `pinset status NAME`'] : []),
  ].join('; ')
}

/** Returns a warning for a summary, or an empty list for 0 pins. */
export function oneDiskText(pins: number): readonly string[] {
  return pins === 0 ? [] : [`${countText(pins, 'pin has', 'pins have')} only one reachable copy`]
}
