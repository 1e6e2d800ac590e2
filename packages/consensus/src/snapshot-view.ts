import {
  type AbortOptions,
  type AllocationSum,
  type IndexedRequest,
  type NameSettings,
  type OwnedName,
  type OwnerUsage,
  type PeerId,
  type PinRecord,
  type PinSelection,
  type PinsetView,
  type PinsOptions,
  type RequestSelection,
  type RowKey,
  SHARD_OWNER,
  type StateSnapshot,
  StoppedError,
} from '@pinset/interface'
import { allocationsOf, bytesKey, cidPrefixToBytes, cidText, parseCid, splitList } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { ALLOCATIONS, ownerPrefix } from './machine/allocation-table.ts'
import { LISTED_NAMES, nameRowKey, NAMES, rowsToNewest } from './machine/name-changes.ts'
import { SETTINGS, settingsKey } from './machine/name-table.ts'
import { decodeUsage, OWNERS } from './machine/owner-table.ts'
import { cidOfDueKey, dueRangeOf, requestOfKey, requestRangeOf } from './machine/pin-index.ts'
import { decodePinRecord, PINS } from './machine/pin-table.ts'
import { addBytes, findSum, NO_TOTALS, TOTALS, type Totals } from './machine/totals.ts'

/**
 * The CIDs of a name or an owner are sorted in memory. For more requests than this, the view reads the whole pinset
 * instead.
 */
const MAX_SORTED = 20_000
const ROWS_PER_READ = 256
/** An owner with this share of the pinset gets a page sooner from the rows than from sorting all its CIDs. */
const LARGE_SHARE = 0.25

/**
 * The pinset at one revision, from one snapshot of the database. Rows are read in chunks, so memory does not grow with
 * the pinset.
 */
export class SnapshotView implements PinsetView {
  readonly #snapshot: StateSnapshot
  readonly #totals: Totals
  #closed = false

  private constructor(snapshot: StateSnapshot, totals: Totals) {
    this.#snapshot = snapshot
    this.#totals = totals
  }

  /** The view owns the snapshot. */
  static async open(snapshot: StateSnapshot): Promise<SnapshotView> {
    try {
      const key = new Uint8Array(0)
      const [row] = await snapshot.getMany([{ table: TOTALS.name, key }])
      return new SnapshotView(snapshot, row === undefined ? NO_TOTALS : TOTALS.decode(row, key))
    } catch (err) {
      await snapshot.close()
      throw err
    }
  }

  get revision(): number {
    return this.#snapshot.meta.appliedIndex
  }

  get count(): number {
    return this.#totals.pins
  }

  get shardCount(): number {
    return this.#totals.shards
  }

  get allocatedPeers(): readonly PeerId[] {
    return this.#totals.sums.map(({ peerId }) => peerId as PeerId).filter((peerId) => peerId !== '')
  }

