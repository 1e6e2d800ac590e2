/**
 * Waits until a pin has reached the peers.
 *
 * It polls one peer: often at first, and less often in a long wait or for many shards. If an attempt on a peer fails,
 * it shows the error and waits on, because that peer tries again.
 */
import { type AddedRoot, ApiUnreachableError } from '@pinset/client'
import { type GlobalPinInfo, NO_ERROR, NotFoundError, type PeerInfo, type Pin, UNNAMED } from '@pinset/interface'
import {
  backoffMs,
  countCopies,
  countNodes,
  countProgress,
  isAllocatedTo,
  isSpare,
  nameOf,
  SAFE_COPIES,
  sharedNodeText,
  sumBy,
} from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { setTimeout as sleep } from 'node:timers/promises'

import type { CopyCheck } from './add/copy-check.ts'
import { CommandError, EXIT } from './command-error.ts'
import type { Context } from './context.ts'
import { arrivedText, byName, commandText, pinCountsText } from './output/format.ts'
import { cut } from './output/table.ts'
import { noteRoutingOff } from './views/pin-notes.ts'
import { lineReporter } from './views/progress.ts'
import { type Arrived, countArrived, findFurthest, problemsOf } from './views/status-list.ts'
import { findProblemPins, REMOVED_HOLDER } from './views/status-summary.ts'

export interface WaitOptions {
  readonly target: 'pinned' | 'unpinned'
  /** The number of peers that must reach the status. 0 or less: all peers that should have the pin. */
  readonly limit: number
  readonly timeoutMs: number | undefined
  readonly minRevision?: number
  /**
   * Let peers whose attempt has failed try again at once. An older pin may have failed because nobody had its content.
   */
  readonly retries?: boolean
  /**
   * For a wait that is usually short: in its first seconds, show progress only on a terminal, and do not wait for slow
   * peers.
   */
  readonly isQuiet?: boolean
  /** For an upload: it confirms the copies before they count, and repairs them. */
  readonly copyCheck?: CopyCheck
  /** Called again after each step of `copyCheck`, so that the peers get their full time for a repair. */
  readonly createCheck?: () => PollCheck
}

/** Called after each poll that has not reached the status. Throws to end the wait. */
type PollCheck = (info: GlobalPinInfo, progress: WaitProgress) => void

/** The progress of one pin on all peers. */
interface WaitProgress extends Arrived {
  /** `done`: peers that have reached the status. `wanted`: peers that must reach it. `all`: all peers. */
  readonly done: number
  readonly wanted: number
  readonly all: number
  /** For example `pinned on 1 of 3 peers`. */
  readonly text: string
  /** One sentence for each peer whose last attempt has failed. */
  readonly errors: readonly string[]
}

/** Columns for the name or CID of the pin. */
const MAX_LABEL_COLUMNS = 24
/** Without a terminal, each report is a line. So only the first polls are all reported. */
const REPORTED_POLLS = 3
const QUIET_MS = 5000
const FIRST_PEER_TIMEOUT_MS = 200
/** How long the peers get to reconnect or to try again, before `add` reports their problems. */
const GRACE_MS = 5000
const SLOWEST_POLL_MS = 2000
/** Each poll asks all peers about all shards. */
const PAUSE_PER_SHARD_MS = 10
const POLL_BACKOFF = { firstMs: 250, maxMs: SLOWEST_POLL_MS, factor: 1.5 }
/** Peers try failed pins again. But without any progress for this time, a person has to help. */
export const MOST_IDLE_MS = 5 * 60_000
/** Missing pins that have a name in messages. */
const MOST_MISSING = 5

/**
 * Polls the status of a pin until enough peers have reached the target, and shows the progress.
 *
 * @returns the final status, and a sentence about it.
 * @throws {CommandError} with exit code 62 when `timeoutMs` is over, when the polled peer stops responding, or when only
 *   full peers lack the pin. With exit code 1 when the target is `pinned`, but the pin was removed.
 */
