/**
 * A disk in memory, for tests. It can crash, fail, wait and lose data.
 *
 * A crash keeps all synced batches, and perhaps the first ones after them.
 */
import { CorruptError, LockedError, StoppedError } from '@pinset/interface'

import { DatabaseMissingError } from '../errors.ts'
import type { BatchOperation, KeyValue, KeyValueEnvironment, KeyValueStore, OpenOptions } from '../key-value.ts'
import { BLOCK_BYTES, findTruncationOffset, readLogRecords } from '../level/write-ahead-log.ts'
import { EMPTY, toHex } from '../record/bytes.ts'
import { MemoryStore } from './memory-store.ts'
import { SortedTable } from './sorted-table.ts'
import { createTornFile } from './torn-file.ts'

/** A batch is about to be written or synced. */
export interface DiskEvent {
  readonly database: string
  readonly phase: 'write' | 'sync'
  /** Whether a sync follows the write. */
  readonly sync: boolean
  readonly operations: number
  readonly bytes: number
  /** Counts the writes, or the syncs, of the disk. The first one is 1. */
  readonly number: number
}

/** Called before each write and sync. Return a promise to delay it, or throw to let it fail. */
type DiskIntercept = (event: DiskEvent) => void | Promise<void>

/** Some keys, or the next chunk of a range, are about to be read. */
export interface DiskRead {
  readonly database: string
  /** Whether the read is from a snapshot. */
  readonly isOfSnapshot: boolean
  /** Such a read can fail, but it waits for no promise. */
  readonly isBlocking: boolean
  /** Counts the reads of the disk. The first one is 1. */
  readonly number: number
}

/** Called before each read. Return a promise to delay it, or throw to let it fail. */
type DiskReadIntercept = (read: DiskRead) => Promise<void> | undefined

interface MemoryDiskInit {
  /**
   * For messages.
   *
   * @default 'memory'
   */
  readonly location?: string
  readonly intercept?: DiskIntercept
}

interface Database {
  /** What reads see. */
  table: SortedTable
  /** What is left after a crash. */
  durable: SortedTable
  unsynced: (readonly BatchOperation[])[]
  isOpen: boolean
  failure: unknown
  damage: CorruptError | null
  /** The write-ahead log after `reorderSectors`, until the database is opened. */
  tornFile?: Uint8Array | undefined
}

export function diskError(code: 'EIO' | 'ENOSPC'): Error {
  return Object.assign(
    new Error(code === 'EIO' ? 'EIO: i/o error, fdatasync' : 'ENOSPC: no space left on device, write'),
    { code },
  )
}

export function readError(): Error {
  return Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO' })
}

export class MemoryDisk {
  readonly location: string
  intercept: DiskIntercept | null
  interceptRead: DiskReadIntercept | null = null
  /** The most entries in one chunk of a range. */
  mostPerChunk = Infinity
  /** The disk is full when it has this many bytes of keys and values. */
  capacityBytes = Infinity
  readonly #databases = new Map<string, Database>()
  #generation = 0
  #writes = 0
  #syncs = 0
  #reads = 0

  constructor(init: MemoryDiskInit = {}) {
    this.location = init.location ?? 'memory'
    this.intercept = init.intercept ?? null
  }

