/**
 * Indexes of the requests: by due time, name, owner and successor. Each peer computes them from the pins, so they are not
 * part of the digest and of snapshots. A peer builds them again when a newer version needs other keys.
 *
 * There is no index by allocation. One more key costs 9 µs on each peer, and every pin would need several.
 */
import {
  type IndexedRequest,
  type IndexKey,
  type IndexRange,
  type PeerId,
  type PinRecord,
  type RequestSelection,
  STATE_INDEXES,
  type StateMeta,
  type StateStore,
} from '@pinset/interface'
import { bytesKey, cidFromBytes } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { decodePinRecord } from './rows.ts'

/** Increase this number when the keys change. */
const INDEX_VERSION = 3
/** Exists when the indexes are complete. */
export const VERSION_KEY: IndexKey = Object.freeze({ index: 'version', key: Uint8Array.of(INDEX_VERSION) })

/** A pin before and after a change. Undefined: there is no pin. */
export interface PinChange {
  readonly before: PinRecord | undefined
  readonly after: PinRecord | undefined
}

const LATEST_MS = Number.MAX_SAFE_INTEGER
const TIME_BYTES = 8

/**
 * Joins the parts of a key. A text ends with the character 0, which no name contains. The keys are:
 *
 * - `due`: expiry, CID
 * - `owner`: owner, age, name, CID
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
    if (typeof part === 'string') at += key.write(`${part}\0`, at)
    else if (typeof part === 'number') at = key.writeDoubleBE(part, at)
    else {
      key.set(part, at)
      at += part.length
    }
  }
  return key
}

export function requestRangeOf(select: RequestSelection): IndexRange {
  if (select.by === 'successor')
    return { index: 'successor', prefix: select.successor === undefined ? keyOf() : keyOf(select.successor) }
  if (select.by === 'name') {
    const { name, owner, fromName } = select
    return {
      index: 'name',
      prefix: name === undefined ? keyOf() : owner === undefined ? keyOf(name) : keyOf(name, owner),
      ...(name === undefined && fromName !== undefined && { after: keyOf(fromName) }),
    }
  }
  const { owner, beforeMs, afterMs } = select
  const ageOf = (timeMs: number): number => LATEST_MS - Math.min(Math.max(timeMs, 0), LATEST_MS)
  return {
    index: 'owner',
    prefix: keyOf(owner),
    // No name begins with the byte 255.
    ...(beforeMs !== undefined && { after: keyOf(owner, ageOf(beforeMs), Uint8Array.of(255)) }),
    ...(afterMs !== undefined && { before: keyOf(owner, ageOf(afterMs)) }),
  }
}

export function requestOfKey(bytes: Uint8Array, by: RequestSelection['by']): IndexedRequest {
  const key = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  let at = 0
  const text = (): string => key.toString('utf8', at, (at = key.indexOf(0, at) + 1) - 1)
  const successor = by === 'successor' ? { successor: text() } : {}
  const first = by === 'owner' ? undefined : text()
  const owner = text()
  const createdMs = LATEST_MS - key.readDoubleBE(at)
  at += TIME_BYTES
  const name = first ?? text()
  return { ...successor, name, owner, createdMs, cid: cidFromBytes(key.subarray(at)) }
}

export function dueRangeOf(beforeMs: number): IndexRange {
  return { index: 'due', before: keyOf(beforeMs) }
}

export function cidOfDueKey(key: Uint8Array): CID {
  return cidFromBytes(key.subarray(TIME_BYTES))
}

export function indexKeysOf({ pin: { cid }, requests }: PinRecord): readonly IndexKey[] {
  const keys: IndexKey[] = []
  let dueMs = Infinity
  for (const { owner, name, createdMs, expireAtMs, successor } of requests) {
    const age = LATEST_MS - createdMs
    keys.push({ index: 'owner', key: keyOf(owner, age, name, cid.bytes) })
    if (name !== '') keys.push({ index: 'name', key: keyOf(name, owner, age, cid.bytes) })
    if (successor !== undefined) keys.push({ index: 'successor', key: keyOf(successor, name, owner, age, cid.bytes) })
    dueMs = Math.min(dueMs, expireAtMs ?? Infinity)
  }
  if (dueMs < Infinity) keys.push({ index: 'due', key: keyOf(dueMs, cid.bytes) })
  return keys
}

/** The index keys that these changes add and remove. */
export function indexChanges(
  { appliedIndex }: StateMeta,
  changes: readonly PinChange[],
): { readonly puts: readonly IndexKey[]; readonly deletes: readonly IndexKey[] } {
  const puts: IndexKey[] = appliedIndex === 0 ? [VERSION_KEY] : []
  const deletes: IndexKey[] = []
  for (const { before, after } of changes) {
    const now = after === undefined ? [] : indexKeysOf(after)
    const old = new Map(before && indexKeysOf(before).map((key) => [textOf(key), key]))
    for (const key of now) if (old.size === 0 || !old.delete(textOf(key))) puts.push(key)
    deletes.push(...old.values())
  }
  return { puts, deletes }
}

