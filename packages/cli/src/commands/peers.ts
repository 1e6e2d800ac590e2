/** `pinset id`, `pinset version` and `pinset peers`. */
import type { PinsetClient } from '@pinset/client'
import { PEER, PEER_IDENTITY } from '@pinset/endpoints'
import {
  type MemberSettingsChange,
  type MemberStatus,
  type PeerId,
  type PeerIdentity,
  type PeerInfo,
  VOTE_SETTINGS,
  type VoteSetting,
} from '@pinset/interface'
import { countText, bytesText } from '@pinset/model'
import { Argument, Command } from 'commander'

import { checkMember } from '../connection/target.ts'
import type { Context } from '../context.ts'
import { example, peerAddress } from '../options/arguments.ts'
import { findPeer } from '../options/names.ts'
import {
  byName,
  peerText,
  pinCountsText,
  quorumText,
  tagsText,
  visible,
  voteText,
  withoutPeerId,
} from '../output/format.ts'
import type { Column } from '../output/table.ts'
import { lineReporter } from '../views/progress.ts'

export function idCommand(context: Context): Command {
  const command = new Command('id')
    .description('Show this peer: its id, addresses and IPFS node. With an address, show which peer answers there.')
    .summary('Show this peer, or who answers at an address')
    .argument('[multiaddr]', 'the address of another peer, which ends with /p2p/ and its id', peerAddress)
    .action((address?: string) => showId(context, address))
  return example(command, 'pinset id', 'pinset id /ip4/10.0.0.4/tcp/9096/p2p/12D3KooW…')
}

async function showId(context: Context, address: string | undefined): Promise<void> {
  const { client, signal } = context
  if (address === undefined) {
    const peer = await client.id({ signal })
    return await context.print(PEER.write(peer), peerText(peer))
  }
  const found = await client.identify(address, { signal })
  const { clusterId } = await client.cluster({ signal })
  await context.print(PEER_IDENTITY.write(found), identityText(found, clusterId))
}

function identityText({ peerId, name, clusterId }: PeerIdentity, ownClusterId: string | null): string {
  const who = visible(name === '' ? peerId : `${name} (${peerId})`)
  if (clusterId === null) return `${who}, in no cluster yet`
  return `${who}, in ${clusterId === ownClusterId ? 'this cluster' : `the cluster ${clusterId}`}`
}

export function versionCommand(context: Context): Command {
  const command = new Command('version').description('Show the version of the peer').action(async () => {
    const version = await context.client.version({ signal: context.signal })
    await context.print({ version }, visible(version))
  })
  return example(command, 'pinset version')
}

export function peersCommand(context: Context): Command {
  const list = new Command('ls').description('List the peers of the cluster').action(async () => {
    const { client } = context
    if (!context.json) await checkMember(client, { signal: context.signal })
    const peers = client.peers({ signal: context.signal })
    if (!context.isTerminal) await context.printAll(peers, PEER.write, peerText)
    else await printPeerTable(context, peers)
  })
  const add = new Command('add')
    .description('Add a peer that was made with `pinset init --wait`, or tell this peer the new address of a member')
    .summary('Add a peer that was made with `pinset init --wait`')
    .argument('<multiaddr>', 'address of the new peer, as `pinset id` prints it there', peerAddress)
    .action((address: string) => addPeer(context, address))
  const vote = new Command('vote')
    .description(
      'Choose whether a peer has a vote. Changes need more than half of the votes. With auto, the cluster keeps up to five votes by itself, spread over sites. A peer without a vote stores pins like all others.',
    )
    .summary('Give a peer a vote, take it, or let the cluster choose')
    .argument('<peer>', 'name or id of the peer')
    .addArgument(new Argument('<vote>', 'whether the peer has a vote').choices(VOTE_SETTINGS))
    .action((what: string, value: VoteSetting) => changeMember(context, what, { vote: value }))
  const away = new Command('away')
    .description(
      'Choose whether a peer may be off for weeks, as a laptop. Such a peer gets only pins for all peers, and pins that you allocate to it. It has no vote, and nobody warns when it is off.',
    )
    .summary('Let a peer be off for weeks')
    .argument('<peer>', 'name or id of the peer')
    .addArgument(new Argument('<away>', 'whether the peer may be away').choices(['on', 'off']))
    .action((what: string, value: string) => changeMember(context, what, { mayBeAway: value === 'on' }))
  const remove = new Command('rm')
    .description(
      'Remove a peer from the cluster. Before that, other peers get copies of its pins, which can take hours.',
    )
    .summary('Remove a peer from the cluster')
    .argument('<peer>', 'name or id of the peer')
    .option(
      '--force',
      'remove the peer at once, even if only this peer has some files, or if the others cannot change anything without it',
    )
    .action((what: string, { force = false }: { readonly force?: boolean }) => removePeer(context, what, force))
  return new Command('peers')
    .description('List, add and change the peers of the cluster')
    .addCommand(example(list, 'pinset peers ls'))
    .addCommand(example(add, 'pinset peers add /ip4/10.0.0.4/tcp/9096/p2p/12D3KooW…'))
    .addCommand(example(vote, 'pinset peers vote attic off', 'pinset peers vote attic auto'))
    .addCommand(example(away, 'pinset peers away laptop on'))
    .addCommand(example(remove, 'pinset peers rm bob'))
}

