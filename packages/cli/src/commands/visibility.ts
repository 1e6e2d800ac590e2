/** `pinset cluster set visibility`. */
import type { Visibility } from '@pinset/interface'
import { Argument, Command } from 'commander'

import type { Context } from '../context.ts'

export function defaultVisibilityCommand(context: Context): Command {
  return new Command('visibility')
    .description('Set whether added content is private or public, unless `pinset add` has --private or --public')
    .summary('Set whether added content is private or public')
    .addArgument(new Argument('<visibility>', 'who gets the content').choices(['private', 'public']))
    .action(async (visibility: Visibility) => {
      await context.client.setDefaultVisibility(visibility, { signal: context.signal })
      await context.print({ visibility }, `from now on, added content is ${visibility}; existing pins stay as they are`)
    })
}
