/**
 * Lets the IPFS node read and repair copies, and records the results. Hand-overs, `pinset recover`, `pinset verify
 * --content` and the scrub all use it.
 */
import { pinsetPages } from '@pinset/consensus/internal'
import {
  type FoundPins,
  type IpfsConnector,
  type IpfsCopy,
  type IpfsVerification,
  MAX_DAMAGED_LISTED,
  type Pin,
  type VerifyOptions,
} from '@pinset/interface'
import { cidKey } from '@pinset/model'
import { waitBriefly } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import type { Damage, Row } from './copy-row.ts'
import type { RowContext } from './cursor.ts'
import { beganIn } from './jobs.ts'

/** The sum of the checks on one peer. `missing` counts the pins that the node has lost. */
export type PeerContentCheck = IpfsVerification & { readonly missing: number }

interface Loss {
  readonly cid: CID
  readonly state: 'damaged' | 'missing'
}

/** How long a caller waits for checks that continue in the background. */
const WAIT_MS = 2_000
const REPAIR_MS = 10_000
/** After one block was not found, the next thousand pins should not take hours. */
const REPAIR_AFTER_LOSS_MS = 1_000
const PAGE_PINS = 256
const CONCURRENT_CHECKS = 4
/** Limit of waiting checks, and of results in memory. Callers ask again. */
const MAX_CHECKS = 10_000

export class Verifier {
  readonly #context: RowContext
  readonly #limit = pLimit(CONCURRENT_CHECKS)
  readonly #background = new Map<string, Promise<unknown>>()
  /** The last check of a copy, and until when it counts, as in `performance.now()`. */
  readonly #passed = new Map<string, { readonly checkedMs: number; readonly untilMs: number }>()

  constructor(context: RowContext) {
    this.#context = context
  }

