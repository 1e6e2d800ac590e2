/**
 * A followed version keeps its proof: its signed records, and the blocks on its path. The gateway passes on the proof
 * of the version that it serves, so a reader can verify this version without the source.
 */
import { type Block, carHeader, carSection, RAW } from '@pinset/dag'
import { followOwner } from '@pinset/endpoints'
import {
  DEFAULT_PIN_OPTIONS,
  INTERNAL_OWNER,
  type NameRecord,
  type OwnedName,
  RefusedError,
  UNNAMED,
} from '@pinset/interface'
import { cidText, parseCid } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { Readable } from 'node:stream'

import type { PeerParts } from '../feature.ts'
import { FOLLOW_LIMITS, type Proof, PROOFS, rowKey, type StoredFollow } from './follow-table.ts'
import { forgetRows, type Poll, readRows } from './poll.ts'
import { unpin } from './removals.ts'

/** The name with the versions of a follow. The versions of a list are outside of the follow's quota. */
export function versionsOf({ name, isPublicList }: Pick<StoredFollow, 'name' | 'isPublicList'>): OwnedName {
  return { owner: isPublicList ? INTERNAL_OWNER : followOwner({ name }), name }
}

/**
 * Returns the proof of the served version. While a volunteer still records the pins of this version, it returns the
 * proof of the previous version.
 */
export async function findProof(
  { consensus, served }: Pick<PeerParts, 'consensus' | 'served'>,
  follow: StoredFollow,
): Promise<Proof | undefined> {
  const name = versionsOf(follow)
  const [versions, choice] = await Promise.all([served.candidates(name), served.choose(name)])
  const at = versions.findIndex(({ cid }) => cid.equals(choice.served?.cid))
  if (at === -1) return undefined

  for (const { cid } of versions.slice(at, at + 2)) {
    const [row] = (await consensus.range(PROOFS, { equals: rowKey(follow.name, cidText(cid)) })).rows
    if (row !== undefined) return row.value
  }
  return undefined
}

/**
 * Keeps the proof for this CID, and drops the proofs of versions that are gone. Writes nothing if nothing is new.
 *
 * @throws {RefusedError} when a block of the path cannot be pinned.
 */
export async function keepProof(
  poll: Poll,
  version: CID,
  records: readonly NameRecord[],
  blocks: readonly Block[] = [],
): Promise<void> {
  const { name, revision } = poll.follow
  const cid = cidText(version)
  // Raw blocks have no links. So the other entries of these folders are neither kept nor counted as private content.
  const path = blocks.map((block) => ({ ...block, cid: CID.createV1(RAW, block.cid.multihash) }))
  const proof: Proof = {
    records: records.slice(0, FOLLOW_LIMITS.maxProofRecords).map((each) => ({ ...each, sequence: `${each.sequence}` })),
    path: path.map((block) => cidText(block.cid)),
  }

  const before = await readRows(poll, PROOFS)
  const present = before.get(cid)
  await pinPath(poll, path)
  if (present === undefined || Buffer.compare(PROOFS.encode(present), PROOFS.encode(proof)) !== 0) {
    await poll.write({ kind: 'prove', name, revision, cid, proof })
  }

  const versions = await readVersions(poll)
  const kept = new Map([...before].filter(([each]) => versions.has(each))).set(cid, proof)
  const needed = pathBlocksOf(kept)
  const unused = [...pathBlocksOf(before)].filter((block) => !needed.has(block))
  const gone = [...before.keys()].filter((each) => !kept.has(each))
  await unpinPath(poll, unused)
  await forgetRows(poll, gone)
}

async function readVersions({ peer, follow, signal }: Poll): Promise<ReadonlySet<string>> {
  await using view = await peer.consensus.state({ signal })
  const versions = view.requests({ by: 'name', ...versionsOf(follow) }, { signal })
  return new Set(await Array.fromAsync(versions, ({ cid }) => cidText(cid)))
}

function pathBlocksOf(proofs: ReadonlyMap<string, Proof>): Set<string> {
  return new Set([...proofs.values()].flatMap(({ path }) => path))
}

/** Without a visibility, these pins publish nothing private. */
async function pinPath(poll: Poll, path: readonly Block[]): Promise<void> {
  if (path.length === 0) return

  const { peer, owner, signal } = poll
  const cids = path.map(({ cid }) => cid)

  const requests = cids.map((cid) => ({ ...DEFAULT_PIN_OPTIONS, cid, owner, mode: 'direct' }))
  const refused = await poll.pin(Readable.from(requests))
  if (refused.length > 0) throw new RefusedError('its path was not pinned')

  const lacking = await peer.cluster.retry(cids, { dryRun: true, signal })
  if (lacking.length === 0) return

  // The other blocks came from the members.
  const foreign = path.filter(({ bytes }) => poll.fromGateways.has(bytes))
  await poll.store([carHeader([]), ...foreign.flatMap((block) => carSection(block))], { isForeign: true })
  await peer.cluster.retry(cids, { signal })
}

async function unpinPath(poll: Poll, blocks: readonly string[]): Promise<void> {
  const cids = blocks.map((each) => parseCid(each))
  const { records } = await poll.peer.consensus.find(cids, { signal: poll.signal })
  const requests = records.flatMap((record) => record?.requests ?? [])
  const own = requests.filter(({ owner, name, mode }) => owner === poll.owner && name === UNNAMED && mode === 'direct')
  await unpin(poll, own)
}