async function changeMember(context: Context, what: string, settings: MemberSettingsChange): Promise<void> {
  const { client, signal } = context
  const peer = await findPeer(context, what)
  await client.changeMember(peer, settings, { signal })
  const status = await client.cluster({ signal })
  const member = status.members.find(({ peerId }) => peerId === peer)
  const away = settings.mayBeAway === undefined ? '' : `${settings.mayBeAway ? 'may be away' : 'must stay on'}, and `
  const json = { peer, vote: member?.vote, may_be_away: member?.mayBeAway }
  await context.print(json, `${what} ${away}${voteClause(member)}; ${quorumText(status)}`)
}

function voteClause(member: MemberStatus | undefined): string {
  if (member?.suffrage === 'voter') return 'has a vote'
  return member?.wanted === 'learner' ? 'has no vote' : 'gets a vote once it has caught up'
}

async function removePeer(context: Context, what: string, force: boolean): Promise<void> {
  const peer = await findPeer(context, what)
  await removeWithReport(context, context.client, { peer, what, force })
  await context.print({ removed: peer }, `removed ${what === peer ? peer : `${what} (${peer})`}`)
}

/** @param what - the name of the peer for messages. */
export async function removeWithReport(
  context: Context,
  client: PinsetClient,
  { peer, what, force }: { readonly peer: PeerId; readonly what: string; readonly force: boolean },
): Promise<void> {
  const report = lineReporter(context)
  try {
    for await (const { pins, copies } of client.rmPeer(peer, { force, signal: context.signal })) {
      const copiesLeft = copies > 0 ? `${countText(copies, 'copy', 'copies')} to make` : 'checking the copies'
      const left = pins > 0 ? `${countText(pins, 'pin')} to move` : copiesLeft
      report(`${what} stays until other peers have its pins: ${left}`)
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
async function printPeerTable(context: Context, peers: AsyncIterable<PeerInfo>): Promise<void> {
  const found = await Array.fromAsync(peers)
  const { client, signal } = context
  const { members } = await client.cluster({ signal })
  const votes = new Map(members.map((member) => [member.peerId, voteText(member)]))
  const remarks = ({ id, tags }: PeerInfo): string =>
    [votes.get(id) === 'voter' ? '' : votes.get(id), tagsText(tags)].filter(Boolean).join(', ')
  const address = ({ addresses, error }: PeerInfo): string =>
    error === '' ? withoutPeerId(addresses[0] ?? '') : 'does not answer'
  const columns: readonly Column<PeerInfo>[] = [
    { title: 'NAME', least: 12, cell: ({ name }) => name },
    { title: 'PINS', least: 12, cell: ({ pins }) => (pins === null ? '' : pinCountsText(pins)) },
    { title: 'FREE', least: 8, cell: ({ storage }) => (storage === null ? '' : bytesText(storage.freeBytes)) },
    { title: 'TAGS', least: 8, cell: remarks },
    { title: 'ADDRESS', least: 26, cell: address },
    { title: 'PEER ID', least: 8, cell: ({ id }) => id },
  ]
  await context.printTable(columns, found.sort(byName))
}

async function addPeer(context: Context, address: string): Promise<void> {
  const { client, signal } = context
  const added = await client.addPeer(address, { signal })
  // If this call fails, the peer was added anyway.
  const status = context.json ? null : await client.cluster({ signal }).catch(() => null)
  const member = status?.members.find(({ peerId }) => peerId === added.id)
  await context.print(PEER.write(added), `${peerText(added)}\nadded; it ${voteClause(member)}`)
}
