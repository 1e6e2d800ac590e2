/**
 * Waits until a pin has reached the peers.
 *
 * It asks one peer, first after 250 ms, then less and less often, at least every 2 s. If an attempt on a peer fails, it shows the error and waits on,
 * because that peer tries again.
 */
import type { PinsetClient } from '@pinset/client'
import { type GlobalPinInfo, type PeerInfo, type Pin, type PinCounts } from '@pinset/interface'
import { isSpare } from '@pinset/model'
import { setTimeout as sleep } from 'node:timers/promises'

import { CommandError, EXIT } from './command-error.ts'
import type { Context } from './context.ts'
import { byName, pinCountsText, argumentsText } from './output/format.ts'
import { lineReporter, type WaitProgress, waitReporter } from './output/progress.ts'
import { fetchedOn, pinnedOn, problemsOf } from './output/status-list.ts'

export interface WaitOptions {
  readonly target: 'pinned' | 'unpinned'
  /** The number of peers that must reach the status. Null: all peers that should have the pin. */
  readonly limit: number | null
  readonly timeoutMs: number | undefined
  readonly minRevision: number
}

const FIRST_POLL_MS = 250
const SLOWEST_POLL_MS = 2000
/** Peers try failed pins again. But without any progress for this time, a person has to help. */
const MOST_IDLE_MS = 5 * 60_000
/** Missing pins that have a name in messages. */
const MOST_MISSING = 5

/** @returns the final status, and a sentence about it. */
export async function waitForStatus(
  context: Context,
  client: PinsetClient,
  { cid, name }: Pick<Pin, 'cid' | 'name'>,
  options: WaitOptions,
): Promise<{ readonly info: GlobalPinInfo; readonly summary: string }> {
  const timeout = options.timeoutMs === undefined ? null : AbortSignal.timeout(options.timeoutMs)
  const signal = timeout === null ? context.signal : AbortSignal.any([context.signal, timeout])
  const label = name === '' ? cid.toString() : name
  const report = waitReporter(context, label, options.target)
  let progress: WaitProgress | null = null
  try {
    for (let pauseMs = FIRST_POLL_MS; ; pauseMs = Math.min(SLOWEST_POLL_MS, pauseMs * 1.5)) {
      const info = await client.status(cid, { signal, minRevision: options.minRevision })
      progress = progressOf(info, options)
      if (progress.done >= progress.wanted) {
        return { info, summary: `${label}: ${options.target} on ${progress.done} of ${progress.all} peers` }
      }
      report(progress)
      await sleep(pauseMs, undefined, { signal })
    }
  } catch (error) {
    if (timeout?.aborted === true && !context.signal.aborted) throw waitedTooLong(label, options, progress, error)
    if (!context.signal.aborted) throw error
    context.progress.remove()
    context.note(`no longer waiting for ${label}: ${whatStays(label, options)}`)
    throw context.signal.reason as Error
  } finally {
    context.progress.remove()
  }
}

/**
 * Waits until every peer has every pin, including peers that do not respond. Peers without a vote and without allocated pins may be away.
 *
 * @param idleMs - ends the wait with an error when nothing has arrived for this time.
 */
