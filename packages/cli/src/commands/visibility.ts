/** `pinset pin set` and `pinset cluster set visibility`. */
import { PIN } from '@pinset/endpoints'
import type { Pin, Visibility } from '@pinset/interface'
import { Argument, Command } from 'commander'

import { CommandError } from '../command-error.ts'
import type { Context } from '../context.ts'
import { type VisibilityFlags, visibilityOptionOf, withVisibilityFlags } from '../options/arguments.ts'
import { findCid } from '../options/names.ts'
import { visible } from '../output/format.ts'

const EFFECTS: Readonly<Record<Visibility, string>> = {
  public: 'every IPFS node that knows the CID can get it',
  private: 'only members get it, but other nodes keep what they have fetched',
}

export function setPinCommand(context: Context): Command {
  return withVisibilityFlags(new Command('set'))
    .description('Make a pin public or private. Its other options and its other versions stay as they are.')
    .summary('Make a pin public or private')
    .argument('<pin>', 'name or CID of the pin')
    .action(async (what: string, flags: VisibilityFlags) => {
      const { visibility } = visibilityOptionOf(flags)
      if (visibility === undefined) throw new CommandError('add --public or --private')
      const client = await context.client()
      const options = { signal: context.signal }
      const pin = await client.setVisibility(await findCid(client, what, options), visibility, options)
      const text = `${pin.name || pin.cid.toString()} is ${visibility}: ${EFFECTS[visibility]}`
      await context.print(pin, PIN.write, () => visible(text))
    })
}

export function defaultVisibilityCommand(context: Context): Command {
  return new Command('visibility')
    .description('Set whether added content is private or public, unless `pinset add` has --private or --public')
    .summary('Set whether added content is private or public')
    .addArgument(new Argument('<visibility>', 'who gets the content').choices(['private', 'public']))
    .action(async (visibility: Visibility) => {
      await (await context.client()).setDefaultVisibility(visibility, { signal: context.signal })
      await context.print(
        { visibility },
        (value) => value,
        () => `from now on, added content is ${visibility}; existing pins stay as they are`,
      )
    })
}

/** Users expect that a pin by CID is public. */
export function notePrivate(context: Context, flags: VisibilityFlags, { cid, visibility }: Pin): void {
  if (visibility !== 'private' || flags.private === true || context.json || context.io.stdout.isTTY !== true) return
  context.note(
    `this content may be private, so the pin is private; to change that: \`pinset pin set ${cid.toString()} --public\``,
  )
}
