/**
 * A process that knows the secret of the cluster but is not a member. It can open connections and make the calls that
 * are open to everybody.
 *
 * It mostly contacts peers that know no leader. No member may accept it as a member, ask it anything (`calls.ts`), or
 * accept Raft messages from it. Otherwise it could vote or become leader.
 */
import type { PeerId } from '@pinset/interface'
import { CONSENSUS_METHODS } from '@pinset/replica/internal'
import { createPlainSigner } from '@pinset/transport/testing'

import { voucherText } from '../../../../packages/replica/src/membership/vouchers.ts'
import { Violation } from '../invariants/violation.ts'
import type { Random } from '../random.ts'
import { membersOf } from './memberships.ts'
import type { SimulatedPeer } from './peer.ts'
import type { World } from './world.ts'

export const stranger = '12D3KooWstranger' as PeerId

export function startStranger(world: World): void {
  world.rhythms.repeat('fault', 'stranger', world.swarm.faults.stranger, (random) => speak(world, random))
}

function speak(world: World, random: Random): string | null {
  const bound = world.peers.filter(({ running, transport }) => running && transport?.identity.clusterId !== null)
  const leaderless = bound.filter(({ leader }) => leader === null)
  const peer = leaderless.length > 0 ? random.pick(leaderless) : bound.length > 0 ? random.pick(bound) : null
  if (peer === null) {
    return null
  }
  // It may name the database of a member as its own.
  const storageId = random.pick(['storage-of-a-stranger', ...world.peers.map((other) => other.storageId)])
  world.guard(() => intrude(world, peer, storageId))
  introduce(world, peer).catch((err: unknown) => world.report(err))
  return `wants to send Raft messages to ${peer.name}${peer.leader === null ? ', which knows no leader' : ''}`
}

function intrude(world: World, peer: SimulatedPeer, storageId: string): void {
  const { transport, consensus } = peer
  if (transport === null || consensus === null) {
    return
  }
  if (transport.admits(stranger, { ...transport.identity, storageId }) || consensus.admission.isMember(stranger)) {
    throw new Violation('strangers', `${peer.id} lets in ${stranger}, which is no member`)
  }
  world.count(peer.leader === null ? 'stranger refused, no leader known' : 'stranger refused')
}

/** Shows what a removed peer can have: an old voucher, and new ones with its own signature. */
async function introduce(world: World, { transport }: SimulatedPeer): Promise<void> {
  const record = membersOf(world.checker.history.membership()).members[0]
  if (transport === null || record === undefined) return

  const storageId = 'storage-of-a-stranger'
  const trust = await transport.calls.serveStranger(CONSENSUS_METHODS.trust, storageId)
  const trusted = trust?.signers[0]
  if (trust === null || trust.index === 0 || trusted === undefined) return

  const member = { ...record, peerId: stranger, storageId }
  for (const { key, ...claim } of [
    { signer: trusted, key: trusted, index: trust.index - 1 },
    { signer: trusted, key: stranger, index: trust.index },
    { signer: stranger, key: stranger, index: trust.index },
  ]) {
    const signed = await createPlainSigner(key).sign(voucherText(transport.identity, claim.index))
    await transport.calls.serveStranger(CONSENSUS_METHODS.introduce, { member, voucher: { ...claim, ...signed } })
  }
  world.count('stranger shows vouchers')
}