  /** Resolves when no check runs in the background. */
  async ended(): Promise<void> {
    await Promise.all(this.#background.values())
  }

  /**
   * Those of the pins whose bytes were read and hashed lately, and after the last change of the pin. So a move never
   * trusts a copy that was there before. Starts checks of the others, and waits briefly for them.
   *
   * @param asked - for each pin, a further time before which a check does not count, in Unix milliseconds.
   */
  async check(asked: ReadonlyMap<Pin, number>, signal: AbortSignal): Promise<ReadonlySet<Pin>> {
    const pins = [...asked.keys()]
    const { ipfs, table } = this.#context
    const { freshMs } = this.#context.settings
    const [copies, rows] = await Promise.all([ipfs.copies(pins, { signal }), table.find(pins.map(({ cid }) => cid))])

    const nowMs = Date.now()
    const fresh: Pin[] = []
    const stale: { readonly pin: Pin; readonly changedMs: number }[] = []
    const losses: Loss[] = []
    for (const [at, pin] of pins.entries()) {
      const copy = copies[at] ?? { state: 'missing' }
      // A time in the future comes from a clock that was wrong.
      const recordedMs = rows[at]?.changedMs ?? 0
      const changedMs = Math.max(recordedMs <= nowMs ? recordedMs : 0, asked.get(pin) ?? 0)
      if (copy.state !== 'complete' || copy.checkedMs === 0) this.#passed.delete(keyOf(pin))
      if (copy.state !== 'complete') losses.push({ cid: pin.cid, state: copy.state })
      else if (copy.checkedMs >= Math.max(changedMs, nowMs - freshMs) && copy.checkedMs <= nowMs) fresh.push(pin)
      else stale.push({ pin, changedMs })
    }
    await this.lost(losses)

    const due = stale.filter((each) => !this.#hasPassed(each))
    const checks = due.map(({ pin, changedMs }) =>
      this.#start(pin, () => Math.max(changedMs, Date.now() - freshMs / 10)),
    )
    await waitBriefly(Promise.all(checks), WAIT_MS)
    return new Set([...fresh, ...stale.filter((each) => this.#hasPassed(each)).map(({ pin }) => pin)])
  }

  /** Starts a check that reads every block, and waits briefly for it. */
  async checkNow(pin: Pin): Promise<void> {
    await waitBriefly(this.#start(pin, Date.now), WAIT_MS)
  }

  /** Checks these pins, or all copies of this peer. Reads shared blocks once. */
  async verifyAll(cids: readonly CID[], signal: AbortSignal): Promise<PeerContentCheck> {
    const sum = { blocks: 0, repaired: 0, missing: 0 }
    const lost = new Map<string, CID>()
    const options = { sinceMs: Date.now(), signal: AbortSignal.any([signal, this.#context.stopping]) }
    for await (const pin of this.#held(cids, options.signal)) {
      const result = await this.verify(pin, {
        ...options,
        repairTimeoutMs: lost.size === 0 ? REPAIR_MS : REPAIR_AFTER_LOSS_MS,
      })
      sum.blocks += result.blocks
      sum.repaired += result.repaired
      if (result.copy.state === 'missing') sum.missing += 1
      for (const block of result.lost) {
        if (lost.size < MAX_DAMAGED_LISTED) lost.set(cidKey(block), block)
      }
    }
    return { ...sum, lost: [...lost.values()] }
  }

  /** Checks one copy, and records the result. */
  async verify(pin: Pin, options: VerifyOptions): ReturnType<IpfsConnector['verify']> {
    const { ipfs, logger, settings } = this.#context
    const startMs = performance.now()
    const result = await ipfs.verify(pin, options)
    const { copy, repaired, lost } = result
    const nowMs = performance.now()

    this.#passed.delete(keyOf(pin))
    if (copy.state === 'complete') {
      // The check of a huge copy takes longer than `freshMs`. It counts for as long as it took, unless it was slow on
      // purpose.
      const isFull = options.maxBytesPerSecond === undefined
      const leftMs = Math.max(copy.checkedMs + settings.freshMs - Date.now(), isFull ? nowMs - startMs : 0)
      const untilMs = nowMs + Math.min(leftMs, settings.freshMs + nowMs - startMs)
      this.#passed.set(keyOf(pin), { checkedMs: copy.checkedMs, untilMs })
      if (this.#passed.size > MAX_CHECKS) this.#passed.delete(this.#passed.keys().next().value as string)
    }

    if (repaired > 0) {
      logger.warn('Damaged or lost blocks were repaired; check the disk', { cid: pin.cid.toString(), repaired })
    }
    if (lost.length > 0) {
      logger.error('No peer has sent the damaged or lost blocks of a pin', {
        cid: pin.cid.toString(),
        lost: lost.length,
      })
    }
    await this.#record(pin, copy)
    return result
  }

  /**
   * The node has no complete copy of these pins. A copy that was complete shows its damage until it is repaired.
   *
   * @returns the number of losses that were not known.
   */
  async lost(losses: readonly Loss[]): Promise<number> {
    if (losses.length === 0) return 0

    const { changed, consensus, cursor, jobs, stopping, table } = this.#context
    const cids = losses.map(({ cid }) => cid)
    const { records } = await consensus.find(cids, { signal: stopping })
    const rows = await cursor.findRows(cids, records)

    const works = losses.flatMap(({ cid, state }, at) => {
      const row = rows[at]
      // A hand-over pins an unfinished download, and the node calls each incomplete pin damaged.
      const isDownload = jobs.firstQueue(records[at]) === 'hand-over' && wasNeverComplete(row)
      const damage: Damage =
        (state === 'damaged' && !isDownload) || (row !== undefined && row.mode !== null) ? state : 'none'
      const isKnown = row !== undefined && (row.queue === 'unpin' || damage === 'none' || row.damage !== 'none')
      return isKnown
        ? []
        : { cid, queue: row?.queue === 'hand-over' ? row.queue : ('new' as const), damage, isUrgent: true }
    })

    await table.begin(works)
    for (const { cid } of works) changed.add(cid)
    return works.length
  }

  async #record({ cid, mode }: Pin, copy: IpfsCopy): Promise<void> {
    const { table } = this.#context
    if (copy.state !== 'complete') return void (await this.lost([{ cid, state: copy.state }]))

    const [row] = await table.find([cid])
    // The mode may have changed during the check.
    if (row === undefined || (row.mode ?? mode) !== mode) return

    await table.change([[row, { mode, bytes: copy.bytes, checkedMs: copy.checkedMs }]])
    if (row.damage !== 'none') await table.begin([{ cid, queue: beganIn(row), damage: 'none' }])
  }

  #hasPassed({ pin, changedMs }: { readonly pin: Pin; readonly changedMs: number }): boolean {
    const passed = this.#passed.get(keyOf(pin))
    return passed !== undefined && passed.checkedMs >= changedMs && performance.now() < passed.untilMs
  }

  /** Never rejects. */
  async #start(pin: Pin, sinceMs: () => number): Promise<void> {
    const key = keyOf(pin)
    const { stopping: signal } = this.#context
    if (!this.#background.has(key) && this.#background.size < MAX_CHECKS && !signal.aborted) {
      const check = this.#limit(() => this.verify(pin, { sinceMs: sinceMs(), repairTimeoutMs: REPAIR_MS, signal }))
        .catch((err: unknown) => this.#context.logger.debug(`Cannot check ${pin.cid.toString()}`, { err }))
        .finally(() => this.#background.delete(key))
      this.#background.set(key, check)
    }
    await this.#background.get(key)
  }

  /** The pins of which this peer has a copy, or had one until it was damaged. */
  async *#held(only: readonly CID[], signal: AbortSignal): AsyncGenerator<Pin> {
    const { consensus, cursor } = this.#context
    const pages: AsyncIterable<FoundPins> | readonly FoundPins[] =
      only.length > 0
        ? [await consensus.find(only, { signal })]
        : pinsetPages(consensus, { pagePins: PAGE_PINS, signal })

    for await (const page of pages) {
      const records = page.records.filter((record) => record !== undefined)
      const pins = records.map(({ pin }) => pin)
      const rows = await cursor.findRows(
        pins.map(({ cid }) => cid),
        records,
      )
      yield* pins.filter((_, at) => hadCopy(rows[at]))
    }
  }
}

/** Whether the peer has a complete copy, or had one until it was damaged. */
export function hadCopy(row: Row | undefined): boolean {
  return row !== undefined && (row.mode !== null || row.damage !== 'none')
}

/**
 * Whether the row of a hand-over shows no sign that this peer ever had the whole pin. An earlier attempt without an
 * error is such a sign, because only a complete copy causes no error.
 */
export function wasNeverComplete(row: Row | undefined): boolean {
  return !hadCopy(row) && (row === undefined || row.attempts === 0 || row.errorCode !== null)
}

function keyOf({ cid, mode }: Pin): string {
  return `${mode}/${cidKey(cid)}`
}
