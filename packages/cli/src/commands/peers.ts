/** `pinset id`, `pinset version` and `pinset peers`. */
import type { PinsetClient } from '@pinset/client'
import { PEER, PEER_IDENTITY } from '@pinset/endpoints'
import {
  type MemberSettingsChange,
  type MemberStatus,
  NO_ERROR,
  type PeerId,
  type PeerIdentity,
  type PeerInfo,
  VOTE_SETTINGS,
  type VoteSetting,
} from '@pinset/interface'
import { bytesText, removalText } from '@pinset/model'

import type { Command } from '../command.ts'
import { checkMember } from '../connection/target.ts'
import type { Context } from '../context.ts'
import { parseChoice, peerAddress } from '../options/arguments.ts'
import { findPeer } from '../options/names.ts'
import {
  byName,
  peerText,
  pinCountsText,
  quorumText,
  stuckTexts,
  tagsText,
  visible,
  voteText,
  withoutPeerId,
} from '../output/format.ts'
import type { Column } from '../output/table.ts'
import { lineReporter } from '../views/progress.ts'

/** The pause between two lines of a removal that differ only in their bytes. */
const BYTES_LINE_MS = 10_000

export const ID: Command = {
  summary: 'Show this peer, or who answers at an address',
  description: 'Show this peer: its id, addresses and IPFS node. With an address, show which peer answers there.',
  arguments: {
    '[multiaddr]': { about: 'the address of another peer, which ends with /p2p/ and its id', parse: peerAddress },
  },
  examples: ['pinset id', 'pinset id /ip4/10.0.0.4/tcp/9096/p2p/12D3KooW…'],
  run: showId,
}

async function showId(context: Context, address: string | undefined): Promise<void> {
  const { client } = context
  if (address === undefined) {
    const peer = await client.id()
    return await context.print(PEER.write(peer), peerText(peer))
  }

  const found = await client.identify(address)
  const { clusterId } = await client.cluster()
  await context.print(PEER_IDENTITY.write(found), identityText(found, clusterId))
}

async function showVersion(context: Context): Promise<void> {
  const version = await context.client.version()
  await context.print({ version }, visible(version))
}

function identityText({ peerId, name, clusterId }: PeerIdentity, ownClusterId: string | null): string {
  const who = visible(name === '' ? peerId : `${name} (${peerId})`)
  if (clusterId === null) return `${who}, in no cluster yet`
  return `${who}, in ${clusterId === ownClusterId ? 'this cluster' : `the cluster ${clusterId}`}`
}

export const VERSION: Command = {
  description: 'Show the version of the peer',
  examples: ['pinset version'],
  run: showVersion,
}

export const PEERS: Command = {
  description: 'List, add and change the peers of the cluster',
  commands: {
    ls: { description: 'List the peers of the cluster', examples: ['pinset peers ls'], run: listPeers },
    add: {
      summary: 'Add a peer that was made with `pinset init --secret`',
      description:
        'Add a peer that was made with `pinset init --secret`, or tell this peer the new address of a member',
      arguments: {
        '<multiaddr>': { about: 'address of the new peer, as `pinset id` prints it there', parse: peerAddress },
      },
      examples: ['pinset peers add /ip4/10.0.0.4/tcp/9096/p2p/12D3KooW…'],
      run: addPeer,
    },
    set: {
      summary: 'Choose whether a peer votes, or may be off for weeks',
      description: [
        'Change a setting of a peer.',
        'vote: changes need more than half of the votes. With auto, the cluster keeps up to five votes by itself, spread over sites. A peer without a vote stores pins like all others.',
        'away: the peer may be off for weeks, as a laptop. It gets only pins for all peers, and pins that you allocate to it. It has no vote, and nobody warns when it is off.',
      ].join('\n\n'),
      arguments: {
        '<peer>': 'name or id of the peer',
        '<setting>': { about: 'what to change', choices: ['vote', 'away'] },
        '<value>': { about: 'auto is only for vote', choices: VOTE_SETTINGS },
      },
      examples: ['pinset peers set attic vote off', 'pinset peers set laptop away on'],
      run: changeMember,
    },
    rm: {
      summary: 'Remove a peer from the cluster',
      description:
        'Remove a peer from the cluster. Before that, other peers get copies of its pins, which can take hours.',
      arguments: { '<peer>': 'name or id of the peer' },
      options: {
        '--force':
          'remove the peer at once, even if only this peer has some files, or if the others cannot change anything without it',
      },
      examples: ['pinset peers rm bob'],
      run: removePeer,
    },
  },
}

