/** All changes of a row. Like `raft`, this has no I/O, clock or randomness. */
import type { PinMode, PinnedCopy } from '@pinset/interface'
import { backoffMs } from '@pinset/model'

import {
  type Desired,
  desiredOf,
  type Failure,
  isArriving,
  isComplete,
  type KnownCopy,
  NO_COPY,
  type PinFacts,
  NO_TIMER_MS,
  type Row,
  type Absence,
  type FetchSource,
  sourceOf,
  type Stage,
  URGENT_MS,
} from './copy-row.ts'

export type CopyEvent = Changed | Woken | Succeeded | Failed | Damaged

export type Wanted = PinFacts & { readonly desired: Desired }

/** The pinset and the node may differ, so the work begins anew. */
export interface Changed {
  readonly kind: 'changed'
  readonly wanted: Wanted
  /** It runs before all work that is not urgent. */
  readonly isUrgent?: boolean | undefined
  /** By default, it stays as it is. */
  readonly absence?: Absence | undefined
  /** If the CID has no row, it has a complete copy in this mode. */
  readonly completeMode?: PinMode | undefined
}

/** Something has come for which a row may wait. */
type Woken = { readonly kind: 'woken' } & (
  | { readonly reason: 'source'; readonly source: FetchSource }
  | { readonly reason: 'data' | 'space' | 'report' }
  /** A check has found the copy complete. */
  | { readonly reason: 'repair'; readonly mode: PinMode }
)

/** The step of a row has done its work. A fetch names its verified copy. */
export interface Succeeded {
  readonly kind: 'succeeded'
  readonly copy?: Omit<PinnedCopy, 'checkedMs'> & { readonly mode: PinMode }
}

export type Failed = { readonly kind: 'failed' } & (
  | { readonly reason: 'postponed'; readonly delayMs: number }
  /** The local node or a member lacks the content, or may be dead. */
  | { readonly reason: 'miss' }
  /** The pin needs an attempt of its own. */
  | { readonly reason: 'batch' }
  /** No member has it. `isCertain`: all have responded. `maySearch`: somebody else can be asked. */
  | {
      readonly reason: 'absent'
      readonly isCertain: boolean
      readonly maySearch: boolean
      readonly failure?: Failure | undefined
    }
  /** The attempt has given its slot to another pin. */
  | { readonly reason: 'preempted'; readonly hadData: boolean }
  | { readonly reason: 'space'; readonly neededBytes: number; readonly failure: Failure }
  /** The other holders or the log have not confirmed yet. `mode`: the node has this verified copy. */
  | { readonly reason: 'unconfirmed'; readonly mode?: PinMode | undefined }
  /** `mayBeUnpinned`: the node may have removed the pin nevertheless. */
  | {
      readonly reason: 'error'
      readonly failure: Failure
      readonly hadData?: boolean
      readonly mayBeUnpinned?: boolean
    }
)

/** The node has lost a copy, or some of its blocks. */
interface Damaged {
  readonly kind: 'damaged'
  readonly wanted: Wanted
  readonly damage: 'damaged' | 'missing'
}

export interface Timing {
  /** The clock of `Row.dueMs`. */
  readonly nowMs: number
  readonly unixMs: number
  /** From 0 to 1. */
  readonly jitter: number
  readonly pauses: Delays
}

/** See `TRACKER_DEFAULTS` and `NodePolicy`. */
export type Delays = Readonly<Record<'retryDelayMs' | 'maxRetryDelayMs' | 'reportTurnMs' | 'maxBackoffFactor', number>>

const FIRST_STAGES: Readonly<Record<Desired, Stage>> = {
  pin: { state: 'fetching', source: { kind: 'own' } },
  'hand-over': { state: 'handing-over' },
  unpin: { state: 'unpinning' },
}
const LOCATING: Stage = { state: 'fetching', source: { kind: 'unknown' } }
const CONTINUING: Stage = { state: 'fetching', source: { kind: 'single' } }
const ABSENT: Stage = { state: 'searching' }

/** As `dueMs`: after all new work, and before all retries. */
const BEFORE_RETRIES = 0
/** Several holders may have fetched a pin from outside. They take turns of this length, so that few of them write. */
const SHORT_TURN_SHARE = 1 / 80
/** After a member has failed to send a pin, the pause is this multiple of the time that the pin has waited. */
const MEMBER_PAUSE_FACTOR = 4
/** The longest pause after an origin has failed to send a pin. */
const MAX_ORIGIN_PAUSE_MS = 30_000
/** Up to this age, a pin with origins has a timer of its own. As a multiple of `retryDelayMs`. */
const NEW_PIN_FACTOR = 40

