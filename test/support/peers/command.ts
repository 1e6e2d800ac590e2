/** Runs the command line in this process. */
import { hasPeer } from '@pinset/peer'
import { PassThrough, Readable, Writable } from 'node:stream'

import { type Io, type PeerModule, run } from '../../../packages/cli/src/index.ts'

export interface Ran {
  readonly code: number
  readonly stdout: string
  readonly stderr: string
}

export interface RunOptions {
  readonly env?: Readonly<Record<string, string>>
  readonly stdin?: string
  readonly interrupt?: AbortSignal
  readonly peer?: Partial<PeerModule>
  /** The file descriptor of standard output, if the shell sends the output to a file. */
  readonly stdoutFd?: number
  readonly stderrFd?: number
  /** Standard error is a terminal. */
  readonly terminal?: boolean
  readonly isOutputTerminal?: boolean
  /** Writes to standard output fail, as after the end of `head`. */
  readonly isOutputClosed?: boolean
  /** Called for each write to standard output. */
  readonly onOutput?: (text: string) => void
  /** Called for each write to standard error. */
  readonly onNote?: (text: string) => void
}

export async function runCommand(argv: readonly string[], options: RunOptions = {}): Promise<Ran> {
  const out: Buffer[] = []
  const err: Buffer[] = []
  const collect = (chunks: Buffer[], told?: (text: string) => void): Writable =>
    new Writable({
      write(chunk: Buffer, _encoding, done) {
        chunks.push(Buffer.from(chunk))
        told?.(chunk.toString())
        done()
      },
    })
  const stderr = collect(err, options.onNote)
  const closed = new Writable({
    write: (_chunk, _encoding, done) => done(Object.assign(new Error('write EPIPE'), { code: 'EPIPE' })),
  })
  const io: Io = {
    env: { HOME: '/nonexistent', ...options.env },
    stdin: options.stdin === undefined ? new PassThrough() : Readable.from([Buffer.from(options.stdin)]),
    stdout: Object.assign(
      options.isOutputClosed === true ? closed : collect(out, options.onOutput),
      options.isOutputTerminal === true ? { isTTY: true, columns: 200 } : {},
      options.stdoutFd === undefined ? {} : { fd: options.stdoutFd },
    ),
    stderr: Object.assign(
      stderr,
      options.terminal === true ? { isTTY: true, columns: 120 } : {},
      options.stderrFd === undefined ? {} : { fd: options.stderrFd },
    ),
    interrupt: options.interrupt ?? new AbortController().signal,
    loadPeer: async () => ({
      checkBackupFile: unexpected,
      hasPeer,
      initPeer: unexpected,
      startPeer: unexpected,
      recoverCluster: unexpected,
      readBackupPins: unexpected as never,
      salvageBackup: unexpected as never,
      salvageBlocks: unexpected,
      salvagePins: unexpected,
      ...options.peer,
    }),
  }
  const code = await run(argv, io)
  return { code, stdout: Buffer.concat(out).toString(), stderr: Buffer.concat(err).toString() }
}

async function unexpected(): Promise<never> {
  throw new Error('this command makes or runs no peer')
}

export function jsonLines(ran: Ran): Record<string, unknown>[] {
  return ran.stdout
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as Record<string, unknown>)
}
