/** `pinset version`. */
import { Command } from 'commander'

import type { Context } from '../context.ts'
import { example } from '../options/arguments.ts'
import { visible } from '../output/format.ts'

export function versionCommand(context: Context): Command {
  const command = new Command('version').description('Show the version of the peer').action(async () => {
    const version = await context.client.version({ signal: context.signal })
    await context.print({ version }, visible(version))
  })
  return example(command, 'pinset version')
}
