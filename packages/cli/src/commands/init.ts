/** `pinset init`. */
import type { InitializedPeer, InitMode } from '@pinset/peer'
import { aborted } from 'node:util'

import { CommandError } from '../command-error.ts'
import type { Command, Flags } from '../command.ts'
import { isInContainer } from '../connection/container.ts'
import { findStore, type StoppedStore } from '../connection/target.ts'
import type { Context } from '../context.ts'
import type { Io } from '../io.ts'
import { listenAddresses } from '../options/arguments.ts'
import { invitationFrom, textFrom } from '../options/secrets.ts'
import { quoted, withDataOption } from '../output/format.ts'

export const NEW_PEER_OPTIONS = {
  '--name <name>': 'name of the peer (default: the name of this machine)',
  '--listen <multiaddr>': {
    about: 'address at which other peers reach this one (default /ip4/0.0.0.0/tcp/9096); may be repeated',
    parse: listenAddresses,
  },
  '--api <host:port>': 'address of the HTTP API of the new peer (default 127.0.0.1:9094)',
  '--ipfs <url>': 'use your own IPFS node, such as a Kubo at http://127.0.0.1:5001, not the built-in one',
  '--force': 'replace the old peer in the data directory; its files are moved aside, not deleted',
} as const

const OPTIONS = {
  '--join <invitation>':
    'join an existing cluster with the output of `pinset invite`, a file with it, or - for standard input (env PINSET_JOIN)',
  ...NEW_PEER_OPTIONS,
  '--secret <file>':
    'join when a member runs `pinset peers add`. The file is a copy of its cluster.key, or - for standard input',
  '--wait': { about: 'older scripts give this with --secret', isHidden: true },
} as const

type InitFlags = Flags<typeof OPTIONS>

export const INIT: Command = {
  isLocal: true,
  summary: 'Only create a peer',
  description:
    'Create a peer, but do not start it; `pinset up` does both. The peer gets a new cluster, unless you use --join or --secret.',
  options: OPTIONS,
  examples: ['pinset init', 'pinset init --join invitation', 'pinset init --name nas --ipfs http://127.0.0.1:5001'],
  run: (context, flags: InitFlags) => untilInterrupted(init(context, flags), context.io.interrupt),
}

async function init(context: Context, flags: InitFlags): Promise<void> {
  const mode = await initMode(flags, context.io)
  const { peerId, directory, movedAside, replacedPeerId } = await createPeer(context, { ...flags, mode })

  const add = ' Then run `pinset peers add ADDRESS` on a member; `pinset id` prints the address here.'
  const start = isInContainer(context.io.env)
    ? 'Start its container.'
    : 'Start it with `pinset start`, or as a service with `pinset up`.'
  const next = `${start}${mode.kind === 'wait' ? add : ''}`
  const text = `Created a peer in ${directory}.\n${withDataOption(next, context.options.data)}`
  await context.print({ peerId, directory, movedAside, replacedPeerId }, text)
}

/** Creates the files of a peer, and returns its id. Prints advice about the old files and the IPFS node. */
export async function createPeer(
  context: Context,
  flags: Flags<typeof NEW_PEER_OPTIONS> & { readonly mode: InitMode; readonly ifMissing?: boolean },
): Promise<InitializedPeer> {
  const { directory, io, options } = context
  const { initPeer } = await io.loadPeer()
  const api = options.api?.replace(/^https?:\/\//u, '')
  const made = await initPeer({ ...flags, directory, env: io.env, api })

  const { movedAside, replacedPeerId } = made
  if (movedAside !== null) {
    const oldStore = await findStore(movedAside)
    for (const line of describeOldFiles(movedAside, oldStore)) context.note(line)
    if (oldStore !== null) {
      // Only `movedAside` has the old pins, which this command compares with the new ones.
      const command = withDataOption(`\`pinset state import-blocks ${quoted(movedAside)}\``, options.data)
      context.note(`To get this content back, start the new peer, and follow the advice of ${command}.`)
    }
    if (made.keepsContent) context.note('The content has stayed in place, so it is not copied again.')
    if (replacedPeerId !== null) {
      context.note(`The old peer ${replacedPeerId} may still be a member; see \`pinset peers --help\`.`)
    }
  }

  if (made.ipfsHint !== null) context.note(withDataOption(made.ipfsHint, options.data))
  return made
}

/** Returns lines that say where `--force` has moved the old files. The blocks may be on another disk. */
export function describeOldFiles(movedAside: string, oldStore: StoppedStore | null): string[] {
  const files = `The files that were there are now in ${movedAside}.`
  return oldStore === null ? [files] : [files, `The content of the replaced peer is in ${oldStore.blocks}.`]
}

async function initMode({ join, wait = false, secret }: InitFlags, io: Io): Promise<InitMode> {
  if (!wait && secret === undefined) return await joinOrFound(join ?? (io.env['PINSET_JOIN'] || undefined), io)

  if (join !== undefined) {
    throw new CommandError('use --join or --secret, not both; an invitation already contains the secret')
  }
  if (secret === undefined) {
    throw new CommandError('--wait needs --secret FILE: copy the file cluster.key from the data directory of a member')
  }
  return { kind: 'wait', secret: await textFrom(secret, io, 'secret') }
}

/**
 * Returns how a new peer gets its cluster: it joins with the invitation, or else creates one.
 *
 * @throws {CommandError} when the invitation is empty or unreadable, or there is none and `PINSET_PEERS` is set.
 */
export async function joinOrFound(invitation: string | undefined, io: Io): Promise<InitMode> {
  if (invitation?.trim() === '') {
    throw new CommandError('the invitation is empty; run `pinset invite` on a peer of the cluster to print one')
  }
  if (invitation !== undefined) return { kind: 'join', token: await invitationFrom(invitation.trim(), io) }

  if (io.env['PINSET_PEERS']) {
    throw new CommandError(
      'PINSET_PEERS is set, so this peer must not create a cluster of its own; run only `pinset start`',
    )
  }
  return { kind: 'found' }
}

/** Ends at once when the user presses Ctrl-C, even if a system call hangs. The next `init` removes incomplete files. */
async function untilInterrupted(work: Promise<void>, interrupt: AbortSignal): Promise<void> {
  await Promise.race([work, aborted(interrupt, work).then(() => interrupt.throwIfAborted())])
}
