/** Hashes by which peers compare their logs and states, and the cluster id. */
import type { Row } from '@pinset/interface'
import type { Entry, EntryKind } from '@pinset/raft'
import { hash } from 'node:crypto'

export const DIGEST_BYTES = 32
/** The term, the index and the kind. */
const ENTRY_HEADER_BYTES = 8 + 8 + 1

/** These numbers are part of all hashes. Never change or reuse one. */
const ENTRY_KIND_NUMBERS: Readonly<Record<EntryKind, number>> = Object.freeze({ noop: 0, operations: 1, membership: 2 })

/**
 * The next head of the hash chain: SHA-256 of the previous head, the term and the index (64 bits, big endian), the kind
 * and the data.
 */
export function extendChain(head: Uint8Array, entry: Entry): Uint8Array {
  const bytes = Buffer.allocUnsafe(DIGEST_BYTES + ENTRY_HEADER_BYTES + entry.data.length)
  bytes.set(head)
  let at = bytes.writeBigUInt64BE(BigInt(entry.term), DIGEST_BYTES)
  at = bytes.writeBigUInt64BE(BigInt(entry.index), at)
  at = bytes.writeUInt8(ENTRY_KIND_NUMBERS[entry.kind], at)
  bytes.set(entry.data, at)

  return new Uint8Array(hash('sha256', bytes, 'buffer'))
}

/** The id of a cluster: SHA-256 of the kind and the data of its first entry, in hex. */
export function clusterIdOf({ kind, data }: Entry): string {
  return hash('sha256', Buffer.concat([Uint8Array.of(ENTRY_KIND_NUMBERS[kind]), data]), 'hex')
}

const LANES = 8
const LANE_SIZE = 2 ** 32
/** 2²⁰ additions of numbers below 2³² stay below 2⁵³. */
const ADDITIONS_BEFORE_CARRY = 2 ** 20

/**
 * The digest of a state: the sum of the SHA-256 of all rows, modulo 2²⁵⁶. So a change needs only the rows that it
 * changes.
 *
 * The sum has eight lanes of 32 bits. A lane may hold more until the next carry.
 */
export class StateDigest {
  readonly #lanes = new Float64Array(LANES)
  #additions = 0

  /** @param bytes - an earlier digest: 32 bytes, big endian. */
  constructor(bytes: Uint8Array) {
    const view = new DataView(bytes.buffer, bytes.byteOffset, DIGEST_BYTES)
    for (let lane = 0; lane < LANES; lane++) this.#lanes[lane] = view.getUint32(lane * 4)
    this.#additions = 1
  }

  add(row: Row): void {
    this.#addHash(rowHash(row), 1)
  }

  remove(row: Row): void {
    this.#addHash(rowHash(row), -1)
  }

  bytes(): Uint8Array {
    this.#carry()

    const bytes = new Uint8Array(DIGEST_BYTES)
    const view = new DataView(bytes.buffer)
    for (let lane = 0; lane < LANES; lane++) view.setUint32(lane * 4, this.#lanes[lane] ?? 0)
    return bytes
  }

  /** @param hash - one character per byte. */
  #addHash(hash: string, sign: 1 | -1): void {
    for (let lane = 0, at = 0; lane < LANES; lane++, at += 4) {
      const high = hash.charCodeAt(at) * 65_536 + hash.charCodeAt(at + 1) * 256 + hash.charCodeAt(at + 2)
      this.#lanes[lane] = (this.#lanes[lane] ?? 0) + sign * (high * 256 + hash.charCodeAt(at + 3))
    }

    this.#additions += 1
    if (this.#additions >= ADDITIONS_BEFORE_CARRY) this.#carry()
  }

  /** Brings each lane below 2³². The carry of the first lane is dropped, which is the modulo. */
  #carry(): void {
    let carry = 0
    for (let lane = LANES - 1; lane >= 0; lane--) {
      const sum = (this.#lanes[lane] ?? 0) + carry
      carry = Math.floor(sum / LANE_SIZE)
      this.#lanes[lane] = sum - carry * LANE_SIZE
    }
    this.#additions = 1
  }
}

/**
 * SHA-256 of the table, the key, the value and their lengths. One character per byte, because Node makes a text faster
 * than a buffer.
 */
function rowHash({ table, key, value }: Row): string {
  const start = table.length + 1
  const bytes = Buffer.allocUnsafe(start + 8 + key.length + value.length)
  bytes[0] = table.length
  for (let at = 1; at < start; at++) bytes[at] = table.charCodeAt(at - 1)

  // With the lengths, two different rows never have the same bytes.
  bytes.writeUInt32BE(key.length, start)
  bytes.writeUInt32BE(value.length, start + 4)
  bytes.set(key, start + 8)
  bytes.set(value, start + 8 + key.length)

  return hash('sha256', bytes, 'binary')
}