export async function waitForStatus(
  context: Context,
  { cid, name, placement }: Pick<Pin, 'cid' | 'name'> & Partial<Pick<Pin, 'placement'>>,
  options: WaitOptions,
): Promise<{ readonly info: GlobalPinInfo; readonly summary: string }> {
  const { client } = context
  const timeout = options.timeoutMs === undefined ? undefined : AbortSignal.timeout(options.timeoutMs)
  const signal = timeout === undefined ? context.signal : AbortSignal.any([context.signal, timeout])
  const label = name === UNNAMED ? cid.toString() : name
  const report = lineReporter(context)
  const createCheck =
    options.createCheck ?? (options.target === 'pinned' ? () => fullPeerCheck(context, label) : undefined)
  let check = createCheck?.()

  let progress: WaitProgress | undefined
  const startMs = performance.now()
  let nextLineMs = options.isQuiet === true ? QUIET_MS : 0
  let { retries = false } = options
  const leaving = options.target === 'unpinned' && placement?.kind === 'shards' ? [...placement.shards] : []

  try {
    for (let polls = 1; ; polls += 1) {
      // A peer that is switched off must not delay a wait that needs only some peers. The limit grows, for slow
      // networks.
      const isHurried = options.isQuiet === true && performance.now() - startMs < QUIET_MS
      const peerTimeoutMs = isHurried ? Math.round(FIRST_PEER_TIMEOUT_MS + performance.now() - startMs) : undefined
      const read = (asked: CID): Promise<GlobalPinInfo> =>
        client.status(asked, { minRevision: options.minRevision, peerTimeoutMs, signal })
      const info = (await findLeavingShard(leaving, read, options)) ?? (await read(cid))
      if (polls === 1 && options.target === 'pinned') noteRoutingOff(context, info)

      const waitedMs = performance.now() - startMs
      progress = progressOf(info, options)
      if (progress.done >= progress.wanted) {
        const isConfirmed = (await options.copyCheck?.confirm(info, signal)) ?? true
        if (isConfirmed) return { info, summary: `${label}: ${progress.text}` }

        // A peer repairs new damage by itself, and `recover` would read all copies.
        retries = false
        check = createCheck?.()
        continue
      }
      if ((await options.copyCheck?.repair(info, signal)) === true) {
        check = createCheck?.()
        continue
      }

      if (options.target === 'pinned' && (await wasRemoved(context, info, signal))) {
        throw new CommandError(
          `${label} was removed from the pinset during the wait; keep your own files, and add or pin it again if you need it`,
        )
      }

      if (retries && info.peers.some(({ status, error }) => status !== 'cluster_error' && error !== NO_ERROR)) {
        retries = false
        await retryFailed(context, info, signal)
      }
      check?.(info, progress)

      // A healthy peer may miss the short time limit, and must not be shown as silent.
      const isUncertain = isHurried && info.peers.some(({ status }) => status === 'cluster_error')
      if (!isUncertain && (context.progress.isShown || waitedMs >= nextLineMs)) {
        report(progressLine(context.progress.isShown ? cut(label, MAX_LABEL_COLUMNS) : label, info, progress))
        if (polls >= REPORTED_POLLS) nextLineMs = waitedMs + SLOWEST_POLL_MS
      }
      await sleep(pauseAfter(waitedMs, info), undefined, { signal })
    }
  } catch (error) {
    const rest = whatStays(context, label, options)
    if (timeout?.aborted === true && !context.signal.aborted) {
      const reached = progress === undefined ? `the status of ${label} is not known` : `${label} is ${progress.text}`
      const message = `waited ${(options.timeoutMs ?? 0) / 1000} s: ${reached}`
      throw new CommandError(`${message}; ${rest}`, { cause: error, exitCode: EXIT.timedOut })
    }
    if (error instanceof ApiUnreachableError && !context.signal.aborted) {
      const copies = `the copies of ${label} are not confirmed, so keep your own files`
      const message = options.target === 'pinned' ? copies : `the status of ${label} is not known`
      throw new CommandError(`${message}; ${rest}`, { cause: error, details: [error.message], exitCode: EXIT.timedOut })
    }
    if (!context.signal.aborted) throw error

    context.progress.remove()
    context.note(`no longer waiting for ${label}: ${rest}`)
    throw context.signal.reason as Error
  } finally {
    context.progress.remove()
  }
}

