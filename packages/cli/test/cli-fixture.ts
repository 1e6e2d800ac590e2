/** Runs commands in this process, with an API and a fake cluster. */
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'
import { PassThrough, Readable, Writable } from 'node:stream'

import { isRoot } from '../../../test/tools.ts'
import type { ApiFixture } from '../../api/test/api-fixture.ts'
import { LOCAL_TOKEN } from '../../api/test/fake-users.ts'
import { hasPeer } from '../../peer/src/repo/config.ts'
import { lockDirectory } from '../../storage/src/lock.ts'
import type { Io, PeerModule } from '../src/index.ts'
import { run } from '../src/index.ts'

const NOBODY = 65_534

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
  readonly terminal?: boolean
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
      options.stdoutFd === undefined ? {} : { fd: options.stdoutFd },
    ),
    stderr: Object.assign(
      stderr,
      options.terminal === true ? { isTTY: true, columns: 120 } : {},
      options.stderrFd === undefined ? {} : { fd: options.stderrFd },
    ),
    interrupt: options.interrupt ?? new AbortController().signal,
    loadPeer: async () => ({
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

/** Runs commands with the API of the fixture, as an administrator. */
export function against(
  fixture: Pick<ApiFixture, 'url'>,
): (argv: readonly string[], options?: RunOptions) => Promise<Ran> {
  return (argv, options = {}) =>
    runCommand(argv, { ...options, env: { PINSET_API: fixture.url, PINSET_TOKEN: LOCAL_TOKEN, ...options.env } })
}

/** Makes this process the running peer of a data directory, until the result is disposed. */
export async function actAsPeer(directory: string, api: string): Promise<AsyncDisposable> {
  const lock = await lockDirectory(directory)
  await writeFile(join(directory, 'local.token'), `${LOCAL_TOKEN}\n`)
  await writeFile(join(directory, 'run.json'), JSON.stringify({ pid: process.pid, api }))
  return { [Symbol.asyncDispose]: () => lock.release() }
}

/**
 * Runs a test as a user for whom the permissions of files count, with an empty directory of this user. Root becomes
 * `nobody` meanwhile.
 *
 * `nobody` may be unable to read the repository and the temporary directory of root. So the test must not load files
 * from there.
 */
export async function withoutRoot(test: (directory: string) => Promise<void>): Promise<void> {
  await using stack = new AsyncDisposableStack()
  if (isRoot) {
    process.seteuid?.(NOBODY)
    stack.defer(() => process.seteuid?.(0))
  }
  const directory = await mkdtemp(join(isRoot ? '/tmp' : tmpdir(), 'pinset-user-'))
  stack.defer(() => rm(directory, { recursive: true }))
  await test(directory)
}

export function jsonLines(ran: Ran): Record<string, unknown>[] {
  return ran.stdout
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as Record<string, unknown>)
}
