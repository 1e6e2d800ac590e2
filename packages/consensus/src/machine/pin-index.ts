/**
 * Indexes of the requests: by due time, name, owner and successor. Each peer computes them from the pins, so they are
 * not part of the digest and of snapshots.
 *
 * There is no index by allocation. One more key costs 9 µs on each peer, and every pin would need several.
 */
import { type IndexedRequest, type IndexKey, type IndexRange, type RequestSelection, UNNAMED } from '@pinset/interface'
import { cidFromBytes } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import type { PinRow } from './pin-row.ts'

const LATEST_MS = Number.MAX_SAFE_INTEGER
const TIME_BYTES = 8

/**
 * Joins the parts of a key. A text ends with the character 0, which no name contains. The keys are:
 *
 * - `due`: expiry, CID
 * - `owner`: owner, age of the unique time, `uniqueOffsetMs`, name, CID
 * - `name`: name, owner, age, CID
 * - `successor`: successor, then as `name`
 *
 * The age is `LATEST_MS` less the creation time, so the newest request comes first.
 */
function keyOf(...parts: readonly (string | number | Uint8Array)[]): Uint8Array {
  const lengthOf = (part: (typeof parts)[number]): number =>
    typeof part === 'string' ? Buffer.byteLength(part) + 1 : typeof part === 'number' ? TIME_BYTES : part.length
  const key = Buffer.allocUnsafe(parts.reduce<number>((sum, part) => sum + lengthOf(part), 0))
  let at = 0
  for (const part of parts) {
    if (typeof part === 'string') {
      at += key.write(`${part}\0`, at)
    } else if (typeof part === 'number') {
      at = key.writeDoubleBE(part, at)
    } else {
      key.set(part, at)
      at += part.length
    }
  }
  return key
}

function ageOf(timeMs: number): number {
  return LATEST_MS - Math.min(Math.max(timeMs, 0), LATEST_MS)
}

export function requestRangeOf(select: RequestSelection): IndexRange {
  if (select.by === 'successor') {
    return { index: 'successor', prefix: select.successor === undefined ? keyOf() : keyOf(select.successor) }
  }
  if (select.by === 'name') {
    const { name, owner, fromName, beforeMs } = select
    if (name !== undefined && owner !== undefined && beforeMs !== undefined) {
      // No CID begins with the byte 255.
      return {
        index: 'name',
        prefix: keyOf(name, owner),
        after: keyOf(name, owner, ageOf(beforeMs), Uint8Array.of(255)),
      }
    }
    return {
      index: 'name',
      prefix: name === undefined ? keyOf() : owner === undefined ? keyOf(name) : keyOf(name, owner),
      ...(name === undefined && fromName !== undefined && { after: keyOf(fromName) }),
    }
  }
  const { owner, beforeMs, afterMs } = select
  return {
    index: 'owner',
    prefix: keyOf(owner),
    // No offset begins with the byte 255.
    ...(beforeMs !== undefined && { after: keyOf(owner, ageOf(beforeMs), Uint8Array.of(255)) }),
    ...(afterMs !== undefined && { before: keyOf(owner, ageOf(afterMs)) }),
  }
}

export function requestOfKey(bytes: Uint8Array, by: RequestSelection['by']): IndexedRequest {
  const key = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  let at = 0
  const text = (): string => {
    const start = at
    const end = key.indexOf(0, start)
    at = end + 1
    return key.toString('utf8', start, end)
  }
  const successor = by === 'successor' ? { successor: text() } : {}
  const first = by === 'owner' ? undefined : text()
  const owner = text()
  const timeMs = LATEST_MS - key.readDoubleBE(at)
  at += TIME_BYTES
  if (first !== undefined) {
    return { ...successor, name: first, owner, createdMs: timeMs, cid: cidFromBytes(key.subarray(at)) }
  }

  const uniqueOffsetMs = key.readDoubleBE(at)
  at += TIME_BYTES
  const request = { name: text(), owner, createdMs: timeMs - uniqueOffsetMs, cid: cidFromBytes(key.subarray(at)) }
  return uniqueOffsetMs === 0 ? request : { ...request, uniqueOffsetMs }
}

export function dueRangeOf(beforeMs: number): IndexRange {
  return { index: 'due', before: keyOf(beforeMs) }
}

export function cidOfDueKey(key: Uint8Array): CID {
  return cidFromBytes(key.subarray(TIME_BYTES))
}

export function listIndexKeys({ requests }: Pick<PinRow, 'requests'>): readonly IndexKey[] {
  const keys: IndexKey[] = []
  let dueMs = Infinity
  for (const { cid, owner, name, createdMs, uniqueOffsetMs = 0, expireAtMs, successor } of requests) {
    const age = LATEST_MS - createdMs
    keys.push({ index: 'owner', key: keyOf(owner, age - uniqueOffsetMs, uniqueOffsetMs, name, cid.bytes) })
    if (name !== UNNAMED) keys.push({ index: 'name', key: keyOf(name, owner, age, cid.bytes) })
    if (successor !== undefined) keys.push({ index: 'successor', key: keyOf(successor, name, owner, age, cid.bytes) })
    dueMs = Math.min(dueMs, expireAtMs ?? Infinity)
  }
  if (requests[0] && dueMs < Infinity) keys.push({ index: 'due', key: keyOf(dueMs, requests[0].cid.bytes) })
  return keys
}
