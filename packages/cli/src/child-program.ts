/** Runs another program, and ends it with everything that it has started. */
import { attempt } from '@pinset/model'
import childProcess from 'node:child_process'
import { once } from 'node:events'
import { constants } from 'node:os'
import process from 'node:process'
import type { Readable } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'

import { CommandError } from './command-error.ts'

/** The exit codes of shells. */
const NOT_FOUND = 127
const NOT_EXECUTABLE = 126

export interface RunningProgram {
  /** The exit code, or 128 + N if signal N has ended the program. Rejects if it could not be started. */
  readonly ended: Promise<number>
  /** Resolves when nothing of the program runs any more. Sends SIGTERM, and SIGKILL after this time. */
  stop(killAfterMs: number): Promise<void>
}

/** The program gets no input, and writes to the output of this process. */
export function runProgram(words: readonly string[], env: NodeJS.ProcessEnv): RunningProgram {
  const [file = '', ...args] = words
  // With a process group of its own, signals also reach the programs that a shell has started. All of them inherit the pipe.
  const child = childProcess.spawn(file, args, { env, detached: true, stdio: ['ignore', 'inherit', 'inherit', 'pipe'] })
  const ended = new Promise<number>((resolve, reject) => {
    child.once('error', (error: NodeJS.ErrnoException) => reject(startError(file, error)))
    child.once('exit', (code, signal) => resolve(code ?? 128 + (signal === null ? 0 : constants.signals[signal])))
  })
  ended.catch(() => {}) // The caller may have stopped waiting.
  const pipe = child.stdio[3] as Readable
  const allEnded = once(pipe.resume(), 'close').catch(() => {})
  const kill = (): void => signalGroup(child.pid, 'SIGKILL')
  process.once('exit', kill)
  return {
    ended,
    async stop(killAfterMs) {
      if (child.exitCode === null && child.signalCode === null) {
        const end = (): void => signalGroup(child.pid, 'SIGTERM')
        end()
        // Before a shell ended, it may have started another program.
        void ended.then(end, end)
        await Promise.race([allEnded, sleep(killAfterMs, undefined, { ref: false })])
        kill()
        await ended.catch(() => {})
      }
      process.off('exit', kill)
    },
  }
}

function signalGroup(id: number | undefined, signal: NodeJS.Signals): void {
  // This fails if the program has ended.
  if (id !== undefined) attempt(() => process.kill(-id, signal))
}

function startError(file: string, error: NodeJS.ErrnoException): CommandError {
  if (error.code === 'ENOENT')
    return new CommandError(`there is no program ${file}; check its name`, { cause: error, exitCode: NOT_FOUND })
  return new CommandError(`cannot run ${file}: ${error.message}`, { cause: error, exitCode: NOT_EXECUTABLE })
}
