/**
 * Indexes of the pinset: by due time, by name, and by the requests of the Pinning Service API. Each peer computes them from the pins, so they are not
 * part of the digest and of snapshots. A peer builds them again when a newer version needs other keys.
 *
 * There is no index by allocation. One more key costs 9 µs on each peer, and every pin would need several.
 */
import {
  type IndexedRequest,
  type IndexKey,
  type IndexRange,
  type PeerId,
  type Pin,
  type PinSelection,
  type RequestsOptions,
  STATE_INDEXES,
  type StateMeta,
  type StateStore,
} from '@pinset/interface'
import { requestsIn } from '@pinset/model'
import { CID } from 'multiformats/cid'

import { bytesKey } from '../codec/fields.ts'
import { decodePinRecord } from './rows.ts'

/** Increase this number when the keys change. */
const INDEX_VERSION = 2
/** Exists when the indexes are complete. */
export const VERSION_KEY: IndexKey = Object.freeze({ index: 'version', key: Uint8Array.of(INDEX_VERSION) })

export type IndexedSelection = Extract<PinSelection, { readonly by: 'name' | 'due' }>

/** A pin before and after a list of entries. Null: there is no pin. */
export interface PinChange {
  readonly before: Pin | null
  readonly after: Pin | null
}

/** The keys of a pin begin with this text. No name contains the character 0. */
function namePrefix(name: string): Uint8Array {
  return Buffer.from(`${name}\0`)
}

/** Sorts the keys by time. */
function timePrefix(timeMs: number): Uint8Array {
  const bytes = new Uint8Array(8)
  new DataView(bytes.buffer).setBigUint64(0, BigInt(timeMs))
  return bytes
}

const REQUEST_ID_BYTES = 16

/** The keys of one user begin with the name of the user. Then comes the complement of the id, so the newest request is the first. */
function requestPrefix(owner: string, id = ''): Uint8Array {
  return Buffer.concat([namePrefix(owner), complement(Buffer.from(id, 'hex'))])
}

function complement(bytes: Uint8Array): Uint8Array {
  return bytes.map((byte) => byte ^ 0xff)
}

export function requestRangeOf({ owner, id, before, after, signal }: RequestsOptions): IndexRange {
  return {
    index: 'service-request',
    prefix: requestPrefix(owner, id),
    // The keys of this id have a name after the id. Names are UTF-8, which does not contain the byte 255.
    ...(before === undefined ? {} : { after: Buffer.concat([requestPrefix(owner, before), Uint8Array.of(0xff)]) }),
    ...(after === undefined ? {} : { before: requestPrefix(owner, after) }),
    signal,
  }
}

/** The properties are read from the key when they are needed, because somebody who counts many requests may need none. */
export function requestOfKey(key: Uint8Array): IndexedRequest {
  const idAt = key.indexOf(0) + 1
  const nameAt = idAt + REQUEST_ID_BYTES
  return {
    get id() {
      return Buffer.from(complement(key.subarray(idAt, nameAt))).toString('hex')
    },
    get name() {
      return Buffer.from(key.subarray(nameAt, key.indexOf(0, nameAt))).toString('utf8')
    },
    get cid() {
      return CID.decode(key.subarray(key.indexOf(0, nameAt) + 1))
    },
  }
}

/** The keys of the selected pins. @param after - only pins after this CID. */
export function indexRangeOf(select: IndexedSelection, after: CID | undefined): IndexRange {
  if (select.by === 'due') return { index: 'due', before: timePrefix(select.beforeMs) }
  const prefix = namePrefix(select.name)
  return { index: 'name', prefix, ...(after === undefined ? {} : { after: Buffer.concat([prefix, after.bytes]) }) }
}

export function cidOfKey(key: Uint8Array, { by }: IndexedSelection): CID {
  return CID.decode(key.subarray(by === 'due' ? 8 : key.indexOf(0) + 1))
}

export function indexKeysOf({ cid, name, expireAtMs, metadata }: Pin): readonly IndexKey[] {
  const keys: IndexKey[] = []
  if (expireAtMs !== null) keys.push({ index: 'due', key: Buffer.concat([timePrefix(expireAtMs), cid.bytes]) })
  if (name !== '') keys.push({ index: 'name', key: Buffer.concat([namePrefix(name), cid.bytes]) })
  for (const { id, owner, name } of requestsIn(metadata)) {
    const key = Buffer.concat([requestPrefix(owner, id), namePrefix(name), cid.bytes])
    keys.push({ index: 'service-request', key })
  }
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
    const now = after === null ? [] : indexKeysOf(after)
    puts.push(...now)
    if (before === null) continue
    const kept = new Set(now.map(textOf))
    for (const key of indexKeysOf(before)) if (!kept.has(textOf(key))) deletes.push(key)
  }
  return { puts, deletes }
}

function textOf({ index, key }: IndexKey): string {
  return `${index} ${bytesKey(key)}`
}

/** How many pins each peer has to hold, not counting pins that all peers hold. */
export function countAllocations(
  { allocatedPins, allocatedPeers }: StateMeta,
  changes: readonly PinChange[],
): Pick<StateMeta, 'allocatedPins' | 'allocatedPeers'> {
  const counts = new Map(allocatedPeers.map(({ peerId, pins }) => [peerId, pins]))
  let sum = allocatedPins
  const count = (allocations: readonly PeerId[] = [], by: 1 | -1): void => {
    if (allocations.length > 0) sum += by
    for (const peer of allocations) counts.set(peer, (counts.get(peer) ?? 0) + by)
  }
  for (const { before, after } of changes) {
    count(before?.allocations, -1)
    count(after?.allocations, 1)
  }
  if (sum === allocatedPins && sum === 0) return { allocatedPins, allocatedPeers }
  const sorted = [...counts].filter(([, pins]) => pins > 0).toSorted(([a], [b]) => (a < b ? -1 : 1))
  return { allocatedPins: sum, allocatedPeers: sorted.map(([peerId, pins]) => ({ peerId, pins })) }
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
      rows.flatMap(({ value }) => indexKeysOf(decodePinRecord(value).pin)),
      [],
    )
  }
  await write([VERSION_KEY], [], true)
}
