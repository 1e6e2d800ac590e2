/** A copy of a whole disk, like a copy of a data directory. */
import { type KeyValue } from '@pinset/storage'
import { MemoryDisk } from '@pinset/storage/testing'

export class DiskCopy {
  readonly location: string
  readonly #databases: ReadonlyMap<string, readonly KeyValue[]>

  private constructor(location: string, databases: ReadonlyMap<string, readonly KeyValue[]>) {
    this.location = location
    this.#databases = databases
  }

  /** Copies the data that reads return now. */
  static of(disk: MemoryDisk): DiskCopy {
    return new DiskCopy(disk.location, new Map(disk.databases().map((name) => [name, disk.records(name)])))
  }

  /** The same copy, but with the databases of these names from another copy. */
  with(other: DiskCopy, names: readonly string[]): DiskCopy {
    const databases = new Map(this.#databases)
    for (const name of names) databases.set(name, other.#databases.get(name) ?? [])
    return new DiskCopy(this.location, databases)
  }

  /** The record with this key. */
  record(name: string, key: Uint8Array): Uint8Array | undefined {
    return this.#databases.get(name)?.find((each) => Buffer.compare(each.key, key) === 0)?.value
  }

  /** Creates a disk with this content, safely written. */
  restore(): MemoryDisk {
    const disk = new MemoryDisk({ location: this.location })
    const environment = disk.mount()
    for (const [name, records] of this.#databases) {
      // Opening creates the database, and the crash closes it again.
      void environment.open(name, { create: true })
      for (const { key, value } of records) disk.putRecord(name, key, value)
    }
    disk.crash()
    return disk
  }
}
