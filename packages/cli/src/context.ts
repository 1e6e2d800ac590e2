/** The global options, the client for the API, and the output. Every command uses them. */
import { createClient, type Fetch, type PinsetClient } from '@pinset/client'
import { obstacleTexts } from '@pinset/model'
import { once } from 'node:events'

import { CommandError, DISK_FULL, OutputClosedError } from './command-error.ts'
import { fetchOverHttp } from './connection/http.ts'
import { dataDirectoryOf, targetOf } from './connection/target.ts'
import type { Io } from './io.ts'
import { PinNames } from './options/pin-names.ts'
import { quorumText, visible, visibleJson, visibleJsonLines } from './output/format.ts'
import { ProgressLine } from './output/progress-line.ts'
import { type Column, tableLines, wrapped } from './output/table.ts'

const EXPLAIN_AFTER_MS = 3000

export interface GlobalOptions {
  readonly data?: string
  readonly api?: string
  readonly json?: boolean
  /** In milliseconds. */
  readonly timeout?: number
  /** Only commands for pins have this option. Empty: the administrators. */
  readonly owner?: string
}

/**
 * What a command does when nobody reads its output any more, as in `pinset … | head`.
 *
 * - `continue`: it finishes its work without output, and ends with its usual exit code.
 * - `end`: it only prints, so it ends at once with 0.
 * - `fail`: its output is a backup or a secret, which is lost.
 */
export type OnClosedOutput = 'continue' | 'end' | 'fail'

/** The surroundings of one command. It connects to the peer only when the command first needs it. */
export class Context {
  readonly io: Io
  readonly progress: ProgressLine
  /** When the command began, in Unix milliseconds. */
  readonly startMs = Date.now()

  /** These two are set after the command line was parsed, before the command runs. */
  options: GlobalOptions = {}
  onClosedOutput: OnClosedOutput = 'continue'
  /** Applied to notes and errors. A command that sends a token to an outside server sets it. */
  hideSecrets = (text: string): string => text

  #signal: AbortSignal | undefined
  #client: PinsetClient | undefined
  #names: PinNames | undefined
  #hasWarned = false
  /** Why nothing more can be written to standard output. */
  #outputError: Error | undefined

  constructor(io: Io) {
    this.io = io
    this.progress = new ProgressLine(io.stderr)
    io.stdout.on('error', (error) => {
      this.#outputError ??= explainOutputError(error, io.stdout)
    })
  }

  get json(): boolean {
    return this.options.json === true
  }

  get elapsedMs(): number {
    return Math.max(0, Date.now() - this.startMs)
  }

  /** A person reads the output: it goes to a terminal, and is not JSON. */
  get isTerminal(): boolean {
    return !this.json && this.io.stdout.isTTY === true
  }

  /** The absolute path of the data directory, which may not exist. */
  get directory(): string {
    return dataDirectoryOf(this.options, this.io.env)
  }

  /** Aborted when the user interrupts the command or `--timeout` is over. */
  get signal(): AbortSignal {
    const { timeout } = this.options
    this.#signal ??=
      timeout === undefined ? this.io.interrupt : AbortSignal.any([this.io.interrupt, AbortSignal.timeout(timeout)])
    return this.#signal
  }

  /** The value of `--timeout` for messages, such as `30 s`. */
  get timeoutText(): string {
    return this.options.timeout === undefined ? 'some minutes' : `${this.options.timeout / 1000} s`
  }

  /**
   * The client for the peer of this command. Each request ends with `signal`.
   *
   * @throws {CommandError} when no such peer runs.
   */
  get client(): PinsetClient {
    this.#client ??= this.connect()
    return this.#client
  }

  /** Finds pins on this peer. */
  get names(): PinNames {
    this.#names ??= new PinNames(this, this.client)
    return this.#names
  }

