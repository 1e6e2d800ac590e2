/** The usage and the quota of each owner. */
import type { OwnerUsage, PinRecord, QuotaChange, RowKey } from '@pinset/interface'
import { ownedBy } from '@pinset/model'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

import { timeMs } from '../codec/fields.ts'
import type { ChangingRows } from './changing-rows.ts'
import { addBytes } from './pin-index.ts'
import { REFUSALS } from './rows.ts'

const limit = field.int().nullable()
const ownerRow = createCodec(
  'owner row',
  pb.OwnerRow,
  z.object({
    pins: field.int(),
    bytes: field.int(),
    unknownSizes: field.int(),
    maxPins: limit,
    maxBytes: limit,
    lastCreatedMs: timeMs,
  }),
)
type OwnerRow = ValueOf<typeof ownerRow>

const UNUSED: OwnerRow = Object.freeze({
  pins: 0,
  bytes: 0,
  unknownSizes: 0,
  maxPins: null,
  maxBytes: null,
  lastCreatedMs: 0,
})
/** How far creation times may run ahead of the leader's clock to stay unique. */
const MAX_AHEAD_MS = 10_000

/** The owner may be empty, but a key may not. So the key ends with the byte 0. */
export function ownerRowKey(owner: string): RowKey {
  return { table: 'owner', key: new TextEncoder().encode(`${owner}\0`) }
}

/** @param value - undefined: there is no row. @throws {CorruptError} */
export function decodeUsage(key: Uint8Array, value: Uint8Array | undefined): OwnerUsage {
  const { pins, bytes, unknownSizes, maxPins, maxBytes } = value === undefined ? UNUSED : ownerRow.decode(value)
  return { owner: Buffer.from(key.subarray(0, -1)).toString(), pins, bytes, unknownSizes, maxPins, maxBytes }
}

export class OwnerTable {
  readonly #rows: ChangingRows
  readonly #changed = new Map<string, OwnerRow>()

  constructor(rows: ChangingRows) {
    this.#rows = rows
  }

  setQuota(owner: string, { maxPins, maxBytes }: QuotaChange): void {
    if (maxPins !== undefined) this.#change(owner, { maxPins })
    if (maxBytes !== undefined) this.#change(owner, { maxBytes })
  }

  /** The creation time for the next request of this owner. @param nowMs - the clock of the leader. */
  nextCreatedMs(owner: string, nowMs: number): number {
    const lastCreatedMs = Math.min(Math.max(nowMs, this.#get(owner).lastCreatedMs + 1), nowMs + MAX_AHEAD_MS)
    this.#change(owner, { lastCreatedMs })
    return lastCreatedMs
  }

  /** Why the quota forbids this change of a pin, or null. A change that needs nothing more is always allowed. */
  refusal(owner: string, before: PinRecord | undefined, after: PinRecord): string | null {
    const { pins, bytes, maxPins, maxBytes } = this.#get(owner)
    if (maxPins === null && maxBytes === null) return null
    const [old, next] = [ownedBy(before, owner), ownedBy(after, owner)]
    const more = difference(old, next)
    if (maxPins !== null && more.pins > 0 && pins + more.pins > maxPins) return REFUSALS.pinQuota
    // Content of unknown size needs at least one byte.
    const needed = old?.pin.mode === next?.pin.mode ? more.bytes : Math.max(more.bytes, 1)
    return maxBytes !== null && needed > 0 && bytes + needed > maxBytes ? REFUSALS.byteQuota : null
  }

  /** Counts a change of a pin. A new size counts for all its owners. */
  count(before: PinRecord | undefined, after: PinRecord | undefined, changedOwners: readonly string[]): void {
    const requests = [...(before?.requests ?? []), ...(after?.requests ?? [])]
    const isSameSize = before?.pin.bytes === after?.pin.bytes && before?.pin.mode === after?.pin.mode
    for (const owner of isSameSize ? changedOwners : new Set(requests.map((request) => request.owner))) {
      const { pins, bytes, unknownSizes } = this.#get(owner)
      const more = difference(ownedBy(before, owner), ownedBy(after, owner))
      this.#change(owner, {
        pins: pins + more.pins,
        bytes: addBytes(bytes, more.bytes),
        unknownSizes: unknownSizes + more.unknownSizes,
      })
    }
  }

  /** Write the changed rows to the state. */
  flush(): void {
    for (const [owner, row] of this.#changed) this.#rows.put(ownerRowKey(owner), ownerRow.encode(row))
  }

  #change(owner: string, fields: Partial<OwnerRow>): void {
    this.#changed.set(owner, { ...this.#get(owner), ...fields })
  }

  #get(owner: string): OwnerRow {
    const changed = this.#changed.get(owner)
    if (changed !== undefined) return changed
    const value = this.#rows.get(ownerRowKey(owner))
    return value === undefined ? UNUSED : ownerRow.decode(value)
  }
}

function difference(
  before: PinRecord | undefined,
  after: PinRecord | undefined,
): Pick<OwnerRow, 'pins' | 'bytes' | 'unknownSizes'> {
  const unknown = (record: PinRecord | undefined): number =>
    Number(record !== undefined && record.pin.bytes === undefined)
  return {
    pins: (after?.requests.length ?? 0) - (before?.requests.length ?? 0),
    bytes: (after?.pin.bytes ?? 0) - (before?.pin.bytes ?? 0),
    unknownSizes: unknown(after) - unknown(before),
  }
}
