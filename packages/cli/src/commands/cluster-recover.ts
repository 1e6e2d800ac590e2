/** `pinset cluster recover`. */
import { countText } from '@pinset/model'
import type { RecoveryPlan } from '@pinset/peer'

import { CommandError } from '../command-error.ts'
import type { Command } from '../command.ts'
import { hasPeerList, isInContainer } from '../connection/container.ts'
import type { Context } from '../context.ts'
import { dateText, quoted } from '../output/format.ts'
import { confirm } from '../views/confirm.ts'

export const RECOVER: Command = {
  summary: 'Go on alone when most peers are lost for good',
  description:
    'Rescue a cluster when most of its machines are lost for good: this peer goes on alone, with its pins. Stop it first. The other peers can then only come back as new ones.',
  options: { '--yes': 'do not ask' },
  examples: ['pinset cluster recover', 'pinset cluster recover --data /srv/alice --yes'],
  run: recover,
}

async function recover(context: Context, { yes = false }): Promise<void> {
  if (context.options.api !== undefined) {
    throw new CommandError(
      'run this command on the machine of the peer that is left, and name its directory with --data',
    )
  }

  const { recoverCluster } = await context.io.loadPeer()
  const recovered = await recoverCluster({
    directory: context.directory,
    env: context.io.env,
    confirm: async (plan) => {
      for (const sentence of planSentences(plan)) context.note(sentence)
      await confirm(context, `go on with ${plan.name} alone`, { yes })
    },
  })

  const data = context.options.data === undefined ? '' : ` --data ${quoted(context.options.data)}`
  const { peerId, pins, lost, replication } = recovered
  const isContainer = isInContainer(context.io.env)
  const rejoin = isContainer ? 'pinset init --force --join INVITATION' : 'pinset up --force INVITATION'
  const lines = [
    `${recovered.name} is now the only peer of the cluster. Next:`,
    isContainer ? '1. Start its container.' : `1. Start it: \`pinset up${data}\``,
    hasPeerList(context.io.env)
      ? '2. Start the other listed machines without data. They join by themselves.'
      : `2. Add other machines: \`pinset invite${data}\``,
    `3. If an old machine comes back, run \`${rejoin}\` there with a new invitation.`,
  ]
  if (replication.min > 1) {
    lines.push(
      `Until there are ${replication.min} peers, nothing new can be pinned. \`pinset cluster set${data} replication 1\` changes that.`,
    )
  }
  lines.push(
    'The cluster is on hold: it signs nothing, and serves nothing to outsiders or followers.',
    'If you use a Kubo, it gives its blocks to everybody, also during the hold.',
    `Check that it has your last deny rules and private pins. Then end the hold: \`pinset cluster resume${data}\``,
  )

  await context.print({ peerId, pins, lost }, lines.join('\n'))
}

function planSentences(plan: RecoveryPlan): string[] {
  const { name, pins, pinsElsewhere, lastChangeMs, lost, responding, newer, isDamaged } = plan
  const list = new Intl.ListFormat('en')
  const others = list.format(lost)

  return [
    `${name} has ${countText(pins, 'pin')}. The last change was at ${dateText(lastChangeMs)} UTC.`,
    `The cluster gives up ${others} for good. What only ${lost.length === 1 ? 'that peer' : 'those peers'} had is lost.`,
    pinsElsewhere > 0 &&
      `The content of ${countText(pinsElsewhere, 'pin')} was kept on other peers only. The pins stay, and ${name} looks for the content.`,
    isDamaged && `Warning: the log of ${name} is damaged, so its last changes may be missing.`,
    plan.isDiverged && `Warning: the state of ${name} differed from that of other voters, so it may be wrong.`,
    plan.isRebuilt &&
      `Warning: the state of ${name} was damaged, and is now computed again from its log. Check the disk.`,
    responding.length === 0
      ? `Do not go on if only the connection to ${others} is broken: there would be two clusters, and this one has to be given up again.`
      : `Warning: ${list.format(responding)} still ${responding.length === 1 ? 'answers' : 'answer'}, and can then only come back as a new peer.`,
    newer.length > 0 &&
      `Warning: ${list.format(newer)} ${newer.length === 1 ? 'has' : 'have'} newer changes than ${name}. Stop ${newer[0]}, and run this command there instead.`,
  ].filter((sentence) => sentence !== false)
}
