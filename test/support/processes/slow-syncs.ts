/** Delays the syncs of running processes, as a slow or hanging disk would. Needs strace, and the right to attach it. */
import { spawn } from 'node:child_process'
import { once } from 'node:events'

import { until } from './spawned-cluster.ts'

/** Longer than any test. */
export const HANGING_MS = 600_000

/** Resolves when the delay is in force. Disposing the result ends it, also for the syncs that wait. */
export async function delaySyncs(pids: readonly number[], delayMs: number): Promise<AsyncDisposable> {
  const fault = ['-e', 'trace=fsync,fdatasync', '-e', `inject=fsync,fdatasync:delay_enter=${delayMs}ms`]
  const targets = pids.flatMap((pid) => ['-p', String(pid)])
  const strace = spawn('strace', ['-f', ...targets, ...fault], { stdio: ['ignore', 'ignore', 'pipe'] })
  const ended = once(strace, 'exit')

  let output = ''
  strace.stderr.setEncoding('utf8').on('data', (text: string) => {
    output += text
  })
  await until('strace has attached', async () => pids.every((pid) => output.includes(`${pid} attached`)))

  return {
    async [Symbol.asyncDispose]() {
      strace.kill('SIGKILL')
      await ended
    },
  }
}
