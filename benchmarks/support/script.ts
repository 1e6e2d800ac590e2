/** What the benchmarks with real processes share: their programs, their end, and their output. */
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

import { PINSET } from '../../test/support/processes/spawned-cluster.ts'
import { findBaseline } from './baseline.ts'

/**
 * The programs to measure, by their title.
 *
 * @param baseline - see `findBaseline`.
 */
export function findPrograms(baseline: string | undefined): ReadonlyMap<string, string> {
  return new Map([...(baseline === undefined ? [] : [['baseline', findBaseline(baseline)] as const]), ['now', PINSET]])
}

/**
 * Gives `work` a temporary directory, and a stack for its processes. Removes both at the end, also after Ctrl-C, which
 * then ends this program.
 */
export async function withCleanUp<Result>(
  work: (stack: AsyncDisposableStack, directory: string) => Promise<Result>,
): Promise<Result> {
  await using stack = new AsyncDisposableStack()
  const directory = stack.adopt(mkdtempSync(join(tmpdir(), 'pinset-bench-')), (path) =>
    rmSync(path, { recursive: true, force: true }),
  )
  const { signal } = stack.adopt(new AbortController(), (ended) => ended.abort())
  const interrupted = Promise.race(['SIGINT', 'SIGTERM'].map((name) => once(process, name, { signal })))
  const outcome = await Promise.race([work(stack, directory).then((result) => ({ result })), interrupted])
  if ('result' in outcome) return outcome.result
  await stack.disposeAsync()
  process.exit(130)
}

export function printTable(lines: readonly (readonly string[])[]): void {
  const widths = (lines[0] ?? []).map((_, column) => Math.max(...lines.map((cells) => cells[column]?.length ?? 0)))
  say('')
  for (const cells of lines) {
    say(
      cells
        .map((cell, column) => cell.padEnd(widths[column] ?? 0))
        .join('  ')
        .trimEnd(),
    )
  }
}

export function say(line: string): void {
  process.stdout.write(`${line}\n`)
}

export function secondsSince(beginMs: number): string {
  return `${((performance.now() - beginMs) / 1000).toFixed(1)} s`
}
