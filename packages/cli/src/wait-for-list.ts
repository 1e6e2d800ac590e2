/**
 * Waits for the content of a list of pins. Each round asks about the missing pins in batches. While they are a large
 * part of the pinset, a round lists all pins instead, which costs much less for each pin.
 */
import { ApiUnreachableError } from '@pinset/client'
import { PIN_STATUS } from '@pinset/endpoints'
import { type GlobalPinInfo, NO_ERROR, type PinInfo, UNNAMED } from '@pinset/interface'
import { cidText, countCopies, countProgress, countText, isAllocatedTo } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { setTimeout as sleep } from 'node:timers/promises'

import { CommandError, EXIT } from './command-error.ts'
import type { Context } from './context.ts'
import type { CopyFailure } from './files/remote-source.ts'
import { visible } from './output/format.ts'
import { findOldestCheck, noteOldestCheck } from './views/oldest-check.ts'
import { countArrived, problemsOf } from './views/status-list.ts'
import { MOST_IDLE_MS, retryFailed } from './wait.ts'

/** The CIDs of a batch are in the URL, and a reverse proxy may limit it to 8 KiB. */
const BATCH_CHARACTERS = 7500
const FEW_PINS = 200
/** While the peers are busy, listings take at most a tenth of the time, and have at least this pause. */
const LISTING_PAUSE_MS = 5000
const POLL_MS = 200
/** Without a terminal, each report of the progress is a line. */
const LINE_MS = 5000
const MOST_NAMED = 20

/** The latest status of a pin that lacks a copy. */
interface MissingPin {
  readonly name: string
  readonly copies: number
  /** The most bytes that had arrived at any poll. */
  readonly bytes: number
  readonly reason: string
  /** No peer is likely to complete it soon. */
  readonly hasFailed: boolean
  /** This command has asked the peers to try again, which it does only once. */
  readonly isRetried: boolean
  readonly isSharded: boolean
}

const NOT_ASKED: MissingPin = {
  name: UNNAMED,
  copies: 0,
  bytes: 0,
  reason: 'not checked yet',
  hasFailed: false,
  isRetried: false,
  isSharded: false,
}

export interface ListWaitOptions {
  /** The pinset has the pins at this revision. */
  readonly minRevision: number
  readonly timeoutMs?: number | undefined
  /**
   * How long the peers may try on, when only failed pins are left.
   *
   * @default 30000
   */
  readonly graceMs?: number
  /** The pins that the command could not copy from the source. Its reasons are more exact than those of the peers. */
  readonly notCopied?: CopyFailure | undefined
}

interface Reading {
  readonly minRevision: number
  readonly signal: AbortSignal
}

interface StatusJson {
  readonly cid: string
  readonly allocations: readonly string[]
  readonly peer_map: Readonly<Record<string, { readonly status: string }>>
}

/**
 * Waits until the pins have all their copies. Prints which pins are verified, however the wait ends.
 *
 * @throws {CommandError} with exit code 62 when some pins lack a copy at the time limit, after a time without progress,
 *   or when the polled peer stops responding. The error of `notCopied` when only pins without room are left.
 */
export async function waitForList(
  context: Context,
  pins: readonly { readonly cid: CID }[],
  { minRevision, timeoutMs, graceMs = 30_000, notCopied }: ListWaitOptions,
): Promise<void> {
  const signal = AbortSignal.any([context.signal, ...(timeoutMs === undefined ? [] : [AbortSignal.timeout(timeoutMs)])])
  const wait = new ListWait(context, pins, notCopied)

  const details: string[] = []
  try {
    await wait.run(graceMs, { minRevision, signal })
  } catch (error) {
    if (context.io.interrupt.aborted) throw error
    if (!signal.aborted) {
      if (!(error instanceof ApiUnreachableError)) throw error
      details.push(error.message)
    }
  } finally {
    context.progress.remove()
    await wait.print()
    noteOldestCheck(context, wait.oldestCheckMs)
  }

  if (wait.missing.size === 0) return
  if (notCopied !== undefined && wait.lacksOnlyRoom) throw notCopied.error
  throw new CommandError(
    `stopped waiting for ${countText(wait.missing.size, 'pin')}; keep the old copies. The peers go on; to check again, run the same command`,
    { details, exitCode: EXIT.timedOut },
  )
}

