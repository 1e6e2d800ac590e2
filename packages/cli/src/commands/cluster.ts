/** `pinset cluster`. */
import { advise, CLUSTER_STATUS, DEPARTURES } from '@pinset/endpoints'
import {
  ALL_PEERS,
  type ClusterStatus,
  type MemberLog,
  messageOf,
  type ReplicationFactors,
  type Visibility,
} from '@pinset/interface'
import {
  absenceText,
  connectionSentences,
  copyToleranceText,
  mustStayTexts,
  obstacleTexts,
  silentNames,
} from '@pinset/model'
import { setTimeout as sleep } from 'node:timers/promises'

import type { Command } from '../command.ts'
import { NOT_JOINED } from '../connection/target.ts'
import type { Context } from '../context.ts'
import { parseChoice, replicationFactors } from '../options/arguments.ts'
import { findPeer } from '../options/names.ts'
import {
  clusterText,
  dateText,
  PUBLIC_BY_DEFAULT,
  quorumText,
  replicationText,
  visible,
  featureProblemText,
} from '../output/format.ts'
import { memberTableLines } from '../views/member-table.ts'
import { RECOVER } from './cluster-recover.ts'
import { RESTORE, RESUME } from './cluster-restore.ts'

const SECRET_WAIT_MS = 5_000

export const CLUSTER: Command = {
  description: 'Show the state of the cluster, and change its settings',
  commands: {
    status: {
      summary: 'Show the peers, and how many may fail',
      description:
        'Show the peers, their connections, which one leads, and how many may fail for writes and for files. INDEX is the last entry in the Raft log of a peer, and LAG counts the committed entries that it has not applied. Its last SNAPSHOT replaces the log up to that index. --json shows what this peer knows in detail, and which machines may go.',
      examples: ['pinset cluster status', 'pinset cluster status --json'],
      run: showStatus,
    },
    transfer: {
      summary: 'Let another peer lead',
      description: 'Let another peer lead, for example before you restart the machine of the leader',
      arguments: { '[peer]': 'name or id of the peer that should lead (default: the one with the newest data)' },
      examples: ['pinset cluster transfer', 'pinset cluster transfer bob'],
      run: transferLeadership,
    },
    'new-secret': {
      summary: 'Replace the secret, for example after a theft',
      description:
        'Give the cluster a new secret while it runs, for example because a machine or an invitation was stolen. Old invitations do not work any more. If this peer was started with a prepared secret, the cluster gets that secret.',
      examples: ['pinset peers rm stolen-laptop', 'pinset cluster new-secret'],
      run: newSecret,
    },
    recover: RECOVER,
    restore: RESTORE,
    resume: RESUME,
    set: {
      summary: 'Change a default for new pins',
      description: 'Change a default for new pins: how many peers keep them, or whether added content is public.',
      arguments: {
        '<setting>': { about: 'what to change', choices: ['replication', 'visibility'] },
        '<value>': 'for replication: a number, a range such as 2..3, or all; for visibility: private or public',
      },
      examples: ['pinset cluster set replication 2..3', 'pinset cluster set visibility public'],
      async run(context, setting: string, value: string) {
        if (setting === 'replication') await setReplication(context, replicationFactors(value))
        else await setVisibility(context, parseChoice(value, ['private', 'public']))
      },
    },
  },
}

async function showStatus(context: Context): Promise<void> {
  const status = await context.client.cluster()
  if (context.json) return await context.printJson(await describeAsJson(context, status))

  const [logs, copyTexts] = await Promise.all([readLogs(context), readCopyTexts(context, status)])
  if (!context.isTerminal) return await context.write(`${clusterText(status, logs, copyTexts)}\n`)

  // Members do not respond to a removed peer, so its table would be wrong.
  if (status.relation === 'member') {
    await context.write(`${memberTableLines(status, logs, context.io.stdout).join('\n')}\n`)
  }
  for (const sentence of sentencesOf(status, copyTexts)) context.note(sentence)
}

/** Leaves out the field `departures` if this peer is no member, or the request fails. */
async function describeAsJson(context: Context, status: ClusterStatus): Promise<unknown> {
  const json = CLUSTER_STATUS.write(status) as object
  if (status.relation !== 'member') return json

  try {
    return { ...json, departures: DEPARTURES.write(await context.client.departures()) }
  } catch (error) {
    context.signal.throwIfAborted()
    context.note(`warning: the copies could not be counted: ${messageOf(error)}`)
    return json
  }
}

/** The rest of the status is most needed when something fails, so a failure here does not end the command. */
async function readLogs(context: Context): Promise<readonly MemberLog[]> {
  try {
    return await Array.fromAsync(context.client.memberLogs())
  } catch (error) {
    context.signal.throwIfAborted()
    context.note(`warning: the members could not be asked for their logs: ${messageOf(error)}`)
    return []
  }
}

