/** Reads the database of a peer that does not run, and lets this peer go on alone when the other members are lost. */
import { type Member, type Membership, type PeerId, PREPARED_INVITATION, type StateWrite } from '@pinset/interface'
import type { NodeId } from '@pinset/raft'

import { EntryCodec } from '../codec/entry-codec.ts'
import { encodeMembershipEntry, membershipOrNone } from '../codec/membership-codec.ts'
import type { ReplicaStorage } from '../ports.ts'
import type { Rows, StateMachine } from '../state-machine.ts'
import { AppliedState } from '../state/applied-state.ts'
import { applyEntry } from '../state/apply-entry.ts'

const CHUNK_BYTES = 64 * 1024

/** A database that can begin a new epoch. */
interface RecoverableStorage extends ReplicaStorage {
  beginEpoch(next: { readonly epoch: number; readonly membership: Uint8Array; readonly voter: NodeId }): Promise<void>
}

/**
 * Apply the committed entries of the log, as each start does. Later entries may not be committed, so they are not
 * written.
 *
 * @returns the rows after all entries, and what the later entries would change.
 * @throws {UpgradeRequiredError} a newer version has written the log.
 */
export async function readWholeLog<Command>(
  { log, state: store }: ReplicaStorage,
  machine: StateMachine<Command, unknown>,
): Promise<{ readonly rows: Pick<Rows, 'get'>; readonly unwritten: StateWrite }> {
  const codec = new EntryCodec(machine)
  const state = new AppliedState(store)
  const applyNext = async (to: number): Promise<void> => {
    const { decoded, stopped } = codec.decodeEntries(await log.read(state.position.appliedIndex + 1, to, CHUNK_BYTES))
    if (stopped !== null) throw stopped
    for (const entry of decoded) state.transaction(() => applyEntry(machine, state, entry))
  }
  const { commitIndex, lastIndex } = log.boot
  while (state.position.appliedIndex < commitIndex) {
    await applyNext(commitIndex)
    await state.write({ sync: false })
  }
  while (state.position.appliedIndex < lastIndex) await applyNext(lastIndex)
  return { rows: state, unwritten: state.changes() }
}

/** The newest membership in the log. It may not be committed. */
export function newestMembership({ log }: Pick<ReplicaStorage, 'log'>): Membership {
  const { base, memberships } = log.boot
  return membershipOrNone(memberships.at(-1)?.data ?? base.membership)
}

/**
 * Make this peer the only member of its cluster, in a new epoch. Everything in its log counts as committed. The state,
 * the secrets and the settings stay.
 *
 * The other members must be lost for good: if they still run, there are two clusters.
 */
export async function recoverCluster(
  storage: RecoverableStorage,
  {
    peerId,
    name,
    timeMs,
    version = 1,
  }: { readonly peerId: PeerId; readonly name: string; readonly timeMs: number; readonly version?: number },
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
    supportedVersion: version,
  }
  // A peer that was given up may have an invitation. Only the prepared secret goes on working, for the machines with
  // empty volumes.
  const invitations = membership.invitations.filter((each) => each.name === PREPARED_INVITATION)
  const data = encodeMembershipEntry({
    version,
    next: { ...membership, members: [self], invitations, returning: [] },
    cause: { op: 'recover', requestId: { peerId, storageId, startedMs: timeMs, serial: 1, lowWater: 0 }, timeMs },
  })
  // With the time, two peers that both go on alone are in different epochs. Their logs contradict each other.
  const epoch = Math.max(storage.identity.epoch + 1, timeMs)
  await storage.beginEpoch({ epoch, membership: data, voter: peerId })
}