class ListWait {
  /** By the text of the CID. */
  readonly missing = new Map<string, MissingPin>()
  /** Of the verified pins. See `findOldestCheck`. */
  oldestCheckMs = Infinity
  readonly #context: Context
  readonly #notCopied: CopyFailure | undefined
  readonly #total: number
  /** The number of verified pins, by the number of their copies. */
  readonly #verified = new Map<number, number>()
  /** When data has last arrived, or a pin has failed for the first time. */
  #changedMs = performance.now()
  #notedMs = performance.now()

  constructor(context: Context, pins: readonly { readonly cid: CID }[], notCopied: CopyFailure | undefined) {
    this.#context = context
    this.#notCopied = notCopied
    for (const { cid } of pins) this.missing.set(cidText(cid), NOT_ASKED)
    this.#total = this.missing.size
  }

  /** Whether each missing pin was not copied because it does not fit. Then waiting cannot help. */
  get lacksOnlyRoom(): boolean {
    const withoutRoom = this.#notCopied?.withoutRoom
    return [...this.missing].every(([cid, { copies }]) => copies === 0 && withoutRoom?.has(cid) === true)
  }

  async run(graceMs: number, options: Reading): Promise<void> {
    const { client } = this.#context
    const mostInBatches =
      this.#total <= FEW_PINS ? FEW_PINS : Math.max(FEW_PINS, (await client.countPins(options)) / 10)

    for (let roundMs = 0; this.missing.size > 0;) {
      const listsAll = this.missing.size > mostInBatches
      if (listsAll) await this.#waitForPeers(Math.max(LISTING_PAUSE_MS, 10 * roundMs), options)

      const startMs = performance.now()
      await (listsAll ? this.#listAll(options) : this.#askInBatches(options))
      roundMs = performance.now() - startMs
      if (this.lacksOnlyRoom) return

      const haveFailed = [...this.missing.values()].every(({ hasFailed }) => hasFailed)
      if (startMs - this.#changedMs >= (haveFailed ? graceMs : MOST_IDLE_MS)) return
    }
  }

  async print(): Promise<void> {
    const verified = [...this.#verified].sort(([a], [b]) => b - a).map(([machines, pins]) => ({ pins, machines }))
    const missing = [...this.missing].map(([cid, { name, copies, reason }]) => ({ cid, name, copies, reason }))
    if (this.#context.json) return await this.#context.printJson({ total: this.#total, verified, missing })

    const share = (pins: number): string => `${pins.toLocaleString('en')} of ${countText(this.#total, 'pin')}`
    const lines = verified.map(({ pins, machines }) => `verified on ${countText(machines, 'machine')}: ${share(pins)}`)
    if (missing.length > 0) lines.push(`not arrived: ${share(missing.length)}`)
    for (const [reason, pins] of Map.groupBy(missing.slice(0, MOST_NAMED), (pin) => pin.reason)) {
      for (const { cid, name, copies } of pins) {
        lines.push(`  ${cid}${name && ` ${name}`}, on ${countText(copies, 'machine')}`)
      }
      lines.push(`    reason: ${reason}`)
    }
    if (missing.length > MOST_NAMED) lines.push(`  and ${missing.length - MOST_NAMED} more; --json shows all`)

    for (const line of lines) await this.#context.print(null, visible(line))
  }

  /** Waits until the counters of all peers say that they have nearly finished. */
  async #waitForPeers(limitMs: number, { signal }: Reading): Promise<void> {
    for (const endMs = performance.now() + limitMs; performance.now() < endMs;) {
      this.#showProgress()
      await sleep(POLL_MS, undefined, { signal })

      const peers = await Array.fromAsync(this.#context.client.peers({ signal }))
      const counts = peers.map(({ pins }) => pins && countProgress(pins))
      if (counts.every((each) => each !== null && Math.max(each.all, this.#total) - each.done <= FEW_PINS)) return
    }
  }

  async #listAll(options: Reading): Promise<void> {
    // Decoding a status is slow, and pins with the same peers and statuses have the same number of copies.
    const known = new Map<string, number | undefined>()
    for await (const lines of this.#context.client.jsonLines.statusAll(options)) {
      for (const json of lines.map((line) => JSON.parse(line) as StatusJson)) {
        if (!this.missing.has(json.cid)) continue

        const key = [json.allocations, Object.entries(json.peer_map).map(([id, { status }]) => id + status)].join()
        const copies = known.get(key)
        if (copies === undefined) known.set(key, await this.#update(PIN_STATUS.read(json), options))
        else this.#setVerified(json.cid, copies, 0)
      }
      this.#showProgress()
    }
  }

  async #askInBatches(options: Reading): Promise<void> {
    for (const cids of splitCids(this.missing.keys())) {
      const before = this.missing.size
      const infos = await Array.fromAsync(this.#context.client.statusAll({ ...options, cids }))
      for (const info of infos) await this.#update(info, options)
      this.#showProgress()
      if (before - this.missing.size < cids.length / 2) await sleep(POLL_MS, undefined, options)
    }
  }

  #setVerified(cid: string, copies: number, checkedMs: number): void {
    this.oldestCheckMs = Math.min(this.oldestCheckMs, checkedMs)
    this.missing.delete(cid)
    this.#verified.set(copies, (this.#verified.get(copies) ?? 0) + 1)
    this.#changedMs = performance.now()
  }

  /** @returns the number of copies, if the pin has all. */
  async #update(info: Omit<GlobalPinInfo, 'revision'>, { signal }: Reading): Promise<number | undefined> {
    const key = cidText(info.cid)
    const isSharded = info.shards !== undefined
    const last = this.missing.get(key)
    // The shards begin anew, with fewer bytes than the failed attempt.
    const before = last?.isSharded === isSharded ? last : NOT_ASKED

    const { complete: copies, wanted } = countCopies(info)
    if (copies > before.copies) this.#changedMs = performance.now()
    if (copies >= wanted) {
      this.#setVerified(key, copies, findOldestCheck(info))
      return copies
    }

    const lacking = info.peers.filter(({ peerId, status }) => isAllocatedTo(info, peerId) && status !== 'pinned')
    const isRemoved = lacking.some(({ status }) => status === 'unpinned')
    // The cluster may still shard a pin that does not fit, or move it.
    const mayFitLater = info.allocations.length > 0 && lacking.some(({ errorCode }) => errorCode === 'ERR_NO_SPACE')
    const hasFailed = isRemoved || (!mayFitLater && lacking.every(({ error }) => error !== NO_ERROR))

    const copyFailure = this.#notCopied?.reasons.get(key)
    const errors = new Set(copyFailure === undefined ? lacking.map(withListAdvice) : [copyFailure])
    // Without any copy, all peers usually have the same problem.
    const problems = copies === 0 ? [...errors].filter(Boolean).sort() : problemsOf(info)
    const reason = isRemoved ? 'the pin was removed' : problems.join('; ') || 'the peers still fetch it'

    const bytes = Math.max(before.bytes, countArrived(info).bytes)
    const isRetried = before.isRetried || lacking.some(({ status }) => status === 'pin_error')
    this.missing.set(key, { name: info.name, copies, bytes, reason, hasFailed, isRetried, isSharded })
    if (bytes > before.bytes || isRetried !== before.isRetried) this.#changedMs = performance.now()
    // The error may be from an earlier import, and the next attempt some minutes away.
    if (isRetried !== before.isRetried) await retryFailed(this.#context, info, signal)
    return undefined
  }

  #showProgress(): void {
    const text = `verified ${(this.#total - this.missing.size).toLocaleString('en')} of ${countText(this.#total, 'pin')}`
    this.#context.progress.show(text)
    if (this.#context.progress.isShown || performance.now() - this.#notedMs < LINE_MS) return

    this.#notedMs = performance.now()
    this.#context.note(text)
  }
}

function* splitCids(cids: Iterable<string>): Generator<readonly string[]> {
  const batch: string[] = []
  let characters = 0
  for (const cid of cids) {
    batch.push(cid)
    characters += cid.length + '%2C'.length
    if (characters < BATCH_CHARACTERS) continue

    yield batch.splice(0)
    characters = 0
  }
  if (batch.length > 0) yield batch
}

/** The usual advice is for a single CID that a person has typed. */
function withListAdvice({ error, diagnosis }: PinInfo): string {
  const advice = 'Name a source with --origin'
  if (diagnosis?.code === 'unknown-content') return `${diagnosis.fact}. ${advice}`
  if (diagnosis?.code === 'routing-off') return `${diagnosis.fact}. ${advice}, because ipfs.routing is off`
  return error
}