/** Peers that are behind also report `unpinned`, so the leader must confirm the removal. */
async function wasRemoved({ client }: Context, { cid, peers }: GlobalPinInfo, signal: AbortSignal): Promise<boolean> {
  const responding = peers.filter(({ status }) => status !== 'cluster_error')
  if (responding.length === 0 || responding.some(({ status }) => status !== 'unpinned')) return false

  try {
    await client.get(cid, { consistency: 'linearizable', signal })
    return false
  } catch (error) {
    return error instanceof NotFoundError
  }
}

/** The status of a shard that some peers still have to remove. Takes the finished shards out of the list. */
async function findLeavingShard(
  shards: CID[],
  read: (cid: CID) => Promise<GlobalPinInfo>,
  options: WaitOptions,
): Promise<GlobalPinInfo | undefined> {
  for (; shards[0] !== undefined; shards.shift()) {
    const info = await read(shards[0])
    const { done, wanted } = progressOf(info, options)
    // A shard with a name still belongs to another pin.
    if (info.name === UNNAMED && done < wanted) return info
  }
  return undefined
}

/**
 * A terminal cuts the progress line. A full peer may need help from the person who waits, so its message gets lines of
 * its own. The wait ends if only full peers lack the pin. A pin with allocations first gets time to move to another
 * peer, or to be sharded.
 */
function fullPeerCheck(context: Context, label: string): PollCheck {
  const noted = new Set<string>()
  let hopefulMs = performance.now()
  let mostBytes = 0

  return (info, { done, all, bytes }) => {
    if (info.shards !== undefined && bytes > mostBytes) {
      mostBytes = bytes
      hopefulMs = performance.now()
    }

    const peers = info.peers.filter(({ errorCode }) => errorCode === 'ERR_NO_SPACE')
    const full = problemsOf({ ...info, peers })
    for (const error of full) {
      if (!context.progress.isShown || noted.has(error)) continue
      noted.add(error)
      context.note(error)
    }

    if (full.length === 0 || done + countNodes(peers) < all) hopefulMs = performance.now()
    if (performance.now() - hopefulMs < (info.allocations.length === 0 ? GRACE_MS : MOST_IDLE_MS)) return

    throw new CommandError(
      `${label} is pinned on ${done} of ${all} peers, and does not fit on the others; ${whatStays(context, label, { target: 'pinned' })}`,
      { details: full, exitCode: EXIT.timedOut },
    )
  }
}

/** From 10 to 100 ms in the first 5 seconds. Then the pause is a fiftieth of the wait. Shards make it longer. */
function pauseAfter(waitedMs: number, { shards }: GlobalPinInfo): number {
  const usualMs = Math.max(Math.min(100, 10 + waitedMs / 2), waitedMs / 50)
  return Math.min(SLOWEST_POLL_MS, Math.max(usualMs, PAUSE_PER_SHARD_MS * (shards?.total ?? 0)))
}

/**
 * Waits until two peers have the content that was just added, or one if the pin has only one peer.
 *
 * @throws {CommandError} a few seconds after too many peers have reported a problem, unless blocks still arrive.
 */
export async function waitForSecondCopy(
  context: Context,
  root: AddedRoot & { readonly name: string },
  { timeoutMs, copyCheck }: Required<Pick<WaitOptions, 'copyCheck' | 'timeoutMs'>>,
): Promise<void> {
  const pin = { cid: root.cid, name: root.name }
  const { info } = await waitForStatus(context, pin, {
    target: 'pinned',
    limit: SAFE_COPIES,
    timeoutMs,
    retries: root.wasPinned === true,
    isQuiet: true,
    copyCheck,
    createCheck: () => secondCopyCheck(context, root.name || root.cid.toString()),
  })
  warnOfOneDisk(context, info, root.name)
}

