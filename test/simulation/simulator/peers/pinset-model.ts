/**
 * A second, simpler implementation of the pinset. It applies the committed log, and compares the result with what the
 * peers write.
 *
 * - An operation takes effect only once in the log.
 * - A peer writes exactly the changes of the entries that it applies.
 * - A used idempotency key never takes effect again, even if clocks are wrong.
 * - A pin request keeps its creation time, and fits into the quota of its owner.
 */
import type { OwnerUsage, Pin, QuotaChange, StateWrite } from '@pinset/interface'
import type { Entry, Index, NodeId } from '@pinset/raft'
import { CID } from 'multiformats/cid'
import { crc32 } from 'node:zlib'

import { commandCodec, type PinsetCommand } from '../../../../packages/consensus/src/codec/command-codec.ts'
import { OPERATION_VERSION } from '../../../../packages/consensus/src/codec/limits.ts'
import type { LoggedRequest, LoggedUpdate, Removal } from '../../../../packages/consensus/src/codec/pin-codec.ts'
import { decodePinRecord } from '../../../../packages/consensus/src/machine/pin-table.ts'
import { IDEMPOTENCY_LIMITS } from '../../../../packages/replica/src/codec/limits.ts'
import { checkWanted, NOT_WANTED, recount, strongest, type Wanted } from '../invariants/wanted-pins.ts'
import { CommittedCommands, type Logged } from './committed-commands.ts'
import { exceedsQuota, idOf, withAllocations, withoutRequests, withRequest } from './request-model.ts'

type Operation = Logged<PinsetCommand>

/** The state of a CID since the entry `at`. */
export interface Version extends Wanted {
  readonly at: Index
}

/** What an operation has done to a CID. */
export interface PinsetChange {
  readonly operation: Operation
  readonly cid: CID
  readonly before: Wanted
  readonly after: Wanted
}

type Quota = Pick<OwnerUsage, 'maxPins' | 'maxBytes'>

const text = (bytes: Uint8Array): string => Buffer.from(bytes).toString('latin1')
const never: Version = { ...NOT_WANTED, at: 0 }
const NO_QUOTA: Quota = { maxPins: null, maxBytes: null }

export class PinsetModel {
  /** Versions of each pin, ascending. */
  readonly #pins = new Map<string, Version[]>()
  readonly #changedAt = new Map<Index, readonly CID[]>()
  readonly #quotas: (Quota & { readonly at: Index; readonly owner: string })[] = []
  readonly #lastCreatedMs = new Map<string, number>()
  /** The last entry that has written a name, by the hash of the name. */
  readonly #names = new Map<number, Index>()
  readonly #commands: CommittedCommands<PinsetCommand>
  readonly #usedKeys = new Set<string>()
  readonly #count: (event: string) => void
  #committedTimeMs = 0
  /** Of the entry that is applied now. */
  #index = 0
  #changes: PinsetChange[] = []

  /** @param count - is told of rare events. */
  constructor(count: (event: string) => void) {
    this.#count = count
    this.#commands = new CommittedCommands({ ...commandCodec, version: OPERATION_VERSION }, count)
  }

  /**
   * The next committed entry.
   *
   * @returns what it has changed.
   */
  apply(entry: Entry): readonly PinsetChange[] {
    this.#index = entry.index
    this.#changes = []
    for (const operation of this.#commands.next(entry)) {
      this.#passTime(operation.timeMs)
      if (operation.idempotency === null || this.#useKey(operation.idempotency.key)) this.#operate(operation)
    }
    this.#changedAt.set(
      entry.index,
      this.#changes.map(({ cid }) => cid),
    )
    return this.#changes
  }

  /** A peer has written its state for the entries after `from`. */
  written(node: NodeId, from: Index, { puts, deletes, meta }: StateWrite): void {
    const to = meta.appliedIndex
    const who = `${node}, after entries ${from + 1}–${to},`
    const touched = new Set<string>()
    for (const row of [...puts, ...deletes].filter(({ table }) => table === 'pin')) {
      const cid = CID.decode(row.key)
      const record = 'value' in row ? decodePinRecord(row.value as Uint8Array) : undefined
      checkWanted(who, cid, this.versionAt(cid, to), record)
      touched.add(text(row.key))
    }
    for (let index = from + 1; index <= to; index++) {
      for (const cid of this.#changedAt.get(index) ?? []) {
        if (touched.has(text(cid.bytes))) continue
        const old = this.versionAt(cid, from)
        const pin = strongest(old)
        checkWanted(who, cid, this.versionAt(cid, to), pin === null ? undefined : { ...old, pin })
      }
    }
  }

  /** All pins that exist now. */
  get pins(): readonly Pin[] {
    return this.wantedAt(Infinity).flatMap((wanted) => strongest(wanted) ?? [])
  }

