/** The process of the command line: streams, signals and exit code. */
import { tunePeerHeap } from '@pinset/resources'
import { createWriteStream, fstatSync } from 'node:fs'
import process from 'node:process'
import type { Writable } from 'node:stream'
import { isatty } from 'node:tty'

import { CommandError, exitCodeOf, STOP_SIGNALS } from './command-error.ts'
import type { Io } from './io.ts'
import { run } from './run.ts'
import { keepTicksFast } from './ticks.ts'

const SAME_SIGNAL_MS = 500

/** Runs the command line of this process, and then ends the process with its exit code. */
export async function main(): Promise<void> {
  const interrupt = listenForStop()

  // If a disk is nearly full, `process.stdout` writes only a part of the last text to a file, and reports no error.
  const stdout = fstatSync(1).isFile() ? createWriteStream('', { fd: 1, autoClose: false }) : process.stdout
  // After its window was closed, a terminal accepts no output. The command must still stop cleanly.
  process.stderr.on('error', () => {})

  const code = await run(process.argv.slice(2), {
    env: process.env,
    // Node.js creates this stream at its first use.
    get stdin() {
      return process.stdin
    },
    stdout,
    stderr: process.stderr,
    interrupt,
    loadPeer,
  })

  await flushed(stdout)
  await flushed(process.stderr)
  // A library may have left a timer, which would keep the process running.
  process.exit(code)
}

/** The first stop signal aborts the result, with its name as the reason. The second one ends the process. */
function listenForStop(): AbortSignal {
  const interrupt = new AbortController()
  const hasTerminal = [0, 1, 2].some(isatty)
  let firstMs: number | undefined

  for (const name of STOP_SIGNALS) {
    process.on(name, () => {
      // This signal means that the terminal window was closed. Without a terminal, ignore it, as `nohup` expects.
      if (name === 'SIGHUP' && !hasTerminal) return

      // A terminal and a parent process may both send the first signal.
      firstMs ??= performance.now()
      if (interrupt.signal.aborted && performance.now() - firstMs > SAME_SIGNAL_MS) process.exit(exitCodeOf(name))
      interrupt.abort(name)
    })
  }
  return interrupt.signal
}

/** @throws {CommandError} when the native database does not load on this system. */
async function loadPeer(): ReturnType<Io['loadPeer']> {
  keepTicksFast()

  await import('classic-level').catch((cause: unknown) => {
    const message = `a peer cannot run here, because its database does not load on ${process.platform} ${process.arch}; nothing was changed`
    const details = [
      ...String(cause).split('\n', 1),
      'Peers run on Linux and macOS (x64, arm64), and on Windows with Node.js for x64. On these systems, install Pinset again.',
      'On other systems, install Python, make and a C++ compiler. Then install Pinset without --ignore-scripts.',
      'Commands for a peer on another machine work here, with --api URL.',
    ]
    throw new CommandError(message, { cause, details })
  })

  const peer = await import('@pinset/peer')
  tunePeerHeap()
  return peer
}

function flushed(stream: Writable): Promise<void> {
  return new Promise((resolve) => {
    if (stream.destroyed || stream.writableEnded) resolve()
    else stream.write('', () => resolve())
  })
}