function secondCopyCheck(context: Context, label: string): PollCheck {
  let arrived = { done: -1, blocks: 0, bytes: 0 }
  let arrivedMs = 0
  let healthyMs = 0

  return (info, { done, wanted, blocks, bytes, errors }) => {
    const nowMs = performance.now()
    const healthy = info.peers.filter(
      ({ peerId, status, error }) => isAllocatedTo(info, peerId) && status !== 'cluster_error' && error === NO_ERROR,
    )

    if (done > arrived.done || blocks > arrived.blocks || bytes > arrived.bytes) arrivedMs = nowMs
    arrived = { done, blocks, bytes }
    if (countNodes(healthy) >= wanted || arrivedMs === nowMs) healthyMs = nowMs
    if (nowMs - healthyMs < GRACE_MS && nowMs - arrivedMs < MOST_IDLE_MS) return

    const copies =
      done === 0 ? 'no peer has confirmed a copy yet' : `only 1 peer has ${info.shards ? 'some parts of it' : 'it'}`
    throw new CommandError(
      `${label} was added, but ${copies}; keep your own files. ` +
        `It stays in the pinset, and the peers go on; see ${commandText('status', context.options.owner, label)}`,
      {
        details: errors.length > 0 ? errors : [`nothing has arrived for ${MOST_IDLE_MS / 1000} s`],
        exitCode: EXIT.timedOut,
      },
    )
  }
}

/** A pin can be complete on one disk, if its other peers are away or use the same IPFS node. */
export function warnOfOneDisk(context: Context, info: GlobalPinInfo, name: string): void {
  const { onlyOn, sharing } = countCopies(info)
  if (onlyOn.length === 0) return

  const reasons = [...sharing.map(sharedNodeText), ...(info.away ?? []).map((peer) => `${nameOf(peer)} is away`)]
  context.note(
    `${name || info.cid.toString()} has only one reachable copy, because ${reasons.join(', and ')}; keep your own files until a second disk has it`,
  )
}

/**
 * Waits until every peer has every pin, including peers that do not respond. Peers without a vote and without allocated
 * pins may be away.
 *
 * @param idleMs - ends the wait with an error when nothing has arrived for this time.
 * @throws {CommandError} with exit code 62 after `idleMs` without progress, or when `--timeout` is over.
 */
export async function waitForAll(context: Context, idleMs = MOST_IDLE_MS): Promise<void> {
  const { client, signal } = context
  const report = lineReporter(context)
  const { members } = await client.cluster()
  const mayMiss = new Set(members.filter(isSpare).map(({ peerId }) => peerId))

  let progress: string | undefined
  let arrived = { pins: -1, bytes: 0 }
  let arrivedAtMs = 0

  try {
    for (let polls = 0; ; polls += 1) {
      const first = await readProgress(context, mayMiss)
      const hasRemovedHolder = first.isDone && (await client.copies()).hasRemovedHolder === true
      // The peers may just have taken over the copies of a removed peer.
      const { peers, isDone } = first.isDone ? await readProgress(context, mayMiss) : first

      const isFirst = progress === undefined
      progress = peers
        .toSorted(byName)
        .map(({ name, id, pins }) => `${name || id}: ${pins === null ? 'does not answer' : pinCountsText(pins)}`)
        .join('; ')
      if (hasRemovedHolder) progress += `; ${REMOVED_HOLDER}`
      report(progress)
      if (isDone && !hasRemovedHolder) return

      if (isFirst) {
        for (const pin of await missingPins(context)) context.note(`missing: ${pin}`)
      }

      const now = arrivedOn(peers)
      if (now.pins !== arrived.pins || now.bytes > arrived.bytes) {
        arrived = now
        arrivedAtMs = performance.now()
      } else if (performance.now() - arrivedAtMs >= idleMs) {
        const message = `nothing has arrived for ${idleMs / 1000} s; the peers go on: ${progress}`
        throw new CommandError(message, { details: await missingPins(context), exitCode: EXIT.timedOut })
      }
      await sleep(backoffMs(polls, POLL_BACKOFF), undefined, { signal })
    }
  } catch (error) {
    if (!signal.aborted || context.io.interrupt.aborted) throw error
    const message = `waited ${context.timeoutText}; the peers go on: ${progress ?? 'no peer has answered'}`
    throw new CommandError(message, { cause: error, exitCode: EXIT.timedOut })
  } finally {
    context.progress.remove()
  }
}