  /**
   * Looks for the peer again, which may have restarted, and returns a new client for it.
   *
   * @param options - may name another peer than the global options.
   * @throws {CommandError} when no peer runs in the data directory, or the address of the API is malformed.
   */
  connect(options: Pick<GlobalOptions, 'data' | 'api'> = this.options): PinsetClient {
    const { fetch: send = fetchOverHttp, ...target } = targetOf(options, this.io.env)
    const fetch: Fetch = async (url, { signal, ...init }) => {
      const reply = await send(url, { ...init, signal: signal ? AbortSignal.any([signal, this.signal]) : this.signal })
      if (reply.ok && reply.headers.get('x-pinset-stale') !== null) this.#warnOfStaleState()
      return reply
    }

    const client = createClient({ ...target, fetch })
    if (this.progress.isShown) setTimeout(() => void this.#explainWaiting(client), EXPLAIN_AFTER_MS).unref()
    return client
  }

  #warnOfStaleState(): void {
    if (this.#hasWarned) return

    this.#hasWarned = true
    this.note(
      'warning: this peer could not catch up with a leader, so the result may be out of date; see `pinset cluster status`, or ask another peer',
    )
  }

  /** Names the peers that are missing or stuck, because changes wait for them. */
  async #explainWaiting(client: PinsetClient): Promise<void> {
    const status = await client.cluster().catch(() => undefined)
    if (status?.relation !== 'member') return

    const [ownObstacle] = obstacleTexts(status.members.filter(({ peerId }) => peerId === status.peerId))
    const reason = status.quorum.reachable < status.quorum.size ? quorumText(status) : ownObstacle
    if (reason !== undefined) this.note(`still waiting: ${reason}`)
  }

  /**
   * Writes to standard output, and waits while its buffer is full. For a closed output, see `OnClosedOutput`.
   *
   * @throws {CommandError} when the write fails, for example on a full disk.
   */
  async write(chunk: string | Uint8Array, onWritten?: () => void): Promise<void> {
    const { stdout } = this.io
    if (this.#outputError !== undefined || stdout.destroyed) {
      return this.#handle(this.#outputError ?? new OutputClosedError())
    }

    const write = (): boolean => stdout.write(chunk, onWritten)
    if (stdout.isTTY === true ? this.progress.above(write) : write()) return

    try {
      await once(stdout, 'drain', { signal: this.io.interrupt })
    } catch (error) {
      this.#handle(this.#outputError ?? error)
    }
  }

  /** Waits until everything is written. Throws the same errors as `write`. */
  async flush(): Promise<void> {
    const { stdout } = this.io
    if (stdout.writableLength > 0) await new Promise((resolve) => stdout.write('', resolve))
    // A stream reports its error a moment after the write.
    await new Promise((resolve) => setImmediate(resolve))
    if (this.#outputError !== undefined) this.#handle(this.#outputError)
  }

  #handle(error: unknown): void {
    if (!(error instanceof OutputClosedError) || this.onClosedOutput === 'end') throw error
    if (this.onClosedOutput === 'fail') {
      throw new CommandError('the output was closed before its end; send it to a file, or to a program that reads all')
    }
  }

  /** Prints a result: with `--json` as one line of JSON, otherwise as text. */
  async print(json: unknown, text: string): Promise<void> {
    await (this.json ? this.printJson(json) : this.write(`${wrapped(text, this.io.stdout)}\n`))
  }

  async printJson(json: unknown): Promise<void> {
    await this.write(`${visibleJson(json)}\n`)
  }

  /** Prints lines of JSON without parsing them, many in each write. */
  async printJsonLines(batches: AsyncIterable<readonly string[]>): Promise<void> {
    for await (const batch of batches) await this.write(`${visibleJsonLines(batch)}\n`)
  }

  /** Builds only the form that is printed, because a list may have millions of values. */
  async printAll<Value>(
    values: AsyncIterable<Value> | Iterable<Value>,
    toJson: (value: Value) => unknown,
    toText: (value: Value) => string = String,
  ): Promise<void> {
    for await (const value of values) {
      await (this.json ? this.printJson(toJson(value)) : this.print(null, toText(value)))
    }
  }

  /**
   * Prints rows as `tableLines` formats them, also with `--json`.
   *
   * @param ifEmpty - a note instead of a table without rows.
   */
  async printTable<Row>(columns: readonly Column<Row>[], rows: readonly Row[], ifEmpty?: string): Promise<void> {
    if (rows.length === 0 && ifEmpty !== undefined) return this.note(ifEmpty)
    for (const line of tableLines(columns, rows, this.io.stdout)) await this.write(`${line}\n`)
  }

  /** Prints a line for people on standard error. */
  note(text: string): void {
    this.progress.above(() => this.io.stderr.write(`${wrapped(visible(this.hideSecrets(text)), this.io.stderr)}\n`))
  }
}

function explainOutputError(error: NodeJS.ErrnoException, { isTTY }: Io['stdout']): Error {
  if (error.code === 'EPIPE' || isTTY === true) return new OutputClosedError()

  const reason = error.code === 'ENOSPC' ? DISK_FULL : error.message
  return new CommandError(`cannot write the output: ${reason}`, { cause: error })
}
