/**
 * Handles the calls of other peers.
 *
 * The connection identifies the caller: a request in the name of another peer is refused. Requests for the leader are
 * handled only by the leader. Other peers do not forward them.
 */
import {
  NoLeaderError,
  NotAdmittedError,
  type Obstacle,
  type PeerId,
  RefusedError,
  type Rpc,
  type RpcContext,
  toError,
} from '@pinset/interface'

import type { CommandGroup } from './codec/entry-codec.ts'
import type { Newcomer } from './codec/membership-change.ts'
import { type AdmissionRecord, membershipOf, membershipOrNone } from './codec/membership-codec.ts'
import { type CommittedMembership, CONSENSUS_METHODS, type JoinRequest, type LogStatus } from './codec/rpc-codec.ts'
import { type ChangeMembershipRequest, errorToResponse, type LeaderResponse } from './codec/rpc-messages.ts'
import type { MembershipChanges } from './membership/changes.ts'
import type { ClusterMembers } from './membership/cluster-members.ts'
import type { RaftRuntime } from './raft-runtime.ts'
import { confirmCommitIndex, type Reader } from './reads.ts'
import { fingerprintOf, checkNewcomerFingerprint } from './state/fingerprint.ts'
import type { Proposer } from './writes/proposer.ts'

interface Served {
  readonly runtime: RaftRuntime
  readonly self: () => Newcomer
  /** Ask for a change of the membership; resolves once it is applied here. */
  readonly change: (change: ChangeMembershipRequest['change'], signal: AbortSignal) => Promise<unknown>
  readonly reader: Pick<Reader, 'reach'>
  readonly proposer: Pick<Proposer<unknown>, 'submit'>
  readonly comparison: { readonly isOutvoted: boolean }
  readonly changes: MembershipChanges
  readonly members: Pick<ClusterMembers, 'needsIntroduction' | 'introduced'>
}

/** A working leader can end the other obstacles, or they do not keep a member from confirming entries. */
const LOCAL_FAULTS = new Set<Obstacle['kind'] | undefined>(['disk', 'unreadable', 'snapshot-failed'])

/** Begins to handle calls. Returns a function that ends this. */
export function serve(rpc: Rpc, served: Served): () => void {
  const { runtime, self } = served
  const handlers = [
    // For peers that want to join, or have to find their cluster again.
    rpc.handle(CONSENSUS_METHODS.identify, async () => {
      const { clusterId, epoch } = runtime.storage.identity
      return { self: self(), clusterId, epoch, fingerprint: fingerprintOf(runtime.machine) }
    }),
    rpc.handle(CONSENSUS_METHODS.join, (request, context) => join(served, request, context)),
    rpc.handle(CONSENSUS_METHODS.membership, async () => committedMembership(runtime)),
    rpc.handle(CONSENSUS_METHODS.confirmLeader, async (_, { signal }) => {
      if (runtime.leader === null || runtime.driver.haltCause !== null) throw new NoLeaderError('there is no leader')
      await served.reader.reach({ consistency: 'linearizable', signal })
      return committedMembership(runtime)
    }),
    rpc.handle(CONSENSUS_METHODS.trust, async (storageId, { from }) =>
      served.members.needsIntroduction(from, storageId) ? runtime.peerset.trust : null,
    ),
    rpc.handle(CONSENSUS_METHODS.introduce, async (introduction, { from, signal }) => {
      await served.members.introduced(from, introduction, signal)
      return null
    }),
    rpc.handle(CONSENSUS_METHODS.logStatus, async () => describeLog(runtime)),

    // For members.
    rpc.handle(CONSENSUS_METHODS.propose, (group, { from }) => propose(served, group, from)),
    rpc.handle(CONSENSUS_METHODS.readIndex, () => confirmCommitIndex(runtime)),
    rpc.handle(CONSENSUS_METHODS.reportProgress, async (report, { from }) => {
      runtime.progress.received(from, report)
      return null
    }),
    rpc.handle(CONSENSUS_METHODS.checkpoints, async () => ({
      checkpoints: runtime.applier.checkpoints(),
      timeMs: runtime.clock.wallMs(),
      isOutvoted: served.comparison.isOutvoted || undefined,
    })),
    rpc.handle(CONSENSUS_METHODS.changeMembership, (request, context) =>
      changeMembership(served.changes, request, context),
    ),
  ]

  return () => {
    for (const takeAway of handlers) takeAway()
  }
}

async function join(
  { change, runtime }: Served,
  { newcomer, clusterId, ticket, mayBeAway, vote, fingerprint }: JoinRequest,
  { from, signal }: RpcContext,
): Promise<AdmissionRecord> {
  const { identity } = runtime.storage
  if (newcomer.peerId !== from) {
    throw new RefusedError(`${from} asks to let in ${newcomer.peerId}; a peer asks for itself`)
  }
  if (identity.clusterId !== clusterId) {
    throw new NotAdmittedError(
      `this peer belongs to ${identity.clusterId ?? 'no cluster'}, not to ${clusterId}; use a token of this cluster`,
    )
  }
  checkNewcomerFingerprint(runtime.machine, { version: newcomer.supportedVersion, fingerprint })

  await change({ kind: 'add-peer', newcomer, mayBeAway, ticket, vote }, signal)
  const { membershipIndex: index, membership } = runtime.meta
  return { clusterId, epoch: identity.epoch, index, members: membershipOf(membership).members }
}

function committedMembership({ storage, meta }: RaftRuntime): CommittedMembership {
  const { clusterId, epoch } = storage.identity
  if (clusterId === null) throw new NotAdmittedError('this peer belongs to no cluster yet')
  const { membershipIndex, membership, appliedIndex, appliedTerm } = meta
  const { members } = membershipOrNone(membership)
  return { clusterId, epoch, index: membershipIndex, members, appliedIndex, appliedTerm }
}

function describeLog(runtime: RaftRuntime): LogStatus {
  const { clusterId, epoch } = runtime.storage.identity
  const { reachable, obstacle } = runtime.progress.of(runtime.peerId)
  const takesEntries = reachable && !LOCAL_FAULTS.has(obstacle?.kind)
  return { clusterId, epoch, lastId: runtime.status().lastId, takesEntries }
}

async function propose(
  { proposer, runtime }: Served,
  { peerId, storageId, startedMs, lowWater, serials, commands, keys }: CommandGroup<Uint8Array>,
  from: PeerId,
): Promise<readonly LeaderResponse[]> {
  if (peerId !== from) throw new RefusedError(`${from} proposes in the name of another peer`)
  runtime.driver.awaitedBy(from)
  const submit = (serial: number, at: number): Promise<LeaderResponse> =>
    new Promise((respond) => {
      try {
        const command = runtime.codec.decodeCommand(commands[at] as Uint8Array)
        const idempotency = keys?.find((each) => each.serial === serial)
        proposer.submit(
          { requestId: { peerId, storageId, startedMs, serial, lowWater }, command, idempotency },
          respond,
        )
      } catch (err) {
        respond(errorToResponse(toError(err)))
      }
    })
  return await Promise.all(serials.map(submit))
}

async function changeMembership(
  changes: MembershipChanges,
  { change, requestId }: ChangeMembershipRequest,
  { from, signal }: RpcContext,
): Promise<LeaderResponse> {
  if (requestId.peerId !== from) {
    throw new RefusedError(`${from} asks in the name of ${requestId.peerId}`)
  }
  return await changes.make(change, requestId, signal)
}