/** The row after an event. Undefined: nothing is left to do. An event without an effect returns the same row. */
export function next(row: Row | undefined, event: CopyEvent, timing: Timing): Row | undefined {
  switch (event.kind) {
    case 'changed':
      return change(row, event, timing)
    case 'damaged':
      return damage(row, event, timing)
    case 'woken':
      return row && wake(row, event, timing)
    case 'succeeded':
      return row && succeed(row, event, timing)
    case 'failed':
      return row && fail(row, event, timing)
  }
}

function change(row: Row | undefined, event: Omit<Changed, 'kind'>, { nowMs, unixMs }: Timing): Row {
  const { desired, pinBytes, originsId, report } = event.wanted
  const known: KnownCopy = row ?? NO_COPY
  const isUrgent = event.isUrgent === true || known.dueMs < -URGENT_MS

  return {
    stage: FIRST_STAGES[desired],
    serial: known.serial + 1,
    isTaken: known.isTaken,
    dueMs: -nowMs - (isUrgent ? URGENT_MS : 0),
    askMs: NO_TIMER_MS,
    changedMs: unixMs,
    sinceMs: desired === 'pin' && row !== undefined && isArriving(row) ? row.sinceMs : unixMs,
    attempts: 0,
    turns: known.turns,
    failure: undefined,
    absence: desired === 'pin' ? (event.absence ?? known.absence) : 'unknown',
    damage: known.damage,
    mode: row === undefined ? event.completeMode : row.mode,
    pinBytes,
    originsId,
    report,
  }
}

function damage(row: Row | undefined, event: Damaged, timing: Timing): Row {
  if (row !== undefined && (row.stage.state === 'unpinning' || row.damage !== 'none')) return row

  const wanted = row === undefined ? event.wanted : { ...event.wanted, desired: desiredOf(row) }
  return { ...change(row, { wanted, isUrgent: true }, timing), damage: event.damage, mode: undefined }
}

function wake(row: Row, event: Woken, timing: Timing): Row | undefined {
  switch (event.reason) {
    case 'source':
      return row.stage.state === 'fetching' || row.stage.state === 'searching' ? useSource(row, event.source) : row
    case 'data':
      return row.absence === 'unknown' ? row : { ...row, absence: 'unknown' }
    case 'space':
      return row.stage.state === 'blocked' ? beginAgain(row, timing) : row
    case 'report':
      if (row.stage.state === 'reporting') return undefined
      return row.report === undefined ? row : { ...row, report: undefined }
    case 'repair':
      return row.damage === 'none' ? row : { ...beginAgain(row, timing), damage: 'none', mode: event.mode }
  }
}

function beginAgain(row: Row, timing: Timing): Row {
  return change(row, { wanted: { ...row, desired: desiredOf(row) } }, timing)
}

function useSource(row: Row, source: FetchSource): Row {
  const absence = source.kind === 'batch' && source.isGuess === true ? row.absence : 'unknown'
  // The row gets a first turn, after the new pins.
  const dueMs = Math.min(row.dueMs, BEFORE_RETRIES - 1)
  return { ...row, stage: { state: 'fetching', source }, serial: row.serial + 1, dueMs, absence }
}

function succeed(row: Row, { copy }: Succeeded, timing: Timing): Row | undefined {
  if (!lacksContent(row)) return undefined
  // A pin without a row counts as complete.
  if (copy === undefined) return row
  if (row.report === undefined) return undefined

  // A holder that knows the provenance comes first, because the others would have to ask it.
  const { turn, mayPublish } = row.report
  const isFirst = turn === 0 || (mayPublish && copy.knowsProvenance === true)
  const dueMs = chooseReportMs(turn, isFirst, timing)

  const { bytes, isExact, mode } = copy
  const stage = { state: 'reporting', bytes, isExact, waitsSinceMs: isFirst ? undefined : timing.unixMs } as const
  return { ...row, stage, dueMs, mode, attempts: 0, turns: 0, failure: undefined, damage: 'none', absence: 'unknown' }
}

function chooseReportMs(turn: number, isFirst: boolean, { nowMs, pauses }: Timing): number {
  if (isFirst) return nowMs + Math.ceil(turn * SHORT_TURN_SHARE * pauses.reportTurnMs)

  // Rounding lets many late reports share one write.
  const delayMs = turn * pauses.reportTurnMs
  const stepMs = Math.ceil(pauses.reportTurnMs / 4)
  return Math.ceil((nowMs + delayMs) / stepMs) * stepMs
}

