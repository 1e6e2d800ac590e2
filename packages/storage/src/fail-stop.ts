/**
 * After the first failed write, nothing more is written (P10): a second sync may succeed although data is lost.
 *
 * A failed write was never acknowledged, so the database can be opened again: `open` checks it, and writes what it
 * finds to new files. After a read that has found damage, that part must not be used again.
 */
import { CorruptError, DamagedStateError, DataLossError, isErrno, messageOf } from '@pinset/interface'

import { DatabaseGoneError, StorageFailedError } from './errors.ts'

type Failure = StorageFailedError | DataLossError | DamagedStateError
type Part = 'log' | 'state'

export class FailStop {
  readonly #location: string
  #failure: Failure | null = null
  #listener: ((failure: Failure) => void) | null = null

  constructor(location: string) {
    this.#location = location
  }

  /** True if a write has failed, and the database may be opened again: it is neither damaged nor gone. */
  get hasFailedWrite(): boolean {
    return this.#failure instanceof StorageFailedError && !(this.#failure.cause instanceof DatabaseGoneError)
  }

  /** Calls `listener` after the first failure, or at once if there was one. */
  onFailure(listener: (failure: Failure) => void): void {
    this.#listener = listener
    if (this.#failure !== null) listener(this.#failure)
  }

  /** @throws the first failure, if there was one. */
  check(): void {
    if (this.#failure !== null) throw this.#failure
  }

  /** A write failed. Returns the error to throw. */
  writeFailed(what: string, cause: unknown): Failure {
    const why = `cannot write ${what} in ${this.#location}: ${messageOf(cause)}`
    return this.fail(new StorageFailedError(`${why}; this peer is read-only until ${describeRemedy(cause)}`, { cause }))
  }

  /** Returns the result of a read. If the read has found damage, nothing more is written. */
  async guard<Value>(part: Part, reading: Promise<Value>): Promise<Value> {
    try {
      return await reading
    } catch (err) {
      throw this.readFailed(part, err)
    }
  }

  /** Returns the error to throw. */
  readFailed(part: Part, err: unknown): unknown {
    const Loss = part === 'state' ? DamagedStateError : DataLossError
    return err instanceof CorruptError ? this.fail(new Loss(err.message, { cause: err })) : err
  }

  /** Refuses all writes from now on. Returns the first failure. */
  fail(failure: Failure): Failure {
    if (this.#failure === null) {
      this.#failure = failure
      this.#listener?.(failure)
    }
    return this.#failure
  }
}

/** Completes "this peer is read-only until …". */
function describeRemedy(cause: unknown): string {
  if (cause instanceof DatabaseGoneError) return 'you restart it. First check that its directory has the right data'
  return isOutOfSpace(cause) ? 'there is room. Free some disk space' : 'its disk works again. Check the disk'
}

/** Whether a write has failed because the disk is full. */
export function isOutOfSpace(err: unknown): boolean {
  return isErrno(err, 'ENOSPC', 'EDQUOT')
}
