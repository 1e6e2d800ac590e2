/** Finds out before the first byte of an upload how many copies its pin will want, and on which peers. */
import { chooseUpdated, usesLabel } from '@pinset/catalog'
import {
  type AbortOptions,
  ADMIN_OWNER,
  ALL_PEERS,
  type ImportOptions,
  type PinRecord,
  RefusedError,
  type StoredRequest,
  UNNAMED,
} from '@pinset/interface'
import { explainNoLeader } from '@pinset/members'
import { allocationsOf } from '@pinset/model'

import { findVersions, type PoolContext, wantsShards, type PlacementPolicy } from '../context.ts'

/**
 * A forecast of the options that the pin will get. The pin itself does not depend on it.
 *
 * @returns undefined if this peer will keep the whole content.
 * @throws {RefusedError} when the upload names peers, but all peers would keep it.
 */
export async function findPlacementPolicy(
  { consensus }: Pick<PoolContext, 'consensus'>,
  { pin = {}, shardBytes, signal }: ImportOptions,
): Promise<PlacementPolicy | undefined> {
  const { members, replaced } = consensus.peers().membership
  const parent = await findParent(consensus, pin, { signal })
  const factor =
    pin.replicationFactorMin ||
    pin.replicationFactorMax ||
    parent?.request?.replicationFactorMin ||
    consensus.defaultReplication().min

  if (factor === ALL_PEERS && pin.userAllocations?.length) {
    throw new RefusedError(
      'all peers would keep this upload, and not only the named peers; add --replication, or leave out --allocations',
    )
  }

  // As in the allocator, a successor replaces a peer that has lost its data.
  const named = factor > 0 ? (pin.userAllocations ?? parent?.request?.userAllocations ?? []) : []
  const successors = new Set(replaced.flatMap(({ peerId, successor }) => (named.includes(peerId) ? successor : [])))
  const remaining = members.map(({ peerId }) => peerId).filter((id) => named.includes(id) || successors.has(id))
  // If all named peers were removed, the upload follows the previous version. It must not go to just any peer.
  const userAllocations = named.length > 0 && remaining.length === 0 ? allocationsOf(parent?.record.pin) : remaining

  const maxCopies =
    pin.replicationFactorMax || parent?.request?.replicationFactorMax || consensus.defaultReplication().max
  const policy = { copies: Math.max(1, factor), maxCopies, userAllocations, previous: parent?.record.pin, shardBytes }
  return (factor > 0 && members.length > 1) || wantsShards(policy) ? policy : undefined
}

/** The pin that the upload updates, or else the newest version of its name. The new pin inherits from `request`. */
async function findParent(
  consensus: PoolContext['consensus'],
  given: NonNullable<ImportOptions['pin']>,
  { signal }: AbortOptions,
): Promise<{ readonly record: PinRecord; readonly request: StoredRequest | undefined } | undefined> {
  const { owner = ADMIN_OWNER, name = UNNAMED, pinUpdate = null } = given
  if (name === UNNAMED && pinUpdate === null) return undefined

  // A peer that is behind may not know the named peers.
  const cids = pinUpdate === null ? [] : [pinUpdate]
  const [record] = (await consensus.find(cids, { consistency: 'linearizable', signal }).catch(explainNoLeader)).records
  if (record !== undefined) return { record, request: chooseUpdated(record, { owner, name }) }

  const [newest] = await findVersions(consensus, { owner, name }, 1, { signal })
  if (newest === undefined || !usesLabel({ kind: 'version', given })) return newest
  return (await consensus.hasSettings({ owner, name }, { signal })) ? newest : { ...newest, request: undefined }
}
