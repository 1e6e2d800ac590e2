/**
 * A replicated pinset on a Raft node.
 *
 * @module @pinset/consensus
 */
export { IDEMPOTENCY_LIMITS, OPERATION_VERSION } from './codec/limits.ts'
export {
  decodeMembershipEntry,
  encodeAdmissionRecord,
  encodeMembershipEntry,
  membershipOf,
  toRaftMembership,
} from './codec/membership-codec.ts'
export { clusterIdOf, extendChain } from './machine/digests.ts'
export { decodePinRecord, pinRowKey } from './machine/rows.ts'
export { foundCluster } from './membership/next-membership.ts'
export { PinsetConsensus } from './pinset-consensus.ts'
export type * from './ports.ts'
export { CONSENSUS_METHODS } from './codec/rpc-codec.ts'
export { newestMembership, readWholeLog, recoverCluster } from './recovery.ts'
export { DEFAULT_LIMITS } from './settings.ts'
export type { ConsensusLimits, JoinInit, PinsetConsensusInit } from './settings.ts'
export { delay } from './waiting.ts'
export { type PinsetPage, pinsetPages } from './pinset-pages.ts'
