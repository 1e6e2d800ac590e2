/** A row: the unfinished work for one CID on this peer. Its status and its next step follow from it. */
import type { PinErrorCode, PinMode, PinStatus } from '@pinset/interface'

/** What the pinset wants this peer to do with a CID. */
export type Desired = 'pin' | 'hand-over' | 'unpin'

/** Where the content comes from. `node` is the IPFS node of a member, and nothing proves `bytes`. */
export type FetchSource =
  /** The node of this peer may store it. */
  | { readonly kind: 'own' }
  /** The members have to be asked. */
  | { readonly kind: 'unknown' }
  | BatchSource
  /** The pin is fetched alone: from a member, an origin, or whoever has sent its first blocks. */
  | { readonly kind: 'single'; readonly node?: string | undefined; readonly bytes?: number | undefined }

/** A member has a small pin, which is fetched together with others. */
export interface BatchSource {
  readonly kind: 'batch'
  readonly node: string
  readonly bytes: number
  /** The member was not asked. */
  readonly isGuess?: boolean | undefined
  /** The size of the whole DAG, if the member has measured it for a quota. */
  readonly measuredBytes?: number | undefined
}

export type Stage =
  | { readonly state: 'fetching'; readonly source: FetchSource }
  /** No member has the content. */
  | { readonly state: 'searching' }
  /** The pin exceeds its quota, or needs this much space on the node. */
  | {
      readonly state: 'blocked'
      readonly neededBytes: number
      readonly source: FetchSource | undefined
    }
  /** The copy is complete and has about these bytes, but the log lacks its report. */
  | {
      readonly state: 'reporting'
      readonly bytes: number
      readonly isExact?: boolean | undefined
      /** Since this Unix time, this peer waits for the report of another holder. */
      readonly waitsSinceMs?: number | undefined
    }
  /** Other peers hold the pin now. This peer unpins it when enough of them have the content. */
  | { readonly state: 'handing-over' }
  | { readonly state: 'unpinning' }

/**
 * Whether this peer can tell that nobody ever had the content. Then the removal of a dead peer costs no copy.
 *
 * - `new`: this peer saw the CID being pinned without an upload, and the pin has been allocated to it since then.
 * - `not-found`: also, all members have said that they lack the first block, and no data has come.
 * - `unknown`: anything else. Another peer may have the content.
 */
export type Absence = 'new' | 'not-found' | 'unknown'

/** What has happened to a copy that was complete. See `Copy`. */
export type Damage = 'none' | 'damaged' | 'missing'

export interface Failure {
  readonly code: PinErrorCode
  readonly text: string
}

/** The log needs the size or the provenance of a pin from one of its holders. */
export interface ReportDuty {
  /** The number of holders that come before this peer. */
  readonly turn: number
  /** The report may make the pin public. Users would get no content before it, so the status waits for it. */
  readonly mayPublish: boolean
}

/** What a row needs to know about its pin. */
export interface PinFacts {
  /** The size in the pinset. 0: it is not known. */
  readonly pinBytes: number
  /** A hash of the origins. 0: there are none. */
  readonly originsId: number
  readonly report: ReportDuty | undefined
}

export interface Row extends PinFacts {
  readonly stage: Stage
  /** Grows when a running step becomes pointless. Then its result does not count. */
  readonly serial: number
  /** A step works on the row. Only the store changes this, in place. */
  isTaken: boolean
  /**
   * When the next step is due, on the clock of the store. The lowest value runs first. New work has its time with a
   * minus sign, so the newest runs first.
   */
  readonly dueMs: number
  /** While it waits for a source: when to ask the members and origins again, on the same clock, or `NO_TIMER_MS`. */
  readonly askMs: number
  /** When the work last began anew, in Unix milliseconds. */
  readonly changedMs: number
  /** When the work began or last failed. A change of an arriving pin keeps this time. */
  readonly sinceMs: number
  /** The number of failed attempts. */
  readonly attempts: number
  /** How often an attempt was ended early. Each turn is longer, or a huge pin would never be complete. */
  readonly turns: number
  readonly failure: Failure | undefined
  readonly absence: Absence
  /** It stays until the copy is complete again. */
  readonly damage: Damage
  /** The mode of the complete copy that the node has. */
  readonly mode: PinMode | undefined
}