  assignedTo(peerId: PeerId): ReturnType<PinsetView['assignedTo']> {
    const [own, everywhere] = [findSum(this.#totals, peerId), findSum(this.#totals)]
    return {
      allocated: own.pins,
      allocatedBytes: own.bytes,
      everywhere: everywhere.pins,
      bytes: own.bytes + everywhere.bytes,
      unknownSizes: own.unknownSizes + everywhere.unknownSizes,
    }
  }

  async *pins(options: PinsOptions = {}): AsyncGenerator<PinRecord> {
    for await (const page of this.pages(options)) {
      for (const record of page) {
        options.signal?.throwIfAborted()
        yield record
      }
    }
  }

  async *pages({ select, after, limit = Infinity, signal }: PinsOptions = {}): AsyncGenerator<readonly PinRecord[]> {
    this.#checkOpen()
    const chunks = this.#selectRows(select, after, limit, signal)
    const mayFit = rowFilter(select)
    let left = limit
    for await (const values of chunks) {
      signal?.throwIfAborted()
      const page: PinRecord[] = []
      for (const value of values) {
        if (page.length >= left) break
        if (select !== undefined && !mayFit(Buffer.from(value.buffer, value.byteOffset, value.length))) continue
        const record = decodePinRecord(value)
        if (isSelected(record, select)) page.push(record)
      }
      if (page.length > 0) yield page
      left -= page.length
      if (left <= 0) return
      this.#checkOpen()
    }
  }

  async find(cids: readonly CID[]): Promise<readonly (PinRecord | undefined)[]> {
    this.#checkOpen()
    return (await this.#snapshot.getMany(cids.map(pinRowKey))).map((value) => value && decodePinRecord(value))
  }

  async *requests(select: RequestSelection, { signal }: AbortOptions = {}): AsyncGenerator<IndexedRequest> {
    this.#checkOpen()
    const owner = select.by === 'successor' ? undefined : select.owner
    for await (const keys of this.#snapshot.indexKeys({ ...requestRangeOf(select), signal })) {
      for (const key of keys) {
        const request = requestOfKey(key, select.by)
        if (owner === undefined || request.owner === owner) yield request
      }
      this.#checkOpen()
    }
  }

  async settings(names: readonly OwnedName[]): Promise<readonly (NameSettings | undefined)[]> {
    this.#checkOpen()
    if (!(await this.#mayHaveSettings(names))) return names.map(() => undefined)

    const rows = names.map((name) => ({ table: SETTINGS.name, key: settingsKey(name) }))
    const values = await this.#snapshot.getMany(rows)
    return rows.map(({ key }, at) => values[at] && SETTINGS.decode(values[at], key).settings)
  }

  async isNumbered(request: IndexedRequest): Promise<boolean> {
    this.#checkOpen()
    const [key, listsKey] = [nameRowKey(request), new Uint8Array(0)]
    const [row, lists] = await this.#snapshot.getMany([
      { table: NAMES.name, key },
      { table: LISTED_NAMES.name, key: listsKey },
    ])

    const newest = rowsToNewest(request, row && NAMES.decode(row, key), lists && LISTED_NAMES.decode(lists, listsKey))
    return newest?.createdMs === request.createdMs && newest.cid.equals(request.cid)
  }

  async usage(owner: string): Promise<OwnerUsage> {
    this.#checkOpen()
    const row = { table: OWNERS.name, key: Buffer.from(owner) }
    return decodeUsage(row.key, (await this.#snapshot.getMany([row]))[0])
  }

  async allocations(owner: string): Promise<readonly AllocationSum[]> {
    this.#checkOpen()
    const key = Buffer.from(owner)
    const [row] = await this.#snapshot.getMany([{ table: OWNERS.name, key }])
    if (row === undefined) return []

    const { cids, bytes, unknownSizes } = OWNERS.decode(row, key)
    const everywhere = { allocations: [], pins: cids, bytes, unknownSizes }
    const sums = await Array.fromAsync(this.#allocationRows(owner))
    for (const sum of sums) {
      everywhere.pins -= sum.pins
      everywhere.bytes = addBytes(everywhere.bytes, -sum.bytes)
      everywhere.unknownSizes -= sum.unknownSizes
    }
    return everywhere.pins > 0 ? [everywhere, ...sums] : sums
  }

  async *allocationSums({ signal }: AbortOptions = {}): ReturnType<PinsetView['allocationSums']> {
    this.#checkOpen()
    yield { allocations: [], pins: findSum(this.#totals).pins }

    for await (const rows of this.#snapshot.rows({ table: ALLOCATIONS.name, signal })) {
      yield* rows.map(({ key, value }) => ALLOCATIONS.decode(value, key))
      this.#checkOpen()
    }
  }

  async *usages({ signal }: AbortOptions = {}): AsyncGenerator<OwnerUsage> {
    this.#checkOpen()
    for await (const rows of this.#snapshot.rows({ table: OWNERS.name, signal })) {
      const usages = rows.map(({ key, value }) => decodeUsage(key, value))
      yield* usages.filter(({ pins, maxPins, maxBytes }) => pins > 0 || maxPins !== null || maxBytes !== null)
      this.#checkOpen()
    }
  }

  async *#allocationRows(owner: string): AsyncGenerator<AllocationSum> {
    const after = { table: ALLOCATIONS.name, key: Buffer.from(ownerPrefix(owner)) }

    for await (const rows of this.#snapshot.rows({ table: ALLOCATIONS.name, after })) {
      for (const { key, value } of rows) {
        if (!after.key.equals(key.subarray(0, after.key.length))) return
        yield ALLOCATIONS.decode(value, key)
      }
    }
  }

  /** One read for each owner can save an export a read for each pin. */
  async #mayHaveSettings(names: readonly OwnedName[]): Promise<boolean> {
    if (names.length <= 1) return names.length === 1

    const owners = new Set(names.map(({ owner }) => owner))
    const rows = Array.from(owners, (owner) => ({ table: OWNERS.name, key: Buffer.from(owner) }))
    const values = await this.#snapshot.getMany(rows)
    return rows.some(({ key }, at) => values[at] !== undefined && OWNERS.decode(values[at], key).settings > 0)
  }

  #selectRows(
    select: PinSelection | undefined,
    after: CID | undefined,
    limit: number,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<readonly Uint8Array[]> {
    if (select?.by === 'due') return this.#dueRows(select.beforeMs, limit, signal)
    if (select?.by === 'cid') return this.#prefixRows(select.prefix, after, signal)
    if (select?.by === 'sharded') return this.#shardedRows(after, signal)
    if (select?.by === 'name' || select?.by === 'owner') return this.#indexedRows(select, after, signal)
    return this.#rows(after, select === undefined ? limit : Infinity, signal)
  }

  async *#prefixRows(
    text: string,
    after: CID | undefined,
    signal?: AbortSignal,
  ): AsyncGenerator<readonly Uint8Array[]> {
    const prefix = cidPrefixToBytes(text)
    if (prefix === undefined) return
    if (prefix.length === 0) return yield* this.#rows(after, Infinity, signal)

    const isFirstPage = after === undefined || Buffer.compare(after.bytes, prefix) < 0
    const start = { table: PINS.name, key: isFirstPage ? prefix : after.bytes }
    // The prefix may be a whole CID, and a range leaves out its start.
    if (isFirstPage) yield (await this.#snapshot.getMany([start])).filter((value) => value !== undefined)

    for await (const rows of this.#snapshot.rows({ table: PINS.name, after: start, signal })) {
      const inRange = rows.filter(({ key }) => prefix.every((byte, at) => key[at] === byte))
      yield inRange.map(({ value }) => value)
      if (inRange.length < rows.length) return
    }
  }

  async *#rows(
    after: CID | undefined,
    limit: number,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<readonly Uint8Array[]> {
    if (limit <= 0) return
    const range = {
      table: PINS.name,
      ...(after === undefined ? {} : { after: pinRowKey(after) }),
      ...(limit === Infinity ? {} : { limit }),
      signal,
    }
    for await (const rows of this.#snapshot.rows(range)) yield rows.map(({ value }) => value)
  }

  async *#dueRows(beforeMs: number, limit: number, signal?: AbortSignal): AsyncGenerator<readonly Uint8Array[]> {
    const range = { ...dueRangeOf(beforeMs), signal, ...(limit === Infinity ? {} : { limit }) }
    for await (const keys of this.#snapshot.indexKeys(range)) yield await this.#values(keys.map(cidOfDueKey))
  }

  async *#indexedRows(
    select: RequestSelection,
    after: CID | undefined,
    signal: AbortSignal | undefined,
  ): AsyncGenerator<readonly Uint8Array[]> {
    if (select.by === 'owner' && (await this.#hasLargeShare(select.owner))) {
      return yield* this.#rows(after, Infinity, signal)
    }

    const cids = new Map<string, CID>()
    for await (const { cid } of this.requests(select, { signal })) {
      if (cids.set(bytesKey(cid.bytes), cid).size > MAX_SORTED) return yield* this.#rows(after, Infinity, signal)
    }
    yield* this.#sortedRows(cids, after)
  }

  async *#shardedRows(after: CID | undefined, signal?: AbortSignal): AsyncGenerator<readonly Uint8Array[]> {
    if (this.shardCount === 0) return

    const names = new Set<string>()
    for await (const { name } of this.requests({ by: 'owner', owner: SHARD_OWNER }, { signal })) names.add(name)

    const roots = Array.from(names, (name) => parseCid(name))
    yield* this.#sortedRows(new Map(roots.map((cid) => [bytesKey(cid.bytes), cid])), after)
  }

  /** @param cids - by `bytesKey`. */
  async *#sortedRows(cids: ReadonlyMap<string, CID>, after: CID | undefined): AsyncGenerator<readonly Uint8Array[]> {
    const start = after === undefined ? '' : bytesKey(after.bytes)
    const keys = [...cids.keys()].filter((key) => key > start).sort()
    for (const batch of splitList(keys, ROWS_PER_READ)) {
      yield await this.#values(batch.map((key) => cids.get(key) as CID))
    }
  }

  async #hasLargeShare(owner: string): Promise<boolean> {
    return (await this.usage(owner)).pins > Math.max(ROWS_PER_READ, LARGE_SHARE * this.count)
  }

  async #values(cids: readonly CID[]): Promise<readonly Uint8Array[]> {
    return (await this.#snapshot.getMany(cids.map(pinRowKey))).filter((value) => value !== undefined)
  }

  async close(): Promise<void> {
    if (!this.#closed) {
      this.#closed = true
      await this.#snapshot.close()
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  #checkOpen(): void {
    if (this.#closed) throw new StoppedError('this view of the pinset is closed')
  }
}

function pinRowKey({ bytes }: CID): RowKey {
  return { table: PINS.name, key: bytes }
}

function isSelected({ pin, requests }: PinRecord, select: PinSelection | undefined): boolean {
  if (select?.by === 'allocation') return allocationsOf(pin).includes(select.peerId)
  if (select?.by === 'cid') return cidText(pin.cid).startsWith(select.prefix)
  if (select?.by === 'name') return requests.some(({ name }) => name === select.name)
  return select?.by !== 'owner' || requests.some(({ owner }) => owner === select.owner)
}

/** Rows contain names and peer ids as text. Searching this text is much faster than decoding each row. */
function rowFilter(select: PinSelection | undefined): (row: Buffer) => boolean {
  if (select?.by === 'allocation') return (row) => row.includes(select.peerId)
  if (select?.by === 'name') return (row) => row.includes(select.name)
  if (select?.by === 'owner') return (row) => row.includes(select.owner)
  if (select?.by !== 'text') return () => true
  const text = select.text.toLowerCase()
  return (row) => row.toString('latin1').toLowerCase().includes(text)
}
