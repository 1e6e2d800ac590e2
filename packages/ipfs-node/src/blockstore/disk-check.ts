/**
 * Finds out whether the disk of the blocks works. A full or read-only disk works, because its blocks can still be read.
 * It has only a write error.
 *
 * Each check opens a file. This fails on a file system that has shut down after errors, and it does not wake a sleeping
 * disk. After an I/O error, and once a day, the check also writes and syncs the file, and reads it with direct I/O.
 */
import { isErrno } from '@pinset/interface'
import { HANG_MS, TEST_WRITE_BYTES, WriteCheck } from '@pinset/ipfs-connector'
import { waitBriefly } from '@pinset/resources'
import { randomBytes } from 'node:crypto'
import { constants } from 'node:fs'
import { open, rm, statfs, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

import { NodeError } from '../errors.ts'

/** The type declarations of Node.js lack this global. */
declare const WebAssembly: { readonly Memory: new (pages: { initial: 1; maximum: 1 }) => { buffer: ArrayBuffer } }

const { O_CREAT, O_DIRECT, O_RDONLY, O_WRONLY } = constants
const TEST_EVERY_MS = 24 * 3_600_000
const TEST_BYTES = 4096
/** A check waits this long for the disk. A later check reports the result. */
const WAIT_MS = 1_000
/** These errors do not mean that the disk is broken. EINVAL: the file system has no direct I/O. */
const HARMLESS = new Set('ENOSPC EDQUOT EROFS EACCES EPERM ENOENT EINVAL EMFILE ENFILE ENOMEM'.split(' '))
/** The block store leaves much more space free. If less is free, other files have filled the disk. */
const MIN_FREE_BYTES = 16 << 20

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
  readonly #writes = new WriteCheck(() =>
    this.testWrite().then(
      () => undefined,
      (err: NodeJS.ErrnoException) =>
        isErrno(err, 'EMFILE', 'ENFILE', 'ENOMEM') ? Promise.reject(err) : this.#explainWrite(err.code),
    ),
  )
  #nextTestMs = 0
  #failure: NodeError | undefined

  constructor(init: DiskCheckInit) {
    this.#init = init
    this.#path = join(init.directory, 'disk-check')
  }

  /** Call this after an I/O error. The next check tests the disk. */
  suspect(): void {
    this.#nextTestMs = 0
    this.#writes.suspect()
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

  /** See `IpfsState.writeError`. */
  async findWriteError(): Promise<string | undefined> {
    // A test write must not take the last bytes of a disk, which the log may need.
    const { bavail, bsize } = await statfs(this.#init.directory)
    return bavail * bsize < MIN_FREE_BYTES ? this.#explainWrite('ENOSPC') : await this.#writes.check()
  }

  /**
   * Creates and syncs a file, as for a new pack.
   *
   * @throws the error of the system.
   */
  async testWrite(): Promise<void> {
    const path = join(this.#init.directory, 'write-check')
    try {
      await writeFile(path, randomBytes(TEST_WRITE_BYTES), { flush: true })
    } finally {
      await rm(path, { force: true })
    }
  }

  #explainWrite(code = 'unknown error'): string {
    const disk = `the disk of ${this.#init.directory}`
    if (code === 'ENOSPC') return `${disk} is full; free some space there`
    if (code === 'EDQUOT') return `the quota on ${disk} is used up; raise it, or free some space there`
    if (code === 'EROFS') return `${disk} is read-only; stop the peer, check the file system, and mount it again`
    return `${disk} refuses writes (${code}); check the disk and the permissions of this folder`
  }

  async #test(): Promise<void> {
    const isDue = this.#failure !== undefined || performance.now() >= this.#nextTestMs
    if (isDue) this.#nextTestMs = performance.now() + TEST_EVERY_MS

    for (const step of isDue ? [write, read] : [openAndClose]) {
      const err = await step(this.#path).catch((err: unknown) => err as NodeJS.ErrnoException)
      if (err !== undefined && step === write) this.#writes.suspect()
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

async function openAndClose(path: string): Promise<undefined> {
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