/** A row, or a complete copy that needs none and so has no stage. */
export type KnownCopy = Omit<Row, 'stage'> & { readonly stage: Stage | undefined }

/** The `askMs` of a row without a timer of its own. See `content-locator.ts`. */
export const NO_TIMER_MS = 2 ** 52
/** Urgent work ranks as if it began this much later. */
export const URGENT_MS = 2 ** 40

export const NO_COPY: KnownCopy = {
  stage: undefined,
  serial: 0,
  isTaken: false,
  dueMs: 0,
  askMs: NO_TIMER_MS,
  changedMs: 0,
  sinceMs: 0,
  attempts: 0,
  turns: 0,
  failure: undefined,
  absence: 'unknown',
  damage: 'none',
  mode: undefined,
  pinBytes: 0,
  originsId: 0,
  report: undefined,
}

/** The steps that take many rows at once. */
export const BATCH_STEPS = ['pin', 'locate', 'batch', 'report', 'hand-over', 'unpin'] as const
/** The steps that fetch one pin. A first turn has slots of its own, so a new pin does not wait for long turns. */
export const ATTEMPT_STEPS = ['first-download', 'download', 'first-search', 'search'] as const
export type AttemptStep = (typeof ATTEMPT_STEPS)[number]
export type Step = (typeof BATCH_STEPS)[number] | AttemptStep

const STEP_OF_SOURCE = { own: 'pin', unknown: 'locate', batch: 'batch', single: 'download' } as const
const STEP_OF_STATE = {
  searching: 'search',
  blocked: 'download',
  reporting: 'report',
  'handing-over': 'hand-over',
  unpinning: 'unpin',
} as const

/** Each step has its own slots, so content that somebody has never waits for a search. */
export function stepOf({ stage, dueMs }: Row): Step {
  const step = stage.state === 'fetching' ? STEP_OF_SOURCE[stage.source.kind] : STEP_OF_STATE[stage.state]
  return (step === 'download' || step === 'search') && dueMs < 0 ? `first-${step}` : step
}

export function statusOf(copy: KnownCopy): PinStatus {
  const { stage, failure, isTaken } = copy
  if (stage === undefined) return 'pinned'
  if (stage.state === 'reporting') return copy.report?.mayPublish === true && copy.attempts === 0 ? 'pinning' : 'pinned'

  if (desiredOf(copy) !== 'pin') {
    if (failure !== undefined) return 'unpin_error'
    return stage.state === 'unpinning' && isTaken ? 'unpinning' : 'unpin_queued'
  }

  if (failure !== undefined || copy.damage !== 'none') return 'pin_error'
  const kind = sourceOf(copy)?.kind
  return isTaken && kind !== 'own' && kind !== 'unknown' ? 'pinning' : 'pin_queued'
}

export function desiredOf({ stage }: KnownCopy): Desired {
  if (stage?.state === 'handing-over') return 'hand-over'
  return stage?.state === 'unpinning' ? 'unpin' : 'pin'
}

export function sourceOf({ stage }: KnownCopy): FetchSource | undefined {
  return stage !== undefined && 'source' in stage ? stage.source : undefined
}

/** Whether a pin is on its way to the node, and has not failed. */
export function isArriving(row: Row): boolean {
  return row.stage.state === 'fetching' && statusOf(row) !== 'pin_error'
}

/** Whether a pin is still expected from somebody: it is not dormant. See `content-locator.ts`. */
export function mayHaveSource({ stage, askMs }: Row): boolean {
  return stage.state === 'searching' ? askMs !== NO_TIMER_MS : 'source' in stage
}

/** Whether the node has the copy that the pinset wants on this peer. */
export function isComplete(copy: KnownCopy | undefined): boolean {
  return copy !== undefined && (copy.stage === undefined || copy.stage.state === 'reporting')
}

/** Whether the peer has a complete copy, or had one until it was damaged. */
export function hadCopy(copy: KnownCopy | undefined): boolean {
  return copy !== undefined && (copy.mode !== undefined || copy.damage !== 'none')
}

/** Whether a hand-over has found the whole pin on the node. Only then, an attempt ends without a failure. */
export function isKeptWhole(copy: KnownCopy | undefined): boolean {
  return copy?.stage?.state === 'handing-over' && copy.attempts > 0 && copy.failure === undefined
}
