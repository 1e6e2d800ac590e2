/** A list or a backup: a file, a compressed file, standard input, or a download. */
import { BACKUP_SIGNATURE, SourceError } from '@pinset/interface'
import { bytesText } from '@pinset/model'
import { createReadStream, type ReadStream } from 'node:fs'
import { mkdtemp, open, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { addAbortSignal, pipeline } from 'node:stream'
import { createGunzip } from 'node:zlib'

import type { Context } from '../context.ts'
import { cannotRead } from './read-files.ts'

export class ListFile implements AsyncDisposable {
  readonly #path: string
  readonly #context: Context
  /** The path of the list or of its copy. */
  #source: string
  /** The directory of the copy. */
  #temporary: string | undefined
  #bytes = 0
  #file: ReadStream | undefined
  /** The read that `isBackup` has begun. A pipe cannot begin again. */
  #begun: AsyncIterable<Uint8Array> | undefined

  /** @param path - `-` is standard input. */
  constructor(path: string, context: Context) {
    this.#path = path
    this.#source = path
    this.#context = context
  }

  /**
   * @param options.again - the list will be read more than once. So read a copy, because a pipe has its content only
   *   once, and a file may change.
   * @throws {CommandError} when the file is missing, or cannot be copied.
   */
  async open({ again }: { readonly again: boolean }): Promise<void> {
    const { signal } = this.#context
    const fail = (cause: unknown): Promise<never> => Promise.reject(cannotRead(this.#path, cause))
    if (this.#path !== '-') this.#bytes = (await stat(this.#path).catch(fail)).size
    if (!again) return

    await writeFile(await this.#useCopy(), this.#read(this.#path), { signal }).catch((error: unknown) => {
      throw signal.aborted ? error : cannotRead(this.#path, error)
    })
  }

  /**
   * Call this after `open`. A crash may leave a backup that is empty or has only zeros; then the name of the file
   * decides.
   */
  async isBackup(): Promise<boolean> {
    const chunks = this.chunks()
    const first = await chunks.next()
    const start = first.done === false ? [first.value] : []
    this.#begun = (async function* () {
      yield* start
      yield* chunks
    })()

    const byte = start[0]?.[0] ?? 0
    return byte === BACKUP_SIGNATURE.charCodeAt(0) || (byte === 0 && this.#path.endsWith('.backup'))
  }

  /**
   * Saves the whole list in a temporary file, because the peer would not wait for a source that asks for a pause. Call
   * this instead of `open`.
   *
   * @returns why the end of the list is missing, or undefined if the list is complete.
   * @throws {SourceError} when the source fails before its first byte.
   */
  async download(chunks: AsyncIterable<Uint8Array>): Promise<SourceError | undefined> {
    await using file = await open(await this.#useCopy(), 'a')
    try {
      for await (const chunk of chunks) {
        await file.appendFile(chunk)
        this.#bytes += chunk.length
        this.#context.progress.show(`read ${bytesText(this.#bytes)} of the list`)
      }
      return undefined
    } catch (error) {
      if (error instanceof SourceError && this.#bytes > 0) return error
      throw error
    }
  }

  async #useCopy(): Promise<string> {
    this.#temporary = await mkdtemp(join(tmpdir(), 'pinset-'))
    this.#source = join(this.#temporary, 'list')
    return this.#source
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#file?.destroy()
    if (this.#temporary !== undefined) await rm(this.#temporary, { recursive: true, force: true })
  }

  /**
   * How much of the file was read: `, 40% of the list`. Empty for standard input, and at the end, because reading is
   * ahead of the pins.
   */
  get share(): string {
    if (this.#file === undefined || this.#file.bytesRead >= this.#bytes) return ''
    return `, ${Math.floor((this.#file.bytesRead / this.#bytes) * 100)}% of the list`
  }

  /**
   * Reads the list from its beginning.
   *
   * @throws {CommandError} when the file cannot be read or decompressed.
   */
  async *chunks(): AsyncGenerator<Uint8Array> {
    const begun = this.#begun
    this.#begun = undefined
    if (begun !== undefined) return yield* begun
    try {
      yield* this.#path.endsWith('.gz') ? pipeline(this.#read(), createGunzip(), () => {}) : this.#read()
    } catch (error) {
      this.#context.signal.throwIfAborted()
      throw cannotRead(this.#path, error)
    }
  }

  async *#read(path = this.#source): AsyncGenerator<Uint8Array> {
    const { io, signal } = this.#context
    if (path === '-') {
      yield* addAbortSignal(signal, io.stdin)
    } else {
      this.#file = createReadStream(path)
      yield* addAbortSignal(signal, this.#file)
    }
  }
}
