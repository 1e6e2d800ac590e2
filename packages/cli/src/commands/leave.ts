/** `pinset leave`. */
import { CommandError } from '../command-error.ts'
import type { Command } from '../command.ts'
import { isInContainer } from '../connection/container.ts'
import type { Context } from '../context.ts'
import { withDataOption } from '../output/format.ts'
import { takeDown } from '../service/this-machine.ts'
import { removeWithReport } from './peers.ts'

export const LEAVE: Command = {
  isLocal: true,
  summary: 'Take this peer out of its cluster, and stop it',
  description:
    'Take this peer out of its cluster, and stop it. Before that, other peers get its pins, and another peer leads if this one did. The files stay on this machine.',
  options: { '--force': 'leave at once, even if other peers do not have copies of all pins yet' },
  examples: ['pinset leave', 'pinset leave --data /srv/bob'],
  run: leave,
}

async function leave(context: Context, { force = false }): Promise<void> {
  const { directory, options, signal } = context
  if (options.api !== undefined) {
    throw new CommandError(
      'run `pinset leave` on the machine of the peer, because it also stops the peer. On other machines, see `pinset peers rm --help`',
    )
  }

  const isContainer = isInContainer(context.io.env)
  const stop = isContainer ? 'stop its container' : 'run `pinset down`'
  const client = context.connect({ data: directory })
  const { peerId, members, relation } = await client.cluster()
  if (relation === 'joining') throw new CommandError(`this peer is in no cluster yet; to stop it, ${stop}`)
  if (relation === 'member') {
    if (members.length === 1) {
      throw new CommandError(`this is the only peer of its cluster, so its pins would be lost. To stop it, ${stop}`)
    }
    const what = members.find((member) => member.peerId === peerId)?.name || peerId
    await removeWithReport(context, client, { peer: peerId, what, force })
  }

  // This command would end with the peer, and the runtime would start the container again.
  if (isContainer) {
    const text = `this peer has left the cluster. Now remove its container. Its files are still in ${directory}.`
    return await context.print({ left: peerId, data: directory }, text)
  }

  await takeDown(directory, signal).catch((cause: Error) => {
    throw signal.aborted ? cause : new CommandError(`this peer has left the cluster, but ${cause.message}`, { cause })
  })

  await context.print(
    { left: peerId, data: directory },
    `this peer has left the cluster and has stopped. Its files are still in ${directory}.\n` +
      withDataOption(
        'To join a cluster again, run `pinset up --force INVITATION` with a new invitation.',
        options.data,
      ),
  )
}
