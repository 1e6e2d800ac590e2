/** `pinset id` and `pinset peers`. */
import type { PinsetClient } from '@pinset/client'
import { PEER, PEER_IDENTITY } from '@pinset/endpoints'
import { type PeerId, type PeerIdentity, type PeerInfo } from '@pinset/interface'
import { countText, bytesText } from '@pinset/model'
import { Argument, Command } from 'commander'

import { checkMember } from '../connection/target.ts'
import type { Context } from '../context.ts'
import { example, peerAddress } from '../options/arguments.ts'
import { findPeer } from '../options/names.ts'
import { byName, peerText, pinCountsText, quorumText, tagsText, visible, voteText } from '../output/format.ts'
import { lineReporter } from '../output/progress.ts'
import type { Column } from '../output/table.ts'

const PEER_COLUMNS: readonly Column[] = [
  { title: 'NAME', least: 12 },
  { title: 'PINS', least: 12 },
  { title: 'FREE', least: 8 },
  { title: 'TAGS', least: 8 },
  { title: 'ADDRESS', least: 26 },
  { title: 'PEER ID', least: 8 },
]

export function idCommand(context: Context): Command {
  const command = new Command('id')
    .description('Show this peer: its id, addresses and IPFS node. With an address, show which peer answers there.')
    .summary('Show this peer, or who answers at an address')
    .argument('[multiaddr]', 'the address of another peer, which ends with /p2p/ and its id', peerAddress)
    .action((address?: string) => showId(context, address))
  return example(command, 'pinset id', 'pinset id /ip4/10.0.0.4/tcp/9096/p2p/12D3KooW…')
}

async function showId(context: Context, address: string | undefined): Promise<void> {
  const client = await context.client()
  const { signal } = context
  if (address === undefined) {
    await context.print(await client.id({ signal }), PEER.write, peerText)
    return
  }
  const found = await client.identify(address, { signal })
  const { clusterId } = await client.cluster({ signal })
  await context.print(found, PEER_IDENTITY.write, (peer) => identityText(peer, clusterId))
}

function identityText({ peerId, name, clusterId }: PeerIdentity, ownClusterId: string | null): string {
  const who = visible(name === '' ? peerId : `${name} (${peerId})`)
  if (clusterId === null) return `${who}, in no cluster yet`
  return `${who}, in ${clusterId === ownClusterId ? 'this cluster' : `the cluster ${clusterId}`}`
}

export function peersCommand(context: Context): Command {
  const list = new Command('ls').description('List the peers of the cluster').action(async () => {
    const client = await context.client()
    if (!context.json) await checkMember(client, { signal: context.signal })
    const peers = client.peers({ signal: context.signal })
    if (context.json || context.io.stdout.isTTY !== true) await context.printAll(peers, PEER.write, peerText)
    else await printPeerTable(context, peers)
  })
  const add = new Command('add')
    .description('Add a peer that was made with `pinset init --wait`, or tell this peer the new address of a member')
    .summary('Add a peer that was made with `pinset init --wait`')
    .argument('<multiaddr>', 'address of the new peer, as `pinset id` prints it there', peerAddress)
    .action((address: string) => addPeer(context, address))
  const vote = new Command('vote')
    .description(
      'Give a peer a vote, or take its vote. Changes need more than half of the votes. A peer without a vote keeps the same pins, but may be off for weeks.',
    )
    .summary('Give a peer a vote, or take it')
    .argument('<peer>', 'name or id of the peer')
    .addArgument(new Argument('<vote>', 'whether the peer has a vote').choices(['on', 'off']))
    .action((what: string, value: string) => changeVote(context, what, value === 'on'))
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
    .addCommand(example(vote, 'pinset peers vote laptop off', 'pinset peers vote nas on'))
    .addCommand(example(remove, 'pinset peers rm bob'))
}

async function changeVote(context: Context, what: string, hasVote: boolean): Promise<void> {
  const client = await context.client()
  const { signal } = context
  const peer = await findPeer(client, what, { signal })
  await client.changeVote(peer, hasVote, { signal })
  const done = hasVote ? `${what} gets a vote as soon as it has caught up` : `${what} has no vote any more`
  const status = await client.cluster({ signal })
  await context.print(
    peer,
    (id) => ({ peer: id, vote: hasVote }),
    () => `${done}; ${quorumText(status)}`,
  )
}

async function removePeer(context: Context, what: string, force: boolean): Promise<void> {
  const client = await context.client()
  const peer = await findPeer(client, what, { signal: context.signal })
  await removeWithReport(context, client, { peer, what, force })
  await context.print(
    peer,
    (id) => ({ removed: id }),
    (id) => `removed ${what === id ? id : `${what} (${id})`}`,
  )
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
  const found: PeerInfo[] = []
  for await (const peer of peers) found.push(peer)
  const client = await context.client()
  const { members } = await client.cluster({ signal: context.signal })
  const votes = new Map(members.map((member) => [member.peerId, voteText(member)]))
  const rows = found
    .sort(byName)
    .map(({ name, id, addresses, pins, storage, tags, error }) => [
      name,
      pins === null ? '' : pinCountsText(pins),
      storage === null ? '' : bytesText(storage.freeBytes),
      [votes.get(id) === 'voter' ? '' : (votes.get(id) ?? ''), tagsText(tags)].filter((text) => text !== '').join(', '),
      error === '' ? (addresses[0] ?? '').replace(/\/p2p\/.*$/u, '') : 'does not answer',
      id,
    ])
  await context.printTable(PEER_COLUMNS, rows)
}

async function addPeer(context: Context, address: string): Promise<void> {
  const client = await context.client()
  const added = await client.addPeer(address, { signal: context.signal })
  // If this call fails, the peer was added anyway.
  const status = context.json ? null : await client.cluster({ signal: context.signal }).catch(() => null)
  const member = status?.members.find(({ peerId }) => peerId === added.id)
  const vote =
    member?.suffrage === 'voter'
      ? 'it has a vote'
      : member?.wanted === 'learner'
        ? 'it has no vote'
        : 'it gets a vote once it has caught up (see `pinset cluster status`)'
  await context.print(added, PEER.write, (info: PeerInfo) => `${peerText(info)}\nadded; ${vote}`)
}