/** What the loss of a machine would cost in files. The line about the quorum says the same for writes. */
async function readCopyTexts(context: Context, { relation }: ClusterStatus): Promise<readonly string[]> {
  if (relation !== 'member') return []

  try {
    const { tolerates, hasUnreachablePins = false, members } = await context.client.departures()
    // A list that names only some of the machines that must stay would suggest that the others may go.
    const isOnlyAboutVotes = members.every(({ verdict }) => verdict === 'votes' || verdict === 'may-go')
    return [
      ...(hasUnreachablePins ? ['some pins have no reachable copy; `pinset status` shows them'] : []),
      ...(tolerates.copies === undefined ? [] : [copyToleranceText(tolerates.copies)]),
      ...(isOnlyAboutVotes ? [] : mustStayTexts(members)),
    ]
  } catch (error) {
    context.signal.throwIfAborted()
    return [`the copies could not be counted: ${messageOf(error)}`]
  }
}

async function transferLeadership(context: Context, what: string | undefined): Promise<void> {
  const { client } = context
  const to = what === undefined ? null : await findPeer(client, what)
  const leader = await client.transferLeadership(to)

  const { members } = await client.cluster()
  const name = members.find(({ peerId }) => peerId === leader)?.name || leader
  const text = name === null ? 'another peer will lead in a moment; see `pinset cluster status`' : `${name} leads now`
  await context.print({ leader }, visible(text))
}

async function setReplication(context: Context, factors: ReplicationFactors): Promise<void> {
  await context.client.setReplication(factors)
  const text = `from now on, new pins are kept on ${replicationText(factors)}; existing pins stay where they are`
  await context.print({ replication: factors }, text)
}

async function setVisibility(context: Context, visibility: Visibility): Promise<void> {
  await context.client.setDefaultVisibility(visibility)
  await context.print({ visibility }, `from now on, added content is ${visibility}; existing pins stay as they are`)
}

/** Waits a moment, because members that run have the new secret within a second. */
async function newSecret(context: Context): Promise<void> {
  const { client, signal } = context
  await client.newSecret()

  const deadlineMs = performance.now() + SECRET_WAIT_MS
  let status = await client.cluster()
  while (status.secretIsChanging && performance.now() < deadlineMs) {
    await sleep(100, undefined, { signal })
    status = await client.cluster()
  }

  await context.print({ old_secret_works: status.secretIsChanging }, secretText(status))
}

function secretText({ secretIsChanging, members }: ClusterStatus): string {
  if (!secretIsChanging) {
    return 'all peers have the new secret; the old one and all old invitations do not work any more'
  }

  const who = visible(silentNames(members).join(' and ')) || 'some peers'
  return `the old secret still works, because ${who} did not get the new one yet; start ${who} again, or see \`pinset peers rm --help\``
}

/** Explains the table in sentences. */
function sentencesOf(status: ClusterStatus, copyTexts: readonly string[]): string[] {
  const { relation, isLeftBehind, quorum, leader, replication } = status
  const absence = absenceText(status, advise)
  if ((relation === 'removed' || isLeftBehind) && absence !== null) return [absence]
  if (relation === 'joining') return [NOT_JOINED]

  const hasQuorum = quorum.reachable >= quorum.size
  const isCutOff = !hasQuorum && absence === null && silentNames(status.members).length > 0
  const hasConnectionDown = status.connections?.some(({ state }) => state === 'down') === true
  return [
    absence,
    // A halted peer may hear nobody, while the others go on.
    (hasQuorum || status.haltedReason === null) && quorumText(status),
    ...copyTexts,
    ...obstacleTexts(status.members),
    ...connectionSentences(status),
    !hasQuorum &&
      hasConnectionDown &&
      'if a peer has a new address, run `pinset id` there, and `pinset peers add ADDRESS` here',
    isCutOff &&
      'a peer that does not answer may still run and be cut off, for example without its relay; look at its machine',
    isCutOff && 'if most peers are lost for good, see `pinset cluster recover --help`',
    replication.max !== ALL_PEERS && `new pins are kept on ${replicationText(replication)}`,
    status.visibility === 'public' && PUBLIC_BY_DEFAULT,
    status.secretIsChanging && secretText(status),
    ...[...(status.ipfsDisconnections ?? []), ...(status.ipfsProblems ?? [])].map(({ message }) => message),
    ...(status.problems ?? []).map(featureProblemText),
    ...backupText(status),
    leader === null && hasQuorum && 'there is no leader yet; wait a few seconds',
  ].filter((sentence) => typeof sentence === 'string')
}

function backupText({ backup }: ClusterStatus): string[] {
  if (backup === undefined) return []

  const last = backup.lastMs === null ? 'there is no backup yet' : `the last backup is from ${dateText(backup.lastMs)}`
  if (backup.failure !== null) return [`the pinset could not be backed up: ${backup.failure}; ${last}`]
  return backup.lastMs === null ? [] : [`${last}, in the folder backups of the data directory`]
}