/** @param mayMiss - these peers count only if they respond. */
async function readProgress(
  { client }: Context,
  mayMiss: ReadonlySet<string>,
): Promise<{ readonly peers: readonly PeerInfo[]; readonly isDone: boolean }> {
  const peers = (await Array.fromAsync(client.peers())).filter(({ id, pins }) => pins !== null || !mayMiss.has(id))
  const wanted = Math.max(...peers.map(({ pins }) => (pins === null ? 0 : countProgress(pins).all)))
  return { peers, isDone: peers.every(({ pins }) => pins !== null && countProgress(pins).done === wanted) }
}

/** Finished pins, and bytes of the others. A failed pin that is tried again changes neither. */
function arrivedOn(peers: readonly PeerInfo[]): { readonly pins: number; readonly bytes: number } {
  const counts = peers.flatMap(({ pins }) => pins ?? [])
  return {
    pins: sumBy(counts, (each) => countProgress(each).done),
    bytes: sumBy(counts, ({ arrivingBytes }) => arrivingBytes),
  }
}

async function missingPins(context: Context): Promise<readonly string[]> {
  const texts = (await findProblemPins(context.client, ['pin_error'], MOST_MISSING + 1)).map((info) => {
    const { text, errors } = progressOf(info, { target: 'pinned', limit: 0 })
    return [`${info.name || info.cid.toString()}: ${text}`, ...errors].join('; ')
  })
  return texts.length > MOST_MISSING
    ? [...texts.slice(0, MOST_MISSING), 'more pins; see `pinset status --filter error,pinning,queued`']
    : texts
}

function progressOf(info: GlobalPinInfo, options: Pick<WaitOptions, 'target' | 'limit'>): WaitProgress {
  const gone = info.peers.filter(({ status }) => status === 'unpinned' || status === 'remote').length
  const { complete, wanted } = countCopies(info)
  const [done, all] = options.target === 'pinned' ? [complete, wanted] : [gone, info.peers.length]
  return {
    done,
    all,
    wanted: options.limit <= 0 ? all : Math.min(options.limit, all),
    text: `${info.shards ? 'sharded, and each shard is ' : ''}${options.target} on ${done} of ${all} peers`,
    ...countArrived(info),
    errors: problemsOf(info),
  }
}

function progressLine(label: string, info: GlobalPinInfo, { text, errors }: WaitProgress): string {
  const isSharded = info.shards !== undefined
  const arrived = isSharded ? countArrived(info) : findFurthest(info.peers)

  const parts = [text]
  if (arrived.blocks > 0) parts.push(`${arrived.blocks} blocks`)
  if (arrived.bytes > 0) parts.push(`${arrivedText(arrived)}${isSharded ? ' for all copies' : ''}`)

  return `${label}: ${parts.join(', ')}${errors.length === 0 ? '' : ` (${errors.join('; ')})`}`
}

function whatStays(context: Context, label: string, { target }: Pick<WaitOptions, 'target'>): string {
  return target === 'pinned'
    ? `it stays in the pinset, and the peers go on; see ${commandText('status', context.options.owner, label)}`
    : 'it is out of the pinset, and the peers go on'
}

/**
 * Lets the peers try a failed pin again. With a full peer it avoids `recover`, which also fetches a pin that looks too
 * large. That may cost removed content, so only a person decides it.
 */
export async function retryFailed(
  { client }: Context,
  { cid, peers }: GlobalPinInfo,
  signal: AbortSignal,
): Promise<void> {
  if (peers.some(({ errorCode }) => errorCode === 'ERR_NO_SPACE')) await client.retry([cid], { signal })
  else await client.recover(cid, { signal })
}