function textOf({ index, key }: IndexKey): string {
  return `${index} ${bytesKey(key)}`
}

type Counters = Pick<
  StateMeta,
  'pinCount' | 'allocatedPins' | 'allocatedPeers' | 'everywhereBytes' | 'everywhereUnknownSizes'
>

/** The number of pins, and the number and size of those that each peer has to hold. Pins that all peers hold have their own sum. */
export function countPins(meta: StateMeta, changes: readonly PinChange[]): Counters {
  const everywhere = {
    pins: meta.pinCount - meta.allocatedPins,
    bytes: meta.everywhereBytes,
    unknownSizes: meta.everywhereUnknownSizes,
  }
  const peers = new Map(meta.allocatedPeers.map((peer) => [peer.peerId, { ...peer }]))
  const sumOf = (peerId: PeerId): typeof everywhere =>
    peers.get(peerId) ??
    (peers.set(peerId, { peerId, pins: 0, bytes: 0, unknownSizes: 0 }).get(peerId) as typeof everywhere)
  let { pinCount } = meta
  const count = ({ pin: { allocations, bytes } }: PinRecord, by: 1 | -1): void => {
    pinCount += by
    for (const sum of allocations.length === 0 ? [everywhere] : allocations.map(sumOf)) {
      sum.pins += by
      if (bytes === undefined) sum.unknownSizes += by
      else sum.bytes = addBytes(sum.bytes, by * bytes)
    }
  }
  for (const { before, after } of changes) {
    if (before !== undefined) count(before, -1)
    if (after !== undefined) count(after, 1)
  }
  return {
    pinCount,
    allocatedPins: pinCount - everywhere.pins,
    allocatedPeers: [...peers.values()].filter(({ pins }) => pins > 0).sort((a, b) => (a.peerId < b.peerId ? -1 : 1)),
    everywhereBytes: everywhere.bytes,
    everywhereUnknownSizes: everywhere.unknownSizes,
  }
}

/** A sum that cannot be encoded would halt every peer. */
export function addBytes(sum: number, bytes: number): number {
  return Math.max(0, Math.min(sum + bytes, Number.MAX_SAFE_INTEGER))
}

/** Build the indexes if they are missing or have another version. Nobody else may write to the state meanwhile. */
export async function buildIndexes(state: StateStore): Promise<void> {
  if (state.meta.appliedIndex === 0) return
  await using snapshot = await state.snapshot()
  const versions: IndexKey[] = []
  for await (const keys of snapshot.indexKeys({ index: 'version' })) {
    versions.push(...keys.map((key) => ({ index: 'version' as const, key })))
  }
  if (versions.length === 1 && versions[0]?.key[0] === INDEX_VERSION) return
  const write = (puts: readonly IndexKey[], deletes: readonly IndexKey[], sync = false): Promise<void> =>
    state.write({ puts: [], deletes: [], index: { puts, deletes }, meta: state.meta }, { sync })
  await write([], versions, true)
  for (const index of STATE_INDEXES.filter((each) => each !== 'version')) {
    for await (const keys of snapshot.indexKeys({ index }))
      await write(
        [],
        keys.map((key) => ({ index, key })),
      )
  }
  for await (const rows of snapshot.rows({ table: 'pin' })) {
    await write(
      rows.flatMap(({ value }) => indexKeysOf(decodePinRecord(value))),
      [],
    )
  }
  await write([VERSION_KEY], [], true)
}
