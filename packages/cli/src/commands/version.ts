/** `pinset version`. */
import { Command } from 'commander'

import type { Context } from '../context.ts'
import { example } from '../options/arguments.ts'
import { visible } from '../output/format.ts'

export function versionCommand(context: Context): Command {
  const command = new Command('version').description('Show the version of the peer').action(async () => {
    const { client } = context
    await context.print(await client.version({ signal: context.signal }), (version) => ({ version }), visible)
  })
  return example(command, 'pinset version')
}
