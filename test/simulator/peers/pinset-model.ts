/**
 * A second, simpler implementation of the pinset. It applies the committed log, and compares the result with what the peers write.
 *
 * - A request takes effect only once in the log.
 * - A peer writes exactly the changes of the entries that it applies.
 * - A used idempotency key never takes effect again, even if clocks are wrong.
 * - A pin keeps its date, unless an operation names another one.
 */
import type { Pin, StateWrite } from '@pinset/interface'
import type { Entry, Index, NodeId } from '@pinset/raft'
import type { CID } from 'multiformats/cid'

import { decodeEntries, type Operation } from '../../../packages/consensus/src/codec/entry-codec.ts'
import { IDEMPOTENCY_LIMITS } from '../../../packages/consensus/src/codec/limits.ts'
import { encodePinContent, encodePinRequest } from '../../../packages/consensus/src/codec/pin-codec.ts'
import { decodePinRow } from '../../../packages/consensus/src/machine/rows.ts'
import { Violation } from '../invariants/violation.ts'

/** A pin since `at`: its index, 0 while it is absent. */
export interface Version {
  readonly at: Index
  readonly modifiedIndex: Index
  readonly content: Uint8Array | null
  readonly pin: Pin | null
}

/** What an operation has done to a pin. Null: there is no pin. */
export interface PinsetChange {
  readonly operation: Operation
  readonly before: Pin | null
  readonly after: Pin | null
}

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')
const never: Version = { at: 0, modifiedIndex: 0, content: null, pin: null }

export class PinsetModel {
  /** Versions of each pin, ascending. */
  readonly #pins = new Map<string, Version[]>()
  readonly #changedAt = new Map<Index, readonly string[]>()
  readonly #lowWater = new Map<string, number>()
  /** Requests that were answered. */
  readonly #responded = new Set<string>()
  readonly #usedKeys = new Set<string>()
  #members = new Set<string>()
  #committedTimeMs = 0
  /** Of the entry that is applied now. */
  #changes: PinsetChange[] = []

  /** The next committed entry. @returns what it has changed. */
  apply(entry: Entry): readonly PinsetChange[] {
    this.#changes = []
    const [decoded] = decodeEntries([entry]).decoded
    if (decoded === undefined) {
      throw new Violation('pinset', `the committed entry ${entry.index} cannot be read`)
    }
    const { content } = decoded
    if (content.kind === 'membership') {
      this.#passTime(content.membership.cause.timeMs)
      this.#members = new Set(content.membership.next.members.map(originOf))
    } else if (content.kind === 'operations') {
      const changed = content.operations.flatMap((operation) => this.#operate(entry.index, operation))
      this.#changedAt.set(entry.index, changed)
    }
    return this.#changes
  }

  /** A peer has written its state for the entries after `from`. */
  written(node: NodeId, from: Index, { puts, deletes, meta }: StateWrite): void {
    const to = meta.appliedIndex
    const touched = new Map<string, Index>()
    for (const { table, key, value } of puts) {
      if (table === 'pin') {
        const { modifiedIndex, timestampMs } = decodePinRow(value)
        touched.set(text(key), modifiedIndex)
        this.#checkTime(node, this.#at(text(key), to), timestampMs)
      }
    }
    for (const { table, key } of deletes) {
      if (table === 'pin') {
        touched.set(text(key), 0)
      }
    }
    for (let index = from + 1; index <= to; index++) {
      for (const pin of this.#changedAt.get(index) ?? []) {
        if (!touched.has(pin)) {
          touched.set(pin, this.#at(pin, from).modifiedIndex)
        }
      }
    }
    for (const [pin, modifiedIndex] of touched) {
      const expected = this.#at(pin, to).modifiedIndex
      if (expected !== modifiedIndex) {
        throw new Violation(
          'exactly once',
          `${node} has a pin of index ${modifiedIndex} after entries ${from + 1}–${to}; by the log it is ${expected} (0: absent)`,
        )
      }
    }
  }

  #checkTime(node: NodeId, { pin }: Version, timestampMs: number): void {
    if (pin !== null && pin.timestampMs !== timestampMs) {
      const { cid, timestampMs: expected } = pin
      throw new Violation(
        'time of a pin',
        `${node} has ${timestampMs} for ${cid.toString()}, the log gives ${expected}`,
      )
    }
  }

  /** All pins that exist now. */
  get pins(): readonly Pin[] {
    return [...this.#pins.values()].flatMap((versions) => versions.at(-1)?.pin ?? [])
  }

  /** Pins at an index: their keys and indices. */
  pinsAt(index: Index): Map<string, Index> {
    const pins = new Map<string, Index>()
    for (const key of this.#pins.keys()) {
      const { modifiedIndex } = this.#at(key, index)
      if (modifiedIndex !== 0) {
        pins.set(key, modifiedIndex)
      }
    }
    return pins
  }

  /** The time of the newest entries. */
  get committedTimeMs(): number {
    return this.#committedTimeMs
  }

  /** All changes of a pin, in the order of the log. */
  versionsOf(cid: CID): readonly Version[] {
    return this.#pins.get(text(cid.bytes)) ?? []
  }

  versionAt(cid: CID, index: Index): Version {
    return this.#at(text(cid.bytes), index)
  }

  /** @returns the pin that it has changed. */
  #operate(index: Index, operation: Operation): readonly string[] {
    const { requestId, idempotencyKey, timeMs } = operation.envelope
    this.#passTime(timeMs)
    const origin = originOf(requestId)
    if (!this.#members.has(origin)) {
      return []
    }
    const lowWater = Math.max(this.#lowWater.get(origin) ?? 0, requestId.lowWater)
    this.#lowWater.set(origin, lowWater)
    const request = `${origin} ${requestId.serial}`
    if (requestId.serial <= lowWater || this.#responded.has(request)) {
      return []
    }
    this.#responded.add(request)
    if (idempotencyKey !== null && !this.#useKey(idempotencyKey)) {
      return []
    }
    return this.#change(index, operation)
  }

  /** Time goes back by more than a minute, or not at all. */
  #passTime(timeMs: number): void {
    const isWrong = this.#committedTimeMs > timeMs + 60_000
    this.#committedTimeMs = isWrong ? timeMs : Math.max(this.#committedTimeMs, timeMs)
  }

  #useKey(key: Uint8Array): boolean {
    const used = text(key)
    const madeMs = Number(`0x${Buffer.from(key.subarray(0, 6)).toString('hex')}`)
    const ageMs = this.#committedTimeMs - madeMs
    if (this.#usedKeys.has(used) || ageMs >= IDEMPOTENCY_LIMITS.keptMs || -ageMs > IDEMPOTENCY_LIMITS.maxAheadMs) {
      return false
    }
    this.#usedKeys.add(used)
    return true
  }

