/**
 * Large blocks as files: `<directory>/<last two digits of the name>/<name>`.
 *
 * - A file gets its name only after its bytes are on disk, so a crash never leaves a damaged block.
 * - After `sync`, the names of all files are on disk too.
 */
import { mkdir, open, opendir, readdir, readFile, rename, rm, stat, unlink } from 'node:fs/promises'
import { join } from 'node:path'

const NAME = /^[0-9a-f]+$/

export class BlockFiles {
  readonly #directory: string
  /** Directories with new names that may not be on disk yet. */
  #unsynced = new Set<string>()
  #syncing: Promise<void> = Promise.resolve()
  #temporaryNames = 0

  constructor(directory: string) {
    this.#directory = directory
  }

  async open(): Promise<void> {
    // Files of writes that a crash has interrupted.
    await rm(join(this.#directory, 'new'), { recursive: true, force: true })
    await mkdir(join(this.#directory, 'new'), { recursive: true })
    this.#unsynced.add(this.#directory)
  }

  async get(name: string): Promise<Uint8Array | undefined> {
    return await readFile(this.#path(name)).catch(undefinedIfMissing)
  }

  async size(name: string): Promise<number | undefined> {
    const found = await stat(this.#path(name)).catch(undefinedIfMissing)
    return found?.size
  }

  async write(name: string, bytes: Uint8Array): Promise<void> {
    const temporary = join(this.#directory, 'new', String((this.#temporaryNames += 1)))
    const path = this.#path(name)
    try {
      const file = await open(temporary, 'wx')
      try {
        await file.writeFile(bytes) // `write` may write only a part, for example when the disk becomes full
        await file.datasync()
      } finally {
        await file.close()
      }
      await rename(temporary, path).catch(async (err: unknown) => {
        undefinedIfMissing(err)
        await mkdir(join(path, '..'), { recursive: true }) // for the first file of this directory
        this.#unsynced.add(this.#directory)
        await rename(temporary, path)
      })
    } catch (err) {
      await rm(temporary, { force: true }).catch(() => {}) // the disk may be full
      throw err
    }
    this.#unsynced.add(join(path, '..'))
  }

  /** Resolves when the names of all written files are on disk. Callers that wait at the same time share the work. */
  async sync(): Promise<void> {
    const before = this.#syncing
    this.#syncing = (async () => {
      await before.catch(() => {}) // the earlier callers get the error, and the directories are synced again
      const directories = this.#unsynced
      this.#unsynced = new Set()
      try {
        await Promise.all([...directories].map(syncDirectory))
      } catch (err) {
        for (const directory of directories) this.#unsynced.add(directory)
        throw err
      }
    })()
    await this.#syncing
  }

  async delete(name: string): Promise<void> {
    await unlink(this.#path(name)).catch(undefinedIfMissing)
  }

  /** The names of all files, in any order. */
  async *names(): AsyncGenerator<string> {
    for (const shard of await readdir(this.#directory)) {
      if (shard.length !== 2) continue
      for await (const { name } of await opendir(join(this.#directory, shard))) if (NAME.test(name)) yield name
    }
  }

  #path(name: string): string {
    return join(this.#directory, name.slice(-2), name)
  }
}

function undefinedIfMissing(err: unknown): undefined {
  if ((err as { readonly code?: unknown }).code === 'ENOENT') return undefined
  throw err
}

async function syncDirectory(directory: string): Promise<void> {
  const handle = await open(directory, 'r')
  try {
    await handle.sync()
  } finally {
    await handle.close()
  }
}
