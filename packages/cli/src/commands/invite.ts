/** `pinset invite` and `pinset invitations`. */
import { INVITATION } from '@pinset/endpoints'
import type { OpenInvitation } from '@pinset/interface'
import { isPrivateAddress } from '@pinset/model'
import { Command, Option } from 'commander'
import { fchmodSync, fstatSync } from 'node:fs'

import type { Context } from '../context.ts'
import { example, lifetime } from '../options/arguments.ts'
import { dateText, visible } from '../output/format.ts'
import type { Column } from '../output/table.ts'

const DAY_MS = 86_400_000

const COLUMNS: readonly Column<OpenInvitation>[] = [
  { title: 'FOR', least: 12, cell: ({ name }) => name || 'everybody' },
  { title: 'ENDS', least: 19, cell: ({ expireAtMs }) => dateText(expireAtMs) },
  { title: 'MAY BE AWAY', least: 11, cell: ({ mayBeAway }) => (mayBeAway ? 'yes' : 'no') },
  { title: 'ID', least: 8, cell: ({ id }) => id },
]

interface InviteFlags {
  readonly for: number
  readonly mayBeAway?: boolean
}

export function inviteCommand(context: Context): Command {
  const command = new Command('invite')
    .description(
      'Print an invitation for new peers. With a name, it works for one machine. Without a name, it works for any number of machines. It contains the secret of the cluster, so send it only to people whom you trust.',
    )
    .summary('Print an invitation for a new peer')
    .argument('[name]', 'the person or machine that you invite')
    .addOption(
      new Option('--for <duration>', 'how long the invitation works').argParser(lifetime).default(DAY_MS, '24h'),
    )
    .option('--may-be-away', 'the new peer may be off for weeks, so the cluster does not rely on it')
    .action((name: string | undefined, flags: InviteFlags) => invite(context, name ?? '', flags))
  return example(command, 'pinset invite bob --for 7d > invitation', 'pinset invite | ssh bob pinset init --join -')
}

async function invite(context: Context, name: string, { for: validMs, mayBeAway = false }: InviteFlags): Promise<void> {
  const { client, io, signal } = context
  // In `pinset invite > invitation`, make the file readable only by this user.
  const { fd } = io.stdout
  if (fd !== undefined && fstatSync(fd).isFile()) fchmodSync(fd, 0o600)
  const asked = { name, expireAtMs: Date.now() + validMs, mayBeAway }
  const status = await client.cluster({ signal })
  const { token } = await client.invite(asked, { signal })
  await context.print({ token }, token)
  // The guide sends the invitation to a file, and the person must still see the warning.
  if (io.stderr.isTTY !== true || context.json) return
  if (io.stdout.isTTY === true)
    context.note(
      'On the new machine, run `pinset init --join INVITATION` with this text, and then `pinset start`. Keep the text secret: whoever has it can join.',
    )
  const addresses = status.members.flatMap((member) => member.addresses)
  const [, port] = /\/tcp\/(\d+)/u.exec(addresses[0] ?? '') ?? []
  if (port !== undefined && addresses.every(isPrivateAddress))
    context.note(
      `This invitation works only in the local network. For a machine outside, first forward TCP port ${port} on your router, and put the address of the router into \`cluster.announce\`. Or create the cluster on a machine that all others can reach.`,
    )
}

export function invitationsCommand(context: Context): Command {
  const list = new Command('ls')
    .description('List the invitations that still work')
    .action(() => listInvitations(context))
  const remove = new Command('rm')
    .description('Take back an invitation')
    .argument('<invitation>', 'its name or id')
    .action((invited: string) => removeInvitation(context, invited))
  return new Command('invitations')
    .description('List the invitations that still work, and take them back')
    .addCommand(example(list, 'pinset invitations'), { isDefault: true })
    .addCommand(example(remove, 'pinset invitations rm bob'))
}

async function listInvitations(context: Context): Promise<void> {
  const { client, signal } = context
  const invitations = client.invitations({ signal })
  if (context.json) return await context.printAll(invitations, INVITATION.write)
  const none = 'there are no open invitations; make one with `pinset invite`'
  await context.printTable(COLUMNS, await Array.fromAsync(invitations), none)
}

async function removeInvitation(context: Context, invited: string): Promise<void> {
  const { client, signal } = context
  await client.rmInvitation(invited, { signal })
  await context.print({ removed: invited }, visible(`the invitation ${invited} does not work any more`))
}
