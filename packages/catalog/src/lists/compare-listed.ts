/**
 * Decides what one line of a list changes. A line that changes nothing is not written, so a repeated list writes
 * nothing.
 */
import {
  ADMIN_OWNER,
  type ListedPin,
  type PinRecord,
  type PinRequest,
  type ReplicationFactors,
  type StoredRequest,
  UNNUMBERED,
} from '@pinset/interface'
import { ownedBy, pinOptionsKey } from '@pinset/model'

import { withCopiesOf } from '../versions/decide-version.ts'

/** The clock of the leader that gave a request its date may be ahead of this peer's clock. */
const CLOCK_TOLERANCE_MS = 10_000
/** The date 0 would mean that the request has none. */
const OLDEST_DATE_MS = 1
/** Later versions get later dates, and clients cannot read years with more than four digits. */
const LATEST_DATE_MS = Date.UTC(9000, 0)

export interface Comparison {
  /** The requests of the pinset that match this line. */
  readonly matches: readonly StoredRequest[]
  /** What to write. Null: nothing. */
  readonly wanted: PinRequest | null
}

export interface ComparisonContext {
  /** When this peer began to read the list, in Unix milliseconds. */
  readonly startMs: number
  /** Of the cluster, for factors that are 0. */
  readonly defaults: ReplicationFactors
  /** See `PinListOptions.onlyOwner`. */
  readonly onlyOwner: string | undefined
  /** A line without origins leaves the present ones, which a pin may still need. */
  readonly keepsOrigins: boolean
}

/**
 * Returns the requests that a line matches, and the request to write for it, if any.
 *
 * @param record - the pin of this CID before the list.
 */
export function compareListed(
  listed: ListedPin,
  record: PinRecord | undefined,
  context: ComparisonContext,
): Comparison {
  const comparison = compareLine(listed, record, context)
  const { matches, wanted } = comparison
  const callerPublishes = listed.visibility === 'public' && listed.staysPrivate !== true
  if (record === undefined || callerPublishes || wanted?.visibility !== 'public') return comparison

  // The record may be out of date. Without a visibility, the state machine keeps that of the pin.
  return { matches, wanted: { ...wanted, visibility: undefined } }
}

function compareLine(listed: ListedPin, record: PinRecord | undefined, context: ComparisonContext): Comparison {
  const requests = record?.requests ?? []
  if (listed.onlyIfAbsent === true) return compareBare(listed, requests, context)

  const named = requests.filter(({ owner, name }) => owner === (listed.owner ?? ADMIN_OWNER) && name === listed.name)
  const createdMs = possibleDate(listed, named, context.startMs)
  const present = createdMs === undefined ? newest(named) : named.find((request) => request.createdMs === createdMs)
  let wanted: PinRequest = createdMs === listed.createdMs ? listed : { ...listed, createdMs }
  if (record === undefined) return { matches: [], wanted }

  wanted = withCopiesOf(present ?? ownedBy(record, listed.owner ?? ADMIN_OWNER)?.pin, wanted)
  if (listed.visibility === undefined || listed.staysPrivate === true) {
    wanted = { ...wanted, visibility: (present ?? record.pin).visibility }
  }
  if (present === undefined) return { matches: [], wanted }

  // A line without a date was not written by an export, so it knows nothing of versions.
  if (createdMs === undefined) {
    wanted = { ...present, ...wanted, createdMs: present.createdMs, successor: wanted.successor }
  }
  // A line of `GET /allocations` has a date, but no `version` and no `partial`.
  if (wanted.version === undefined && present.version !== UNNUMBERED) {
    wanted = { ...wanted, version: present.version, isPartial: present.isPartial }
  }
  if (context.keepsOrigins && wanted.origins.length === 0) wanted = { ...wanted, origins: present.origins }

  const isSame = listed.pinUpdate === null && haveSameFields(wanted, present, context.defaults)
  return { matches: [present], wanted: isSame ? null : wanted }
}

/** A line with only a CID asks that its owner keeps this content for ever, with any options. */
function compareBare(listed: ListedPin, requests: readonly StoredRequest[], context: ComparisonContext): Comparison {
  const matches = requests.filter(({ owner }) => owner === (context.onlyOwner ?? owner))
  const own = requests.filter(({ owner }) => owner === (listed.owner ?? ADMIN_OWNER))
  const staying = own.filter(({ successor }) => successor === undefined)
  if (staying.some(({ mode, expireAtMs }) => mode === 'recursive' && expireAtMs === null)) {
    return { matches, wanted: null }
  }

  const present = newest(staying)
  return { matches, wanted: present ? { ...present, mode: 'recursive', expireAtMs: null, pinUpdate: null } : listed }
}

/**
 * A new request with a date in the future would stay the newest version, whatever is added later. So it gets the time
 * of the leader. But numbered versions come from an export, and their dates are their order.
 */
function possibleDate(
  { createdMs, version }: ListedPin,
  named: readonly StoredRequest[],
  startMs: number,
): number | undefined {
  if (createdMs === undefined) return undefined
  if (createdMs <= (version ? LATEST_DATE_MS : startMs + CLOCK_TOLERANCE_MS)) return Math.max(createdMs, OLDEST_DATE_MS)
  return named.some((request) => request.createdMs === createdMs) ? createdMs : undefined
}

function newest(requests: readonly StoredRequest[]): StoredRequest | undefined {
  return requests.toSorted((a, b) => a.createdMs - b.createdMs).at(-1)
}

function haveSameFields(wanted: PinRequest, present: StoredRequest, defaults: ReplicationFactors): boolean {
  return (
    (wanted.version ?? UNNUMBERED) === present.version &&
    (wanted.isPartial ?? false) === present.isPartial &&
    wanted.successor === present.successor &&
    pinOptionsKey(wanted, defaults) === pinOptionsKey(present, defaults)
  )
}
