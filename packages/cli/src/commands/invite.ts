/** `pinset invite` and `pinset invitations`. */
import { INVITATION } from '@pinset/endpoints'
import type { OpenInvitation } from '@pinset/interface'
import { isPrivateAddress } from '@pinset/model'

import type { Command } from '../command.ts'
import type { Context } from '../context.ts'
import { lifetime } from '../options/arguments.ts'
import { restrictOutput } from '../options/secrets.ts'
import { dateText, visible } from '../output/format.ts'
import type { Column } from '../output/table.ts'

const COLUMNS: readonly Column<OpenInvitation>[] = [
  { title: 'FOR', least: 12, cell: ({ name }) => name || 'everybody' },
  { title: 'ENDS', least: 19, cell: ({ expireAtMs }) => dateText(expireAtMs) },
  { title: 'MAY BE AWAY', least: 11, cell: ({ mayBeAway }) => (mayBeAway ? 'yes' : 'no') },
  { title: 'ID', least: 8, cell: ({ id }) => id },
]

interface InviteFlags {
  readonly expireIn: number
  readonly mayBeAway?: boolean
}

export const INVITE: Command = {
  summary: 'Print an invitation for a new peer',
  description:
    'Print an invitation for new peers. With a name, it works for one machine. Without a name, it works for any number of machines. It contains the secret of the cluster, so send it only to people whom you trust.',
  arguments: { '[name]': 'the person or machine that you invite' },
  options: {
    '--expire-in <duration>': { about: 'how long the invitation works', parse: lifetime, default: '24h' },
    '--may-be-away': 'the new peer may be off for weeks, so the cluster does not rely on it',
  },
  examples: ['pinset invite bob --expire-in 7d > invitation', 'pinset invite | ssh bob pinset up -'],
  onClosedOutput: 'fail',
  run: invite,
}

async function invite(context: Context, name = '', { expireIn, mayBeAway = false }: InviteFlags): Promise<void> {
  const { client, io } = context
  restrictOutput(context)

  const asked = { name, expireAtMs: Date.now() + expireIn, mayBeAway }
  const status = await client.cluster()
  const { token } = await client.invite(asked)
  await context.print({ token }, token)

  // The guide sends the invitation to a file, and the person must still see the warning.
  if (io.stderr.isTTY !== true || context.json) return
  if (io.stdout.isTTY === true) {
    context.note(
      'On the new machine, run `pinset up INVITATION` with this text; a container takes it in PINSET_JOIN. Keep the text secret: whoever has it can join.',
    )
  }

  const addresses = status.members.flatMap((member) => member.addresses)
  const [, port] = /\/tcp\/(\d+)/u.exec(addresses[0] ?? '') ?? []
  if (port !== undefined && addresses.every(isPrivateAddress)) {
    context.note(
      `This invitation works only in the local network. For a machine outside, first forward TCP port ${port} on your router, and put the address of the router into \`cluster.announce\`. Or create the cluster on a machine that all others can reach.`,
    )
  }
}

export const INVITATIONS: Command = {
  description: 'List the invitations that still work, and take them back',
  commands: {
    ls: {
      description: 'List the invitations that still work',
      examples: ['pinset invitations'],
      isDefault: true,
      run: listInvitations,
    },
    rm: {
      description: 'Take back an invitation',
      arguments: { '<invitation>': 'its name or id' },
      examples: ['pinset invitations rm bob'],
      run: removeInvitation,
    },
  },
}

async function listInvitations(context: Context): Promise<void> {
  const invitations = context.client.invitations()
  if (context.json) return await context.printAll(invitations, INVITATION.write)

  const none = 'there are no open invitations; make one with `pinset invite`'
  await context.printTable(COLUMNS, await Array.fromAsync(invitations), none)
}

async function removeInvitation(context: Context, invited: string): Promise<void> {
  await context.client.rmInvitation(invited)
  await context.print({ removed: invited }, visible(`the invitation ${invited} does not work any more`))
}
