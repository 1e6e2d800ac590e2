/**
 * Terminal windows. xterm turns the bytes of a command into the text on a screen.
 *
 * - `TestWindow` runs commands in this process, which is much faster.
 * - `TestTerminal` has a shell in a pseudo-terminal, for keys and signals. `script` (util-linux) creates it, so that no
 *   native module is needed.
 */
import xterm from '@xterm/headless'
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { EventEmitter, once } from 'node:events'
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { delimiter, dirname, join } from 'node:path'
import { PassThrough, Writable } from 'node:stream'
import { fileURLToPath } from 'node:url'

import { checkTool } from '../../../test/support/tools.ts'
import { run } from '../src/index.ts'

const PROMPT = '$ '
const TIMEOUT_MS = 50_000
const BIN = fileURLToPath(new URL('../bin/pinset.js', import.meta.url))

/** Whether a `TestTerminal` can be created here. */
export const hasTerminal = checkTool('`script` of util-linux', hasScript())

export interface TerminalInit {
  readonly columns?: number
  readonly rows?: number
  readonly env?: Readonly<Record<string, string>>
  readonly cwd?: string
}

class Screen {
  readonly #terminal: InstanceType<typeof xterm.Terminal>
  readonly #events = new EventEmitter()

  constructor({ columns = 80, rows = 24 }: TerminalInit) {
    // A program ends its lines without a carriage return. The terminal adds it.
    this.#terminal = new xterm.Terminal({ cols: columns, rows, allowProposedApi: true, convertEol: true })
  }

  /** The visible text, without spaces at the end of lines and without empty lines at the end. */
  get text(): string {
    const { active } = this.#terminal.buffer
    const lines = Array.from({ length: this.#terminal.rows }, (_, row) =>
      active
        .getLine(active.baseY + row)
        ?.translateToString(true)
        .trimEnd(),
    )
    return lines.join('\n').trimEnd()
  }

  write(data: string | Uint8Array, done: () => void = () => {}): void {
    this.#terminal.write(data, () => {
      this.#events.emit('change')
      done()
    })
  }

  /** Resolves with the text when `isReached` returns true. */
  async until(isReached: (text: string) => boolean, timeoutMs = TIMEOUT_MS): Promise<string> {
    const signal = AbortSignal.timeout(timeoutMs)
    while (!isReached(this.text)) {
      try {
        await once(this.#events, 'change', { signal })
      } catch (error) {
        throw new Error(`the screen stays like this:\n${this.text}`, { cause: error })
      }
    }
    return this.text
  }
}

export class TestWindow {
  readonly #columns: number
  readonly #env: Readonly<Record<string, string>>
  #screen: Screen
  #interrupt = new AbortController()
  #keys = new PassThrough()

  constructor({ columns = 80, env = {} }: TerminalInit) {
    this.#columns = columns
    this.#env = env
    this.#screen = new Screen({ columns })
  }

  /**
   * Runs a command line without quotes on an empty screen.
   *
   * @returns the screen at its end.
   */
  async run(command: string): Promise<string> {
    const screen = new Screen({ columns: this.#columns })
    this.#screen = screen
    this.#interrupt = new AbortController()
    this.#keys = new PassThrough()
    const stream = new Writable({
      write(chunk: Uint8Array, _encoding, done) {
        screen.write(chunk)
        done()
      },
    })
    const output = Object.assign(stream, { isTTY: true, columns: this.#columns })
    const [, ...argv] = command.split(' ')
    await run(argv, {
      env: { HOME: '/nonexistent', ...this.#env },
      stdin: Object.assign(this.#keys, { isTTY: true }),
      stdout: output,
      stderr: output,
      interrupt: this.#interrupt.signal,
      loadPeer: () => import('@pinset/peer'),
    })
    await new Promise<void>((resolve) => screen.write('', resolve))
    return screen.text
  }

  until(isReached: (screen: string) => boolean): Promise<string> {
    return this.#screen.until(isReached)
  }

  type(keys: string): void {
    this.#keys.write(keys)
  }

  /** Ctrl-C */
  interrupt(): void {
    this.#interrupt.abort('SIGINT')
  }
}

export class TestTerminal implements AsyncDisposable {
  readonly #screen: Screen
  readonly #bin = mkdtempSync(join(tmpdir(), 'pinset-terminal-'))
  readonly #script: ChildProcess
  readonly #closed: Promise<void>

  private constructor({ columns = 80, rows = 24, env = {}, cwd }: TerminalInit) {
    this.#screen = new Screen({ columns, rows })
    symlinkSync(BIN, join(this.#bin, 'pinset'))
    const path = [this.#bin, dirname(process.execPath), process.env['PATH']].join(delimiter)
    this.#script = spawn('script', ['-qc', `stty cols ${columns} rows ${rows}; exec sh -i`, '/dev/null'], {
      stdio: ['pipe', 'pipe', 'inherit'],
      cwd,
      env: { HOME: '/nonexistent', TERM: 'xterm', PS1: PROMPT, SHELL: '/bin/sh', ...env, PATH: path },
    })
    this.#closed = new Promise((resolve) => this.#script.once('close', () => resolve()))
    this.#script.stdout?.on('data', (bytes: Uint8Array) => this.#screen.write(bytes))
  }

  static async open(init: TerminalInit = {}): Promise<TestTerminal> {
    const terminal = new TestTerminal(init)
    await terminal.until((screen) => screen === '$')
    return terminal
  }

  /** Sends keys: `\r` is Enter, `\x03` is Ctrl-C. */
  type(keys: string): void {
    this.#script.stdin?.write(keys)
  }

  /** Resolves with the text on the screen when `isReached` returns true. */
  until(isReached: (screen: string) => boolean, timeoutMs?: number): Promise<string> {
    return this.#screen.until(isReached, timeoutMs)
  }

  /** Closes the window, even if a command is running. */
  async close(): Promise<void> {
    this.#script.kill('SIGKILL')
    await this.#closed
    rmSync(this.#bin, { recursive: true, force: true })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }
}

function hasScript(): boolean {
  const { error, stdout } = spawnSync('script', ['--version'], { encoding: 'utf8' })
  return error === undefined && stdout.includes('util-linux')
}