function fail(row: Row, event: Failed, timing: Timing): Row {
  if (event.reason === 'postponed') return { ...row, dueMs: timing.nowMs + Math.ceil(event.delayMs) }
  if (lacksContent(row)) return failFetch(row, event, timing)

  if (event.reason === 'error') {
    return { ...backOff(row, event.failure, timing), mode: event.mayBeUnpinned === true ? undefined : row.mode }
  }
  if (event.reason !== 'unconfirmed') return row
  return { ...backOff(row, undefined, timing), ...(event.mode && { mode: event.mode, damage: 'none' }) }
}

function failFetch(row: Row, event: Exclude<Failed, { reason: 'postponed' }>, timing: Timing): Row {
  const source = sourceOf(row)
  switch (event.reason) {
    case 'miss':
      return row.stage.state === 'fetching' ? { ...row, stage: LOCATING } : row
    case 'batch':
      if (source?.kind !== 'batch') return row
      return { ...useSource(row, { kind: 'single', node: source.node, bytes: source.bytes }), turns: 1 }
    case 'absent':
      return row.stage.state === 'blocked' ? row : awaitSource(row, event, timing)
    case 'preempted': {
      const dueMs = event.hadData ? timing.nowMs : BEFORE_RETRIES
      return { ...endAttempt(row, event.hadData, timing), dueMs, turns: row.turns + 1 }
    }
    case 'space': {
      const stage = { state: 'blocked', neededBytes: event.neededBytes, source } as const
      return backOff({ ...row, stage }, event.failure, timing)
    }
    case 'error':
      return backOff(endAttempt(row, event.hadData === true, timing), event.failure, timing)
    case 'unconfirmed':
      return row
  }
}

function awaitSource(row: Row, event: Failed & { readonly reason: 'absent' }, timing: Timing): Row {
  const isNew = Math.abs(timing.unixMs - row.changedMs) < NEW_PIN_FACTOR * timing.pauses.retryDelayMs
  const askMs = row.originsId !== 0 && isNew ? chooseAskMs(row, timing) : NO_TIMER_MS
  const absence = event.isCertain && row.absence === 'new' ? 'not-found' : row.absence
  if (row.stage.state === 'searching') {
    return askMs === row.askMs && absence === row.absence ? row : { ...row, askMs, absence }
  }

  // A first search would only ask the members again, unless somebody else can be asked.
  const dueMs = event.maySearch ? Math.min(row.dueMs, BEFORE_RETRIES - 1) : BEFORE_RETRIES
  const absent: Row = { ...row, stage: ABSENT, askMs, absence, dueMs }
  return event.failure === undefined ? absent : backOff(absent, event.failure, timing)
}

/** A source that has failed once may work the next time, so the members are asked again after a pause. */
function endAttempt(row: Row, hadData: boolean, timing: Timing): Row {
  if (hadData) return { ...row, stage: CONTINUING }
  return row.stage.state === 'searching' ? row : { ...row, stage: ABSENT, askMs: chooseAskMs(row, timing) }
}

/** The pauses grow, and those of a dormant pin may grow to hours. */
function backOff(row: Row, failure: Failure | undefined, { nowMs, unixMs, jitter, pauses }: Timing): Row {
  const isDormant = row.stage.state === 'searching' && row.askMs === NO_TIMER_MS && row.damage === 'none'
  const maxMs = pauses.maxRetryDelayMs * (isDormant ? pauses.maxBackoffFactor : 1)

  // The removal of a peer waits for its hand-overs, so their pauses stay a small part of the time so far.
  const factor = row.stage.state === 'handing-over' ? 1.2 : 2
  const policy = { firstMs: pauses.retryDelayMs, maxMs, factor }
  const delayMs = backoffMs(Math.min(row.attempts, 30), policy) * (0.5 + jitter / 2)

  const sinceMs = failure === undefined ? row.sinceMs : unixMs
  return { ...row, attempts: row.attempts + 1, dueMs: nowMs + Math.ceil(delayMs), failure, sinceMs }
}

function chooseAskMs({ changedMs, originsId }: Row, { nowMs, unixMs, pauses }: Timing): number {
  const { retryDelayMs, maxRetryDelayMs } = pauses
  const ageMs = unixMs - changedMs
  const pauseMs =
    originsId === 0
      ? MEMBER_PAUSE_FACTOR * Math.max(ageMs, MEMBER_PAUSE_FACTOR * retryDelayMs)
      : Math.min(ageMs / 4, MAX_ORIGIN_PAUSE_MS)
  return nowMs + Math.ceil(Math.min(Math.max(pauseMs, retryDelayMs), maxRetryDelayMs))
}

function lacksContent(row: Row): boolean {
  return desiredOf(row) === 'pin' && !isComplete(row)
}