  /** The CIDs that have requests at an index. */
  wantedAt(index: Index): readonly Wanted[] {
    const all = [...this.#pins.values()].map((versions) => versions.findLast(({ at }) => at <= index) ?? never)
    return all.filter(({ requests }) => requests.length > 0)
  }

  usageAt(owner: string, index: Index): OwnerUsage {
    const { maxPins, maxBytes } = this.#quotas.findLast((each) => each.owner === owner && each.at <= index) ?? NO_QUOTA
    return { owner, ...recount(this.wantedAt(index), owner), maxPins, maxBytes }
  }

  /** The time of the newest commands. */
  get committedTimeMs(): number {
    return this.#committedTimeMs
  }

  /** All changes of a pin, in the order of the log. */
  versionsOf(cid: CID): readonly Version[] {
    return this.#pins.get(text(cid.bytes)) ?? []
  }

  versionAt(cid: CID, index = Infinity): Version {
    return this.versionsOf(cid).findLast(({ at }) => at <= index) ?? never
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

  #operate(operation: Operation): void {
    const { request, ifModifiedIndex: condition } = operation
    const indexOf = ({ cid }: { readonly cid: CID }): Index => this.versionAt(cid).modifiedIndex
    const isExactly = (target: { readonly cid: CID }): boolean => condition === null || condition === indexOf(target)
    const isUnchanged = (target: { readonly cid: CID }): boolean => condition === null || condition >= indexOf(target)
    const times = new Map<string, number>()
    switch (request.kind) {
      case 'pin':
        if (isExactly(request.pin)) this.#pinName(operation, request.pin)
        return
      case 'unpin':
        if (isExactly(request.removal)) this.#unpin(operation, request.removal)
        return
      case 'pin-many':
        for (const pin of request.pins.filter(isUnchanged)) {
          if (condition === null || condition === 0 || indexOf(pin) > 0) this.#pin(operation, pin, times)
        }
        return
      case 'unpin-many':
        for (const removal of request.removals.filter(isUnchanged)) this.#unpin(operation, removal)
        return
      case 'update-many':
        for (const update of request.updates.filter(isUnchanged)) this.#update(operation, update)
        return
      case 'defaults':
      case 'extension':
      case 'rename':
        return
      case 'set-quota':
        this.#setQuota(request.owner, request.quota)
    }
  }

  #setQuota(owner: string, change: QuotaChange): void {
    const before = this.usageAt(owner, Infinity)
    const { maxPins = before.maxPins, maxBytes = before.maxBytes } = change
    this.#quotas.push({ at: this.#index, owner, maxPins, maxBytes })
  }

  #pinName(operation: Operation, pin: LoggedRequest): void {
    const name = hashOf(pin)
    if ((this.#names.get(name) ?? 0) > (operation.ifNameUnchangedSince ?? Infinity)) {
      this.#count('request: name has changed')
    } else if (this.#pin(operation, pin, new Map()) && name !== -1) {
      this.#names.set(name, this.#index)
    }
  }

  /**
   * @param times - the creation time that this operation has given, by owner.
   * @returns whether the pin has changed.
   */
  #pin(operation: Operation, pin: LoggedRequest, times: Map<string, number>): boolean {
    const { cid, owner } = pin
    const { timeMs } = operation
    const before = this.versionAt(cid)
    const after = withRequest(before, pin, operation, () => {
      const nextMs = Math.max(timeMs, (this.#lastCreatedMs.get(owner) ?? 0) + 1)
      if (!times.has(owner)) times.set(owner, Math.min(nextMs, timeMs + 10_000))
      this.#lastCreatedMs.set(owner, times.get(owner) as number)
      return times.get(owner) as number
    })
    if (after === null) return false
    if (
      this.#quotas.some((each) => each.owner === owner) &&
      exceedsQuota(this.usageAt(owner, Infinity), before, after)
    ) {
      this.#count('request: over the quota')
      return false
    }
    if (after.requests.some((each) => each.owner !== owner)) this.#count('request: CID of several owners')
    this.#write(operation, cid, { ...after, modifiedIndex: this.#index })
    return true
  }

  #unpin(operation: Operation, removal: Removal): void {
    const { cid, owner, ifRequestExists: needed } = removal
    const after = withoutRequests(this.versionAt(cid), removal)
    if (after === null) return
    if (needed !== undefined) {
      const other = CID.parse(needed.slice(0, needed.indexOf('-')))
      const { requests } = other.equals(cid) ? after : this.versionAt(other)
      if (!requests.some((each) => idOf(each) === needed && each.owner === (owner ?? each.owner))) {
        return this.#count('request: successor is gone')
      }
    }
    if (operation.request.kind === 'unpin') {
      const removed = this.versionAt(cid).requests.filter((each) => each.name !== '' && !after.requests.includes(each))
      for (const each of removed) this.#names.set(hashOf(each), this.#index)
    }
    if (after.requests.length > 0) this.#count('request: removed, and others stay')
    this.#write(operation, cid, after.requests.length === 0 ? after : { ...after, modifiedIndex: this.#index })
  }

  #update(operation: Operation, update: LoggedUpdate): void {
    const before = this.versionAt(update.cid)
    if (before.requests.length === 0) return
    const moved = withAllocations(before, update, this.#commands.membership)
    const after = moved === null ? before : { ...moved, modifiedIndex: this.#index }
    if (update.bytes !== undefined) this.#count('request: size is known')
    this.#write(operation, update.cid, { ...after, bytes: update.bytes ?? before.bytes })
  }

  #write(operation: Operation, cid: CID, after: Wanted): void {
    const versions = this.#pins.get(text(cid.bytes)) ?? []
    this.#changes.push({ operation, cid, before: versions.at(-1) ?? never, after })
    versions.push({ ...after, at: this.#index })
    this.#pins.set(text(cid.bytes), versions)
  }
}

/** −1: no name. */
function hashOf({ owner, name }: Pick<LoggedRequest, 'owner' | 'name'>): number {
  return name === '' ? -1 : crc32(`${owner}\0${name}`) % 65_536
}
