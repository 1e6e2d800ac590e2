/** The list for `pinset state import`: a file, a compressed file, or standard input. */
import { createReadStream, type ReadStream } from 'node:fs'
import { mkdtemp, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'

import type { Context } from '../context.ts'
import { cannotRead, reading } from './read-files.ts'

export class ListFile implements AsyncDisposable {
  readonly #path: string
  readonly #bytes: number
  readonly #context: Context
  /** The path of the list or of its copy. */
  #source: string
  /** The directory of the copy. */
  #temporary: string | null = null
  #file: ReadStream | null = null

  private constructor(path: string, bytes: number, context: Context) {
    this.#path = path
    this.#source = path
    this.#bytes = bytes
    this.#context = context
  }

  /**
   * @param path - `-` is standard input.
   * @param options.again - the list will be read more than once. So read a copy, because a pipe has its content only once, and a file may change.
   */
  static async open(path: string, context: Context, { again }: { readonly again: boolean }): Promise<ListFile> {
    const bytes = path === '-' ? 0 : (await reading(path, () => stat(path))).size
    const list = new ListFile(path, bytes, context)
    if (again) await list.#copy()
    return list
  }

  async #copy(): Promise<void> {
    const { signal } = this.#context
    this.#temporary = await mkdtemp(join(tmpdir(), 'pinset-'))
    const copy = join(this.#temporary, 'list')
    try {
      await writeFile(copy, this.#read(), { signal })
      this.#source = copy
    } catch (error) {
      await this[Symbol.asyncDispose]()
      throw signal.aborted ? error : cannotRead(this.#path, error)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#temporary !== null) await rm(this.#temporary, { recursive: true, force: true })
  }

  /** How much of the file was read: `, 40% of the list`. Empty for standard input. */
  get share(): string {
    if (this.#bytes === 0 || this.#file === null) return ''
    return `, ${Math.floor((this.#file.bytesRead / this.#bytes) * 100)}% of the list`
  }

  /** Reads the list from its beginning. */
  async *chunks(): AsyncGenerator<Uint8Array> {
    try {
      yield* this.#path.endsWith('.gz') ? pipeline(this.#read(), createGunzip(), () => {}) : this.#read()
    } catch (error) {
      throw cannotRead(this.#path, error)
    }
  }

  async *#read(): AsyncGenerator<Uint8Array> {
    if (this.#source === '-') return yield* this.#context.io.stdin as AsyncIterable<Uint8Array>
    this.#file = createReadStream(this.#source)
    yield* this.#file
  }
}