export async function waitForAll(context: Context, client: PinsetClient, idleMs = MOST_IDLE_MS): Promise<void> {
  const { signal } = context
  const report = lineReporter(context)
  const { members } = await client.cluster({ signal })
  const mayMiss = new Set(members.filter(isSpare).map(({ peerId }) => peerId))
  let progress = ''
  let arrived = { pins: -1, bytes: 0 }
  let arrivedAtMs = 0
  try {
    for (let pauseMs = FIRST_POLL_MS; ; pauseMs = Math.min(SLOWEST_POLL_MS, pauseMs * 1.5)) {
      const peers: PeerInfo[] = []
      for await (const peer of client.peers({ signal }))
        if (peer.pins !== null || !mayMiss.has(peer.id)) peers.push(peer)
      const wanted = Math.max(...peers.map(({ pins }) => (pins === null ? 0 : countOf(pins.byStatus))))
      const isDone = peers.every(({ pins }) => pins !== null && finishedOf(pins.byStatus) === wanted)
      const isFirst = progress === ''
      progress = peers
        .toSorted(byName)
        .map(({ name, id, pins }) => `${name || id}: ${pins === null ? 'does not answer' : pinCountsText(pins)}`)
        .join('; ')
      report(progress)
      if (isDone) return
      if (isFirst) for (const pin of await missingPins(context, client)) context.note(`missing: ${pin}`)
      const now = arrivedOn(peers)
      if (now.pins !== arrived.pins || now.bytes > arrived.bytes) {
        arrived = now
        arrivedAtMs = performance.now()
      } else if (performance.now() - arrivedAtMs >= idleMs) {
        const message = `nothing has arrived for ${idleMs / 1000} s; the peers go on: ${progress}`
        throw new CommandError(message, { details: await missingPins(context, client), exitCode: EXIT.timedOut })
      }
      await sleep(pauseMs, undefined, { signal })
    }
  } catch (error) {
    if (!signal.aborted || context.io.interrupt.aborted) throw error
    const message = `waited ${context.timeoutText}; the peers go on: ${progress || 'no peer has answered'}`
    throw new CommandError(message, { cause: error, exitCode: EXIT.timedOut })
  } finally {
    context.progress.remove()
  }
}

/** Finished pins, and bytes of the others. A failed pin that is tried again changes neither. */
function arrivedOn(peers: readonly PeerInfo[]): { readonly pins: number; readonly bytes: number } {
  const counts = peers.flatMap(({ pins }) => pins ?? [])
  return {
    pins: counts.reduce((sum, { byStatus }) => sum + finishedOf(byStatus), 0),
    bytes: counts.reduce((sum, { arrivingBytes }) => sum + arrivingBytes, 0),
  }
}

/** Failed pins come first. */
async function missingPins(context: Context, client: PinsetClient): Promise<readonly string[]> {
  const missing = new Map<string, string>()
  for (const filter of [['pin_error'], ['pin_queued', 'pinning']] as const) {
    for await (const info of client.statusAll({ filter, limit: MOST_MISSING + 1, signal: context.signal })) {
      const { done, all } = pinnedOn(info)
      const texts = [`${info.name || info.cid.toString()}: pinned on ${done} of ${all} peers`, ...problemsOf(info)]
      missing.set(info.cid.toString(), texts.join('; '))
    }
  }
  const texts = [...missing.values()]
  return texts.length > MOST_MISSING
    ? [...texts.slice(0, MOST_MISSING), 'more pins; see `pinset status --filter error,pinning,queued`']
    : texts
}

/** The number of pins that the peer knows. A peer that is behind knows fewer. */
function countOf(counts: PinCounts['byStatus']): number {
  const { pinning = 0, pin_queued: queued = 0, pin_error: failed = 0 } = counts
  return finishedOf(counts) + pinning + queued + failed
}

function finishedOf({ pinned = 0, remote = 0 }: PinCounts['byStatus']): number {
  return pinned + remote
}

function progressOf(info: GlobalPinInfo, options: Pick<WaitOptions, 'target' | 'limit'>): WaitProgress {
  const gone = info.peers.filter(({ status }) => status === 'unpinned' || status === 'remote').length
  const { done, all } = options.target === 'pinned' ? pinnedOn(info) : { done: gone, all: info.peers.length }
  return {
    done,
    all,
    wanted: options.limit === null ? all : Math.min(options.limit, all),
    ...fetchedOn(info.peers),
    errors: problemsOf(info),
  }
}

function waitedTooLong(
  label: string,
  options: WaitOptions,
  progress: WaitProgress | null,
  cause: unknown,
): CommandError {
  const reached =
    progress === null ? 'its status is not known' : `${options.target} on ${progress.done} of ${progress.all} peers`
  return new CommandError(
    `waited ${(options.timeoutMs ?? 0) / 1000} s: ${label} is ${reached}; ${whatStays(label, options)}`,
    { cause, exitCode: EXIT.timedOut },
  )
}

function whatStays(label: string, { target }: Pick<WaitOptions, 'target'>): string {
  return target === 'pinned'
    ? `it stays in the pinset, and the peers go on; see \`pinset status ${argumentsText(label)}\``
    : 'it is out of the pinset, and the peers go on'
}
