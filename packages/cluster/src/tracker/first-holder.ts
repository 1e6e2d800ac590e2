/**
 * Spares the gateway that a new pin names. One holder fetches the pin. The other holders wait, and then find the
 * content at this member.
 *
 * They wait only while the first holder confirms that it advances. All peers rank the holders alike, so no two peers
 * wait for each other.
 */
import type { PeerId, Pin } from '@pinset/interface'
import { isAllocatedTo, visibilityOf } from '@pinset/model'
import { declareCall, field } from '@pinset/protocol'
import { parseGateway } from '@pinset/sources'
import * as z from 'zod'

import type { Attempts } from './attempts.ts'
import type { Row } from './copy-row.ts'
import type { RowContext } from './cursor.ts'
import { BATCH_ROWS, type Job, type JobContext, type Step } from './jobs.ts'

/** For each CID, the result of `Attempts.isAdvancing`. Null: the member has not begun its work for this pin. */
const IS_ADVANCING = declareCall(
  'tracker.is-advancing',
  field.list(field.jsonCid, BATCH_ROWS),
  field.list(z.boolean().nullable(), BATCH_ROWS),
)

/** The pause between two questions about a pin. It grows with the wait, so a long list causes few questions. */
const PAUSE = { shareOfWait: 1 / 4, minMs: 250, maxMs: 120_000 }

/** Whether a gateway may be asked for this pin, of which no peer has had a complete copy. */
export function needsGateway(pin: Pin): boolean {
  if (pin.bytes !== undefined || visibilityOf(pin) === 'private') return false
  return pin.origins.some((origin) => parseGateway(origin) !== undefined)
}

/**
 * Responds to the holders that wait for this peer.
 *
 * @returns a function that ends this.
 */
export function handleWaitingHolders(context: RowContext & { readonly attempts: Attempts }): () => void {
  const { attempts, consensus, cursor, rpc } = context
  return rpc.handle(IS_ADVANCING, async (cids, { signal }) => {
    const { records } = await consensus.find(cids, { signal })
    const rows = await cursor.findRows(cids, records)
    return rows.map((row) => (row === undefined ? null : attempts.isAdvancing(row)))
  })
}

/** Returns a step that postpones the pins that another holder fetches, and passes the other pins to `step`. */
export function afterFirstHolder(context: JobContext, step: Step): Step {
  return async (batch, signal) => {
    const waiting = await findWaiting(context, batch, signal)
    if (waiting.size === 0) return await step(batch, signal)

    const ready = batch.filter((job) => !waiting.has(job))
    const results = ready.length === 0 ? [] : await step(ready, signal)
    const changes = new Map(ready.map((job, at) => [job, results[at]]))

    return batch.map((job) => {
      const change = changes.get(job)
      return change === undefined ? { dueMs: context.table.nowMs + choosePauseMs(job.row) } : change
    })
  }
}

async function findWaiting(context: JobContext, batch: readonly Job[], signal: AbortSignal): Promise<ReadonlySet<Job>> {
  const { consensus, jobs, rpc, settings } = context
  const candidates = batch.filter(({ pin }) => needsGateway(pin))
  if (candidates.length === 0) return new Set()

  const { members } = consensus.status()
  const peerIds = members.map(({ peerId }) => peerId).sort()
  const reachable = new Set(members.flatMap((member) => (member.reachable ? member.peerId : []))).add(jobs.peerId)
  const groups = Map.groupBy(candidates, ({ pin }) => rankHolders(pin, peerIds).find((each) => reachable.has(each)))

  const questions = Array.from(groups, async ([holder, group]) => {
    if (holder === undefined || holder === jobs.peerId) return []

    const cids = group.map(({ pin }) => pin.cid)
    const states = await rpc.call(holder, IS_ADVANCING, cids, { signal }).catch(() => [])
    return group.filter(({ row }, at) => (states[at] === null ? waitedMs(row) < settings.silentMs : states[at]))
  })
  return new Set((await Promise.all(questions)).flat())
}

/** The hash chooses the first holder, so the holders share the work of a list. */
function rankHolders(pin: Pin, members: readonly PeerId[]): readonly PeerId[] {
  const holders = members.filter((peerId) => isAllocatedTo(pin, peerId))
  const first = (pin.cid.bytes.at(-1) ?? 0) % holders.length
  return [...holders.slice(first), ...holders.slice(0, first)]
}

function choosePauseMs(row: Row): number {
  return Math.ceil(Math.min(Math.max(waitedMs(row) * PAUSE.shareOfWait, PAUSE.minMs), PAUSE.maxMs))
}

function waitedMs({ changedMs }: Row): number {
  return Math.abs(Date.now() - changedMs)
}
