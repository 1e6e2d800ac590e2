/**
 * Finds out whether the disk of the blocks works. A full or read-only disk works, because its blocks can still be read.
 *
 * Each check opens a file. This fails on a file system that has given up, and it does not wake a sleeping disk. After
 * an I/O error, and once a day, the check also writes and syncs the file, and reads it past the cache of the system.
 */
import { waitBriefly } from '@pinset/resources'
import { constants } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'

import { NodeError } from '../errors.ts'

/** The types of Node.js lack it. */
declare const WebAssembly: { readonly Memory: new (pages: { initial: 1; maximum: 1 }) => { buffer: ArrayBuffer } }

const { O_CREAT, O_DIRECT, O_RDONLY, O_WRONLY } = constants
const TEST_EVERY_MS = 24 * 3_600_000
const TEST_BYTES = 4096
/** A check waits this long for the disk. A later check reports the result. */
const WAIT_MS = 1_000
/** A sleeping or busy disk responds within this time. */
const HANG_MS = 60_000
/** These errors say nothing against the disk. EINVAL: the file system cannot read past its cache. */
const HARMLESS = new Set('ENOSPC EDQUOT EROFS EACCES EPERM ENOENT EINVAL EMFILE ENFILE ENOMEM'.split(' '))

export interface DiskCheckInit {
  readonly directory: string
  /**
   * Called when the disk works again after a failed check. Open the store again, because its open files may stay
   * broken.
   */
  readonly onRecovered: (err: unknown) => void
  /** @default one minute */
  readonly hangMs?: number
}

export class DiskCheck {
  readonly #init: DiskCheckInit
  readonly #path: string
  /** One test runs at a time, so a disk that hangs blocks only one thread. */
  #running: { readonly sinceMs: number; readonly waiting: Promise<unknown> } | undefined
  #nextTestMs = 0
  #failure: NodeError | undefined

  constructor(init: DiskCheckInit) {
    this.#init = init
    this.#path = join(init.directory, 'disk-check')
  }

  /** Call this after an I/O error. The next check tests the disk. */
  suspect(): void {
    this.#nextTestMs = 0
  }

  /**
   * Resolves within a second, unless the disk is known to fail.
   *
   * @throws {NodeError} while the disk fails or hangs.
   */
  async check(): Promise<void> {
    if (this.#running === undefined) {
      const test = this.#test().finally(() => {
        this.#running = undefined
      })
      this.#running = { sinceMs: performance.now(), waiting: waitBriefly(test, WAIT_MS) }
    }

    const { sinceMs, waiting } = this.#running
    if (performance.now() - sinceMs > (this.#init.hangMs ?? HANG_MS)) throw this.#error('it hangs')
    await waiting
    if (this.#failure !== undefined) throw this.#failure
  }

  async #test(): Promise<void> {
    const isDue = this.#failure !== undefined || performance.now() >= this.#nextTestMs
    if (isDue) this.#nextTestMs = performance.now() + TEST_EVERY_MS

    for (const step of isDue ? [write, read] : [look]) {
      const err = await step(this.#path).catch((err: unknown) => err as NodeJS.ErrnoException)
      if (err?.syscall !== undefined && !HARMLESS.has(err.code ?? '')) {
        this.#failure = this.#error(err.code)
        return
      }
    }

    if (this.#failure !== undefined) this.#init.onRecovered(this.#failure)
    this.#failure = undefined
  }

  #error(reason = 'unknown error'): NodeError {
    return new NodeError(
      `the disk of ${this.#init.directory} does not work (${reason}); stop the peer, and mount the disk again or replace it`,
    )
  }
}

async function look(path: string): Promise<undefined> {
  await (await open(path)).close()
}

/** Does not truncate the file, so it needs no new space on a full disk. */
async function write(path: string): Promise<undefined> {
  await using file = await open(path, O_WRONLY | O_CREAT)
  await file.write(Buffer.alloc(TEST_BYTES, String(Date.now())))
  await file.datasync()
}

async function read(path: string): Promise<undefined> {
  // O_DIRECT needs aligned memory, which a Buffer does not promise.
  const { buffer } = new WebAssembly.Memory({ initial: 1, maximum: 1 })
  await using file = await open(path, O_RDONLY | O_DIRECT)
  await file.read(new Uint8Array(buffer, 0, TEST_BYTES))
}
