/**
 * Runs the deterministic simulator with one seed, many seeds, or for some minutes. After a failure it prints the
 * command that repeats it.
 */
import { parseCommandLine, usage, UsageError } from '../../simulation/simulator/command-line.ts'
import { carryOutRequest } from '../../simulation/simulator/command.ts'
import { Interruption } from '../../simulation/simulator/interruption.ts'

const interruption = new Interruption({ now: () => performance.now(), endAtOnce: () => process.exit(130) })
// End when the reader of the output has ended, as `head` does.
process.stdout.on('error', (error: NodeJS.ErrnoException) => process.exit(error.code === 'EPIPE' ? 0 : 1))

const { isTTY } = process.stderr
const clearLine = isTTY ? '\r\x1b[K' : ''

try {
  const request = parseCommandLine(process.argv.slice(2))
  if (request === null) {
    process.stdout.write(usage)
  } else {
    if (!request.single || request.shrink) {
      // A single run blocks the event loop and has no results before its end, so signals end it at once.
      for (const signal of ['SIGINT', 'SIGTERM'] as const) {
        process.on(signal, () => interruption.heard())
      }
    }
    const passed = await carryOutRequest(request, {
      out: (text) => process.stdout.write(`${text}\n`),
      err: (text) => process.stderr.write(`${clearLine}${text}\n`),
      progress: isTTY ? (text) => process.stderr.write(`${clearLine}${text}`) : null,
      signal: interruption.signal,
    })
    process.exitCode = passed ? (interruption.signal.aborted ? 130 : 0) : 1
  }
} catch (error) {
  if (!(error instanceof UsageError)) {
    throw error
  }
  process.stderr.write(`simulate: ${error.message}\n`)
  process.exitCode = 2
}
