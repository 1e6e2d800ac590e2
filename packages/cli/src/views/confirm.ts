/** Asks before a command changes much. */
import { createInterface } from 'node:readline/promises'

import { CommandError } from '../command-error.ts'
import type { Context } from '../context.ts'
import { wrapped } from '../output/table.ts'

/**
 * Resolves when the user has said yes, or has used `--yes`.
 *
 * @param question - without a question mark, such as `remove 3 pins`.
 * @throws {CommandError} when the user says no, or when nobody can reply.
 */
export async function confirm(context: Context, question: string, { yes }: { readonly yes: boolean }): Promise<void> {
  if (yes) return

  const { stdin, stderr } = context.io
  if (stdin.isTTY !== true) {
    throw new CommandError(
      `nothing has changed, because this command has to ask first: ${question}? To say yes, add --yes`,
    )
  }

  const terminal = createInterface({ input: stdin, output: stderr })
  try {
    const asked = terminal.question(`${wrapped(`${question}? [y/N]`, stderr)} `, { signal: context.signal })
    const answer = await asked.catch((error: unknown) => {
      stderr.write('\n')
      if (context.signal.aborted) throw error
      return 'no' // The user has pressed Ctrl-C.
    })
    if (!/^y(?:es)?$/iu.test(answer.trim())) throw new CommandError('nothing has changed')
  } finally {
    terminal.close()
  }
}
