/**
 * One poll of a followed name. A new value becomes the next version, and retention removes old versions once it is
 * verified.
 */
import { type Block, type GetBlock, IDENTITY } from '@pinset/dag'
import {
  type Consensus,
  KEEP_ALL,
  type ListedRequest,
  type NameRecord,
  type OwnedName,
  QuotaExceededError,
  RefusedError,
  SourceError,
} from '@pinset/interface'
import { cidText, listRequests, parseCid } from '@pinset/model'
import { parseGateway } from '@pinset/sources'
import { resolvePath } from '@pinset/unixfs'
import type { CID } from 'multiformats/cid'

import { readHistory } from '../ipns/keys.ts'
import { parseListPath } from '../public-list/list-paths.ts'
import { copyPins } from './copy-pins.ts'
import { FOLLOW_LIMITS, NO_HISTORY } from './follow-table.ts'
import { listGateways, openBlocks, resolveSource, withoutQuery } from './name-source.ts'
import type { Poll } from './poll.ts'
import { keepProof, versionsOf } from './proofs.ts'

/**
 * Resolves the name, and pins its value. Writes nothing if the name has the same value and the same records.
 *
 * @throws {SourceError} when the source fails, sends an old record, or has become a list.
 * @throws {RefusedError} when the value is private content of this cluster, or cannot be pinned.
 */
export async function pollName(poll: Poll): Promise<void> {
  const { peer, follow, signal } = poll
  const newest = await findNewest(peer.consensus, versionsOf(follow), signal)
  const { path, records } = await resolveSource(peer, follow, { signal })
  if (parseListPath(path)) throw new SourceError('the name now points to a list of pins; to keep them, follow it again')

  const [, rootText = '', ...names] = path.split('/').filter((name) => name !== '')
  const root = parseCid(rootText)
  if (!root.equals(newest?.cid)) await checkNotPrivate(poll, root)

  using source = await openBlocks(poll, root)
  const { cid, blocks } = await readPath(source.getBlock, root, names)

  // The version comes last. So no later leader goes back to an older value, or finds a version without its proof.
  const isNewest = cid.equals(newest?.cid)
  if (!isNewest && names.length > 0) await checkNotPrivate(poll, cid)
  await acceptValue(poll, cid, records, isNewest)
  await keepProof(poll, cid, records, blocks)

  // After the source went back, all versions stay.
  const settings = { keep: poll.seen.mayHaveLostContent ? KEEP_ALL : follow.keep, source: withoutQuery(follow.source) }
  if (isNewest && newest?.keep === settings.keep && newest.source === settings.source) {
    await copyVersion(poll, cid, source.getBlock, { isNew: false })
    return
  }

  const version = { ...versionsOf(follow), ...settings, cid, origins: listGateways(follow), isNewSource: true }
  const visibility = (await hasVisibility(poll)) ? undefined : 'public'
  const { outcome } = await peer.cluster
    .addVersion(
      { ...version, visibility, mode: 'recursive', ifNewest: newest?.cid ?? null },
      { isFeature: true, getBlock: source.getBlock, signal },
    )
    .catch(explainQuota)
  if (outcome.kind !== 'pinned') {
    const reason = 'reason' in outcome ? outcome.reason : `somebody has changed ${follow.name} meanwhile`
    throw new RefusedError(`${cid.toString()} was not pinned: ${reason}`)
  }

  await copyVersion(poll, cid, source.getBlock, { isNew: true })
}

/**
 * Copies a private version from the gateways of the follow, because the IPFS node asks no gateway for a private pin.
 * This reveals nothing: the source itself has published the CID. The IPFS node fetches a public version.
 */
async function copyVersion(poll: Poll, cid: CID, getBlock: GetBlock, { isNew }: { isNew: boolean }): Promise<void> {
  const { peer, follow, signal } = poll
  const lacking = await peer.cluster.retry([cid], { dryRun: true, signal })
  const pin = (await peer.consensus.find(lacking, { signal })).records[0]?.pin
  if (pin === undefined) return

  const needsCopy = pin.visibility === 'private' && listGateways(follow).some((origin) => parseGateway(origin))
  const source = {
    title: withoutQuery(follow.source),
    ...(needsCopy && { getBlock: async (block: CID) => await getBlock(block) }),
    probe: () => resolveSource(peer, follow, { signal }),
  }
  await copyPins(poll, source, [{ ...pin, isNew, isPublic: false }])
}

/** Returns the newest committed version of a name, or undefined if it has none. Needs a quorum. */
export async function findNewest(
  consensus: Pick<Consensus, 'state'>,
  name: OwnedName,
  signal: AbortSignal,
): Promise<ListedRequest | undefined> {
  await using view = await consensus.state({ consistency: 'linearizable', signal })
  for await (const version of listRequests(view, { ...name, signal })) return version
  return undefined
}

/** A followed name begins as a public one. Afterwards, only an administrator changes that. */
async function hasVisibility({ peer, follow, signal }: Poll): Promise<boolean> {
  await using view = await peer.consensus.state({ signal })
  const [settings] = await view.settings([versionsOf(follow)])
  return settings?.visibility !== undefined
}

/** A new value may be private content of this cluster. No gateway is asked for it, and no source may publish it. */
async function checkNotPrivate({ peer, signal }: Poll, cid: CID): Promise<void> {
  const [mayLeave = false] = await peer.privateContent.mayLeave([cid], { signal })
  if (!mayLeave) throw new RefusedError(`${cid.toString()} is private here; check the source`)
}

/** @returns the CID at the end of the path, and the blocks before it. */
async function readPath(
  getBlock: GetBlock,
  root: CID,
  names: readonly string[],
): Promise<{ cid: CID; blocks: Block[] }> {
  const blocks: Block[] = []
  const readBlock: GetBlock = async (cid) => {
    if (blocks.length === FOLLOW_LIMITS.maxPathBlocks) {
      throw new SourceError(`its path has more than ${blocks.length} blocks; its owner must publish a shorter one`)
    }
    if (cid.multihash.code === IDENTITY) return cid.multihash.digest

    const bytes = await getBlock(cid)
    blocks.push({ cid, bytes })
    return bytes
  }

  const missing = (name: string): Error => new SourceError(`no file or folder is named ${JSON.stringify(name)}`)
  return { cid: await resolvePath(readBlock, root, names, missing), blocks }
}

/**
 * From now on, the cluster refuses older records. Notes whether the source went back.
 *
 * @throws {SourceError} when a record is older than the accepted one.
 */
async function acceptValue(poll: Poll, cid: CID, found: readonly NameRecord[], isNewest: boolean): Promise<void> {
  const records = poll.checkRecords(found, isNewest)
  const history = await readHistory(found)
  if (!isNewest) await poll.seeHistory(history)

  // Without a history, a restore looks like a deliberate rollback. So any earlier value means "went back".
  const isEarlier = history === undefined && !isNewest && poll.seen.values.indexOf(cidText(cid)) > 0
  const values = [...new Set([cidText(cid), ...poll.seen.values])].slice(0, FOLLOW_LIMITS.maxValues)
  await poll.see({
    records,
    values,
    history: history ?? NO_HISTORY,
    mayHaveLostContent: poll.seen.mayHaveLostContent || isEarlier,
  })
}

function explainQuota(cause: unknown): never {
  if (!(cause instanceof QuotaExceededError)) throw cause
  throw new RefusedError('the new version does not fit into the quota; raise --max-bytes or --max-pins', { cause })
}
