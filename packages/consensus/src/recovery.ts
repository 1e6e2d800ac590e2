/** Reads the database of a peer that does not run, and lets this peer go on alone when the other members are lost. */
import { type Member, type Membership, type PeerId, PREPARED_INVITATION, type StateWrite } from '@pinset/interface'
import type { NodeId } from '@pinset/raft'

import { decodeEntries } from './codec/entry-codec.ts'
import { OPERATION_VERSION } from './codec/limits.ts'
import { encodeMembershipEntry, membershipOrNone } from './codec/membership-codec.ts'
import { loadRows } from './machine/loaded-rows.ts'
import { type Applied, applyEntries } from './machine/machine.ts'
import type { ConsensusStorage } from './ports.ts'

const CHUNK_BYTES = 64 * 1024

/** A database that can begin a new epoch. */
interface RecoverableStorage extends ConsensusStorage {
  beginEpoch(next: { readonly epoch: number; readonly membership: Uint8Array; readonly voter: NodeId }): Promise<void>
}

/**
 * Apply the committed entries of the log, as each start does. Later entries may not be committed, so they are not written.
 *
 * @returns what the later entries would change, with the meta data after all entries.
 * @throws {UpgradeRequiredError} a newer version has written the log.
 */
export async function readWholeLog(storage: ConsensusStorage): Promise<StateWrite> {
  const { commitIndex, lastIndex } = storage.log.boot
  while (storage.state.meta.appliedIndex < commitIndex) {
    const { write } = await applyNext(storage, commitIndex, CHUNK_BYTES)
    await storage.state.write(write, { sync: false })
  }
  const { meta } = storage.state
  return meta.appliedIndex < lastIndex
    ? (await applyNext(storage, lastIndex, Infinity)).write
    : { puts: [], deletes: [], meta }
}

async function applyNext({ log, state }: ConsensusStorage, to: number, maxBytes: number): Promise<Applied> {
  const { meta } = state
  const { decoded, stopped } = decodeEntries(await log.read(meta.appliedIndex + 1, to, maxBytes))
  if (stopped !== null) throw stopped
  return applyEntries(meta, decoded, await loadRows(state, meta, decoded))
}

/** The newest membership in the log. It may not be committed. */
export function newestMembership({ log }: Pick<ConsensusStorage, 'log'>): Membership {
  const { base, memberships } = log.boot
  return membershipOrNone(memberships.at(-1)?.data ?? base.membership)
}

/**
 * Make this peer the only member of its cluster, in a new epoch. Everything in its log counts as committed. Users, domains, secrets and the replication factors
 * stay.
 *
 * The other members must be lost for good: if they still run, there are two clusters.
 */
export async function recoverCluster(
  storage: RecoverableStorage,
  { peerId, name, timeMs }: { readonly peerId: PeerId; readonly name: string; readonly timeMs: number },
): Promise<void> {
  const { storageId } = storage.identity
  const membership = newestMembership(storage)
  const known = membership.members.find((member) => member.peerId === peerId)
  const self: Member = {
    peerId,
    storageId,
    name: known?.name ?? name,
    site: known?.site ?? '',
    addresses: known?.addresses ?? [],
    suffrage: 'voter',
    vote: 'auto',
    mayBeAway: false,
    supportedVersion: OPERATION_VERSION,
  }
  // A peer that was given up may have an invitation. Only the prepared secret goes on working, for the machines with empty volumes.
  const invitations = membership.invitations.filter((each) => each.name === PREPARED_INVITATION)
  const data = encodeMembershipEntry({
    version: OPERATION_VERSION,
    next: { ...membership, members: [self], invitations, returning: [] },
    cause: { op: 'recover', requestId: { peerId, storageId, startedMs: timeMs, serial: 1, lowWater: 0 }, timeMs },
  })
  // With the time, two peers that both go on alone are in different epochs. Their logs contradict each other.
  const epoch = Math.max(storage.identity.epoch + 1, timeMs)
  await storage.beginEpoch({ epoch, membership: data, voter: peerId })
}