  /** How many writes and syncs have begun. */
  get counts(): { readonly writes: number; readonly syncs: number } {
    return { writes: this.#writes, syncs: this.#syncs }
  }

  /** The disk for one process. After the next crash, it can neither read nor write. */
  mount(): KeyValueEnvironment {
    const generation = this.#generation
    const assertAlive = (): void => {
      if (generation !== this.#generation) throw new StoppedError(`the disk ${this.location} has crashed`)
    }

    return {
      location: this.location,
      list: async (directory) => {
        assertAlive()
        const names = [...this.#databases.keys()].filter((name) => parentOf(name) === directory)
        return names.length === 0 ? null : names.map((name) => name.slice(directory.length + 1)).sort()
      },
      open: async (name, options) => {
        assertAlive()
        return this.#open(name, options, assertAlive)
      },
      readFile: async (name) => {
        assertAlive()
        return this.#databases.get(name)?.durable.get(EMPTY)?.slice() ?? null
      },
      writeFile: async (name, content) => {
        assertAlive()
        if (!this.#databases.has(name)) this.#make(name)
        const file = this.#must(name)
        file.failure = null
        await this.#write(name, file, [{ kind: 'put', key: EMPTY, value: content.slice() }], true, assertAlive)
      },
      remove: async (path) => {
        assertAlive()
        for (const name of this.#below(path)) this.#databases.delete(name)
      },
      rename: async (from, to) => {
        assertAlive()
        if (this.#below(to).length > 0) throw new Error(`${this.location}/${to} exists already`)
        for (const name of this.#below(from)) {
          this.#databases.set(to + name.slice(from.length), this.#must(name))
          this.#databases.delete(name)
        }
      },
    }
  }

  /** The power fails. Each database loses its unsynced batches, except the first `keep`. */
  crash(options: { readonly keep?: (database: string, unsynced: number) => number } = {}): void {
    this.#generation++
    for (const [name, database] of [...this.#databases].sort(([a], [b]) => (a < b ? -1 : 1))) {
      const asked = options.keep?.(name, database.unsynced.length) ?? 0
      const kept = Math.max(0, Math.min(database.unsynced.length, asked))
      for (const batch of database.unsynced.slice(0, kept)) database.durable.apply(batch)
      database.unsynced = []
      database.table = database.durable.freeze()
      database.isOpen = false
      database.failure = null
    }
  }

  /**
   * For the option `keep` of `crash`: only some sectors of the unsynced batches arrive. When the database is opened,
   * the check for real files decides whether it can be used.
   *
   * @returns the number of batches before the first hole.
   */
  reorderSectors(name: string, hasArrived: () => boolean): number {
    const database = this.#must(name)
    if (database.unsynced.length === 0) return 0

    database.tornFile = createTornFile(database.durable.bytes % BLOCK_BYTES, database.unsynced, hasArrived)
    return [...readLogRecords(database.tornFile)].length - 1
  }

  /** Lets the next write or sync fail, or with `count` 2 the one after it, and so on. */
  failAt(phase: DiskEvent['phase'], count: number, code: 'EIO' | 'ENOSPC' = 'EIO'): void {
    const number = (phase === 'write' ? this.#writes : this.#syncs) + count
    const next = this.intercept
    this.intercept = (event) => {
      if (event.phase === phase && event.number === number) throw diskError(code)
      return next?.(event)
    }
  }

  databases(): readonly string[] {
    return [...this.#databases.keys()].sort()
  }

  /** All records of a database, in order. */
  records(name: string): readonly KeyValue[] {
    return this.#must(name).table.range()
  }

  /** Damage one byte of a value. */
  flipByte(name: string, key: Uint8Array, offset: number, mask = 0x01): void {
    const value = this.#must(name).table.get(key)
    if (value === undefined || offset >= value.length) {
      throw new Error(`no byte ${offset} under key ${toHex(key)} in ${name}`)
    }
    const flipped = value.slice()
    flipped[offset] = (flipped[offset] ?? 0) ^ mask
    this.putRecord(name, key, flipped)
  }

  removeRecord(name: string, key: Uint8Array): void {
    this.#tamper(name, { kind: 'delete', key })
  }

  putRecord(name: string, key: Uint8Array, value: Uint8Array): void {
    this.#tamper(name, { kind: 'put', key, value })
  }

  /** Damage the files of a database. A check finds it, and the next start too. */
  setDamage(name: string, what: string): void {
    this.#must(name).damage = new CorruptError(`${this.location}/${name} is damaged: ${what}`)
  }

  #open(name: string, { create, batches }: OpenOptions, assertAlive: () => void): KeyValueStore {
    const path = `${this.location}/${name}`
    if (create) this.#make(name)

    const database = this.#databases.get(name)
    if (database === undefined) throw new DatabaseMissingError(path)
    if (database.isOpen) throw new LockedError(`the database ${path} is in use`)
    if (database.damage !== null) throw database.damage
    if (database.tornFile !== undefined) findTruncationOffset(database.tornFile, batches, path)

    database.tornFile = undefined
    database.isOpen = true
    database.failure = null
    // LevelDB syncs everything when it opens a database.
    makeDurable(database)

    return new MemoryStore(path, {
      damage: () => database.damage,
      table: () => database.table,
      mostPerChunk: () => this.mostPerChunk,
      assertAlive,
      read: (isOfSnapshot, isBlocking = false) =>
        this.interceptRead?.({ database: name, isOfSnapshot, isBlocking, number: ++this.#reads }),
      write: async (operations, sync) => {
        assertAlive()
        await this.#write(name, database, operations, sync, assertAlive)
      },
      onClose: () => {
        database.isOpen = false
      },
    })
  }

  #make(name: string): void {
    if (this.#databases.has(name)) throw new Error(`${this.location}/${name} exists already`)
    const fresh = { unsynced: [], isOpen: false, failure: null, damage: null }
    this.#databases.set(name, { ...fresh, table: new SortedTable(), durable: new SortedTable() })
  }

  async #write(
    name: string,
    database: Database,
    operations: readonly BatchOperation[],
    sync: boolean,
    assertAlive: () => void,
  ): Promise<void> {
    if (database.failure !== null) throw database.failure

    try {
      const bytes = operations.reduce(
        (sum, each) => sum + each.key.length + (each.kind === 'put' ? each.value.length : 0),
        0,
      )
      const event = { database: name, sync, operations: operations.length, bytes }
      this.#writes++
      await this.intercept?.({ ...event, phase: 'write', number: this.#writes })
      assertAlive()
      if (this.capacityBytes !== Infinity && this.#usedBytes() + bytes > this.capacityBytes) throw diskError('ENOSPC')
      database.table.apply(operations)
      database.unsynced.push(operations)
      if (!sync) return

      this.#syncs++
      await this.intercept?.({ ...event, phase: 'sync', number: this.#syncs })
      assertAlive()
      makeDurable(database)
    } catch (err) {
      database.failure = err
      throw err
    }
  }

  #usedBytes(): number {
    let sum = 0
    for (const { table } of this.#databases.values()) sum += table.bytes
    return sum
  }

  #tamper(name: string, operation: BatchOperation): void {
    const database = this.#must(name)
    makeDurable(database)
    database.table.apply([operation])
    database.durable.apply([operation])
  }

  #below(path: string): readonly string[] {
    return [...this.#databases.keys()].filter((name) => name === path || name.startsWith(`${path}/`))
  }

  #must(name: string): Database {
    const database = this.#databases.get(name)
    if (database === undefined) throw new DatabaseMissingError(`${this.location}/${name}`)
    return database
  }
}

function makeDurable(database: Database): void {
  for (const batch of database.unsynced) database.durable.apply(batch)
  database.unsynced = []
}

function parentOf(name: string): string {
  const at = name.lastIndexOf('/')
  return at === -1 ? '' : name.slice(0, at)
}