async function changeMember(context: Context, what: string, setting: string, value: VoteSetting): Promise<void> {
  const settings: MemberSettingsChange =
    setting === 'vote' ? { vote: value } : { mayBeAway: parseChoice(value, ['on', 'off']) === 'on' }

  const { client } = context
  const peer = await findPeer(client, what)
  await client.changeMember(peer, settings)

  const status = await client.cluster()
  const member = status.members.find(({ peerId }) => peerId === peer)
  const away = settings.mayBeAway === undefined ? '' : `${settings.mayBeAway ? 'may be away' : 'must stay on'}, and `
  const json = { peer, vote: member?.vote, may_be_away: member?.mayBeAway }
  await context.print(json, `${what} ${away}${voteClause(member)}; ${quorumText(status)}`)
}

function voteClause(member: MemberStatus | undefined): string {
  if (member?.suffrage === 'voter') return 'has a vote'
  return member?.wanted === 'learner' ? 'has no vote' : 'gets a vote once it has caught up'
}

async function removePeer(context: Context, what: string, { force = false }): Promise<void> {
  const peer = await findPeer(context.client, what)
  // They are only for a note, so a failure must not prevent the removal.
  const invitations = await Array.fromAsync(context.client.invitations()).catch(() => [])

  await removeWithReport(context, context.client, { peer, what, force })
  await context.print({ removed: peer }, `removed ${what === peer ? peer : `${what} (${peer})`}`)
  if (!context.json && invitations.some(({ name }) => name === '')) {
    context.note(
      `invitations without a name have ended, because ${what} may know them; \`pinset invite\` makes a new one`,
    )
  }
}

/**
 * Removes a peer, and shows the progress while the others take over its pins. This can take hours.
 *
 * @param options.what - the name of the peer for messages.
 */
export async function removeWithReport(
  context: Context,
  client: PinsetClient,
  { peer, what, force }: { readonly peer: PeerId; readonly what: string; readonly force: boolean },
): Promise<void> {
  const report = lineReporter(context)
  const noted = new Set<string>()
  let last = { counts: '', timeMs: 0 }
  try {
    for await (const progress of client.rmPeer(peer, { force })) {
      const { pins, copies, problem } = progress
      if (problem !== undefined && !noted.has(problem)) {
        noted.add(problem)
        context.note(problem)
      }

      // Without a terminal, each report is a new line, and the bytes change all the time.
      const now = { counts: `${pins} ${copies}`, timeMs: performance.now() }
      if (context.progress.isShown || now.counts !== last.counts || now.timeMs - last.timeMs >= BYTES_LINE_MS) {
        last = now
        report(`${what} stays until other peers have its pins: ${removalText(progress)}`)
      }
    }
  } catch (error) {
    if (context.signal.aborted && !context.json && !force) {
      context.progress.remove()
      context.note(
        `some pins of ${what} may have moved already. To go on, run the command again. To keep ${what}, run \`pinset rebalance\` in a minute.`,
      )
    }
    throw error
  } finally {
    context.progress.remove()
  }
}

/** Prints a table on a terminal. Otherwise the output is that of `ipfs-cluster-ctl`. */
async function listPeers(context: Context): Promise<void> {
  const { client } = context
  if (context.json) return await context.printAll(client.peers(), PEER.write)

  const status = await checkMember(client)
  for (const text of stuckTexts(status)) context.note(text)

  if (!context.isTerminal) return await context.printAll(client.peers(), PEER.write, peerText)

  const votes = new Map(status.members.map((member) => [member.peerId, voteText(member)]))
  const remarks = ({ id, tags }: PeerInfo): string =>
    [votes.get(id) === 'voter' ? '' : votes.get(id), tagsText(tags)].filter(Boolean).join(', ')
  const address = ({ addresses, error }: PeerInfo): string =>
    error === NO_ERROR ? withoutPeerId(addresses[0] ?? '') : 'does not answer'
  const columns: readonly Column<PeerInfo>[] = [
    { title: 'NAME', least: 12, cell: ({ name }) => name },
    { title: 'PINS', least: 12, cell: ({ pins }) => (pins === null ? '' : pinCountsText(pins)) },
    { title: 'FREE', least: 8, cell: ({ storage }) => (storage === null ? '' : bytesText(storage.freeBytes)) },
    { title: 'TAGS', least: 8, cell: remarks },
    { title: 'BUILD', least: 13, cell: ({ version }) => version },
    { title: 'ADDRESS', least: 15, cell: address },
    { title: 'PEER ID', least: 8, cell: ({ id }) => id },
  ]
  await context.printTable(columns, (await Array.fromAsync(client.peers())).sort(byName))
}

async function addPeer(context: Context, address: string): Promise<void> {
  const { client } = context
  const added = await client.addPeer(address)

  // If this call fails, the peer was added anyway.
  const status = context.json ? undefined : await client.cluster().catch(() => undefined)
  const member = status?.members.find(({ peerId }) => peerId === added.id)
  await context.print(PEER.write(added), `${peerText(added)}\nadded; it ${voteClause(member)}`)
}