  #change(index: Index, operation: Operation): readonly string[] {
    const { ifModifiedIndex } = operation.envelope
    switch (operation.kind) {
      case 'pin':
        return this.#pin(index, operation, operation.pin, operation.content)
      case 'pin-many':
        return operation.pins.flatMap((pin) => this.#pin(index, operation, pin, encodePinContent(pin)))
      case 'unpin':
        return this.#unpin(
          index,
          operation,
          operation.cid,
          (now) => ifModifiedIndex === null || ifModifiedIndex === now,
        )
      case 'unpin-many':
        return operation.cids.flatMap((cid) =>
          this.#unpin(index, operation, cid, (now) => ifModifiedIndex === null || ifModifiedIndex >= now),
        )
    }
  }

  #unpin(index: Index, operation: Operation, cid: CID, mayChange: (now: Index) => boolean): readonly string[] {
    const key = text(cid.bytes)
    const { modifiedIndex, pin } = this.#versions(key).at(-1) ?? never
    if (modifiedIndex === 0 || !mayChange(modifiedIndex)) {
      return []
    }
    this.#versions(key).push({ ...never, at: index })
    this.#changes.push({ operation, before: pin, after: null })
    return [key]
  }

  #pin(index: Index, operation: Operation, pin: Pin, content: Uint8Array): readonly string[] {
    const { ifModifiedIndex, isUpload, timeMs } = operation.envelope
    const key = text(pin.cid.bytes)
    const current = this.#versions(key).at(-1) ?? never
    const before = current.pin
    const isConflict =
      ifModifiedIndex !== null &&
      (operation.kind === 'pin-many' && ifModifiedIndex > 0
        ? current.modifiedIndex === 0 || current.modifiedIndex > ifModifiedIndex
        : ifModifiedIndex !== current.modifiedIndex)
    const after = { ...pin, timestampMs: pin.timestampMs || (before?.timestampMs ?? timeMs) }
    const isSameDate = !isUpload && after.timestampMs === before?.timestampMs
    const isSame = isSameDate && current.content !== null && Buffer.compare(current.content, content) === 0
    if (isConflict || isSame || (before?.mode === 'recursive' && pin.mode === 'direct')) {
      return []
    }
    this.#versions(key).push({ at: index, modifiedIndex: index, content, pin: after })
    this.#changes.push({ operation, before, after })
    return [key]
  }

  #versions(key: string): Version[] {
    const versions = this.#pins.get(key) ?? []
    this.#pins.set(key, versions)
    return versions
  }

  #at(key: string, index: Index): Version {
    return this.#pins.get(key)?.findLast(({ at }) => at <= index) ?? never
  }
}

/** The pins differ at most in their allocated peers and times. `pinUpdate` says only where other options came from. */
export function haveSameOptions(a: Pin, b: Pin): boolean {
  const [one, other] = [a, b].map((pin) => encodePinRequest({ ...pin, pinUpdate: null })) as [Uint8Array, Uint8Array]
  return Buffer.compare(one, other) === 0
}

function originOf({ peerId, storageId }: { readonly peerId: string; readonly storageId: string }): string {
  return `${peerId} ${storageId}`
}
