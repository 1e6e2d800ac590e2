/** `pinset init`. */
import { existsSync } from 'node:fs'
import { basename, join } from 'node:path'
import { aborted } from 'node:util'

import { CommandError } from '../command-error.ts'
import type { Command, Flags } from '../command.ts'
import type { Context } from '../context.ts'
import type { Io, PeerModule } from '../io.ts'
import { collected, keysAndValues, listenAddresses } from '../options/arguments.ts'
import { invitationFrom, textFrom } from '../options/secrets.ts'
import { quoted } from '../output/format.ts'
import { errorWithDataOption, withDataOption } from './start.ts'

type InitMode = NonNullable<Parameters<PeerModule['initPeer']>[0]['mode']>

const WITHOUT_INVITATION = 'Options to join without an invitation:'

const OPTIONS = {
  '--join <invitation>':
    'join an existing cluster. The invitation is a file with the output of `pinset invite`, - for standard input, or the text itself (env PINSET_JOIN)',
  '--may-be-away': 'with --join: this peer may be off for weeks, so the cluster does not rely on it',
  '--listen <multiaddr>': {
    about: 'address at which other peers reach this one (default /ip4/0.0.0.0/tcp/9096); may be repeated',
    parse: listenAddresses,
  },
  '--api <host:port>': 'address of the HTTP API of the new peer (default 127.0.0.1:9094)',
  '--ipfs <url>': 'use your own IPFS node, such as a Kubo at http://127.0.0.1:5001, not the built-in one',
  '--name <name>': 'name of the peer (default: the name of this machine)',
  '--tag <key=value>': { about: 'property of the peer, such as site=berlin; may be repeated', parse: collected },
  '--force': 'replace the old peer in the data directory; its files are moved aside, not deleted',
  '--if-missing': 'succeed and change nothing if the data directory already contains a peer',
  '--wait': {
    about:
      'wait to be added: start this peer, then run `pinset peers add` with its address on a member; needs --secret',
    group: WITHOUT_INVITATION,
  },
  '--secret <file>': {
    about: 'a copy of the file cluster.key of a member, or - for standard input',
    group: WITHOUT_INVITATION,
  },
} as const

type InitFlags = Flags<typeof OPTIONS>

export const INIT: Command = {
  summary: 'Make a peer, for a new cluster or an existing one',
  description: 'Make a new peer in the data directory. It starts a new cluster, unless you use --join.',
  options: OPTIONS,
  examples: ['pinset init', 'pinset init --join invitation', 'pinset init --name nas --ipfs http://127.0.0.1:5001'],
  run: (context, flags: InitFlags) => untilInterrupted(init(context, flags), context.io.interrupt),
}

async function init(context: Context, flags: InitFlags): Promise<void> {
  const { hasPeer, initPeer } = await context.io.loadPeer()
  // The invitation of an existing peer may be deleted.
  const exists = flags.ifMissing === true && (await hasPeer(context.directory))
  const mode = exists ? ({ kind: 'found' } as const) : await initMode(flags, context.io)
  const made = await initPeer({
    directory: context.directory,
    env: context.io.env,
    mode,
    ifMissing: flags.ifMissing,
    name: flags.name,
    tags: flags.tag && keysAndValues(flags.tag, 'a tag'),
    listen: flags.listen,
    api: context.options.api?.replace(/^https?:\/\//u, ''),
    ipfs: flags.ipfs,
    force: flags.force,
  }).catch((error: unknown) => {
    throw errorWithDataOption(error, context.options.data)
  })
  const data = context.options.data === undefined ? '' : ` --data ${quoted(context.options.data)}`
  const start = `\`pinset start${data}\``
  const next = {
    found: `Start it with ${start}. Then invite other machines with \`pinset invite${data}\` in a second terminal.`,
    join: `Start it with ${start}. It then joins the cluster.`,
    wait: `Start it with ${start}, then run \`pinset peers add ADDRESS\` on a member. \`pinset id${data}\` prints the address of this peer.`,
  }[mode.kind]
  // If `ipfs` is a volume of its own, its old files stay on that volume.
  const inIpfs = join(made.directory, 'ipfs', basename(made.movedAside ?? 'none'))
  const aside =
    made.movedAside === null
      ? ''
      : `\nThe files that were there are now in ${made.movedAside}. Delete them when you no longer need them.` +
        (existsSync(inIpfs) ? ` The old content is in ${inIpfs}.` : '') +
        (made.keepsContent ? ' The content has stayed in place, so it is not copied again.' : '')
  const old = made.replacedPeerId
  const leftover =
    old === null || made.movedAside === null
      ? ''
      : `\nIf the old peer ${old} is still a member of a cluster, remove it on another member: \`pinset peers rm ${old}\`.`
  const votes = made.isSecond
    ? '\nIf you have only two machines, run `pinset peers vote NAME off` for the one that is off more often. ' +
      'Otherwise, nothing can be added or removed while one of them is off.'
    : ''
  const { peerId, directory, movedAside, replacedPeerId } = made
  const text = made.isNew
    ? `Created a peer in ${directory}.\n${next}${votes}${aside}${leftover}`
    : `${directory} already contains a peer. Start it with ${start}.`
  await context.print({ peerId, directory, movedAside, replacedPeerId }, text)
  if (made.ipfsHint !== null) context.note(withDataOption(made.ipfsHint, context.options.data))
}

async function initMode({ join, wait = false, secret, mayBeAway = false }: InitFlags, io: Io): Promise<InitMode> {
  if (join !== undefined && (wait || secret !== undefined))
    throw new CommandError('use --join or --wait, not both; an invitation already contains the secret')
  if (wait) {
    if (secret === undefined)
      throw new CommandError(
        '--wait needs --secret FILE: copy the file cluster.key from the data directory of a member',
      )
    if (mayBeAway)
      throw new CommandError(
        '--may-be-away needs --join. With --wait, run `pinset peers away NAME on` on a member after this peer has joined',
      )
    return { kind: 'wait', secret: await textFrom(secret, io, 'secret') }
  }
  if (secret !== undefined) throw new CommandError('--secret needs --wait; a new cluster makes its own secret')
  if (join?.trim() === '')
    throw new CommandError('the invitation is empty; run `pinset invite` on a peer of the cluster to print one')
  const invitation = join ?? io.env['PINSET_JOIN']
  if (invitation) return { kind: 'join', token: await invitationFrom(invitation.trim(), io), mayBeAway }
  if (mayBeAway) throw new CommandError('--may-be-away needs --join; the first peer of a cluster always has a vote')
  if (io.env['PINSET_PEERS'])
    throw new CommandError(
      'PINSET_PEERS is set, so this peer must not create a cluster of its own; run only `pinset start`',
    )
  return { kind: 'found' }
}

/** Ends at once when the user presses Ctrl-C, even if a system call hangs. The next `init` removes incomplete files. */
async function untilInterrupted(work: Promise<void>, interrupt: AbortSignal): Promise<void> {
  await Promise.race([work, aborted(interrupt, work).then(() => interrupt.throwIfAborted())])
}
