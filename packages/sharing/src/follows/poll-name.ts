/**
 * One poll of a followed name. A new value becomes the next version, and retention removes old versions once it is
 * verified.
 */
import { isHidden, type PrivateContent } from '@pinset/cluster'
import type { ExtensionHost } from '@pinset/consensus/internal'
import { isEmptyContent } from '@pinset/dag'
import {
  type Cluster,
  type Consensus,
  type IpfsConnector,
  type NameRecord,
  RefusedError,
  SourceError,
  type ListedRequest,
} from '@pinset/interface'
import { countText, parseContentAddress, listRequests } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { parseListPath } from '../public-list/list-paths.ts'
import { FOLLOW_EXTENSION, FOLLOW_LIMITS, type StoredFollow } from './follow-table.ts'

/** A log entry has room for the bytes of two records of the largest size. */
const MAX_SIGNED_RECORDS = 2

export interface NameComponents {
  readonly consensus: Consensus & ExtensionHost
  readonly ipfs: Pick<IpfsConnector, 'resolveName'>
  readonly privateContent: Pick<PrivateContent, 'check'>
  readonly cluster: Pick<Cluster, 'addVersion' | 'content' | 'retry'>
}

interface Value {
  readonly cid: CID
  readonly records: readonly NameRecord[]
  readonly origins: readonly string[]
  readonly isPublicList: boolean
}

/**
 * Writes nothing if the name has the same value and the same records.
 *
 * @returns a problem with the content, or an empty text.
 */
export async function pollName(components: NameComponents, follow: StoredFollow, signal: AbortSignal): Promise<string> {
  const { cluster, consensus, privateContent } = components
  const { name, keep } = follow
  const source = withoutQuery(follow.source)
  const newest = await findNewest(consensus, name, signal)
  const { cid, records, origins, isPublicList } = await resolveSource(components, follow, signal)
  if (isPublicList) throw new SourceError('the name now points to a list of pins; to keep them, follow it again')

  const isSame = newest?.cid.equals(cid) === true && newest.keep === keep && newest.source === source
  const hasNewRecord = checkRecords(follow, records, cid.equals(newest?.cid))
  // Only a public pin is fetched from outside. But the owner of the name must not publish private content.
  if (!isSame && (await privateContent.check([cid], { signal })).some(isHidden)) {
    throw new RefusedError(
      `${cid.toString()} is private here, or a peer with private pins is off; start all peers, or check the source`,
    )
  }

  // The records come first, so that no later leader goes back to an older value.
  if (records.length > 0 && (hasNewRecord || !isSame)) await acceptRecords(consensus, follow, records, signal)
  if (isSame) return lackingText((await cluster.retry([cid], { dryRun: true, signal })).length)

  const version = {
    cid,
    name,
    keep,
    source,
    origins,
    visibility: 'public',
    mode: 'recursive',
    isNewSource: true,
  } as const
  const { outcome } = await cluster.addVersion({ ...version, ifNewest: newest?.cid ?? null }, { signal })
  if (outcome.kind === 'pinned') return ''
  const reason = 'reason' in outcome ? outcome.reason : `somebody has changed ${name} meanwhile`
  throw new RefusedError(`${cid.toString()} was not pinned: ${reason}`)
}

/**
 * From now on, the cluster refuses older records, and passes these on.
 *
 * @throws {RefusedError} when the follow has changed.
 */
export async function acceptRecords(
  consensus: ExtensionHost,
  follow: StoredFollow,
  records: readonly NameRecord[],
  signal: AbortSignal,
): Promise<void> {
  const { name, revision } = follow
  const others = follow.records.filter((known) => !records.some((each) => each.name === known.name))
  const all = [...records.map((each) => ({ ...each, sequence: String(each.sequence) })), ...others]
  const kept = all.map((each, at) => (at < MAX_SIGNED_RECORDS ? each : { ...each, bytes: new Uint8Array() }))

  const change = { kind: 'accept', name, revision, records: kept.slice(0, FOLLOW_LIMITS.maxRecords) } as const
  const { outcome } = await consensus.logChange(FOLLOW_EXTENSION, change, { signal })
  if (outcome.kind === 'refused') throw new RefusedError(outcome.reason)
}

/** The gateway of the source, and the other origins. */
export function listGateways({ source, origins }: Pick<StoredFollow, 'source' | 'origins'>): string[] {
  return [parseContentAddress(source)?.gateway ?? [], origins].flat()
}

/** @param count - the pins of earlier polls without a verified copy. */
export function lackingText(count: number): string {
  return count === 0 ? '' : `the content of ${countText(count, 'pin')} has not arrived yet; \`pinset status\` shows why`
}

/**
 * The present value of a name.
 *
 * @throws {SourceError} also when it is an empty file or folder, which must replace no version.
 */
export async function resolveSource(
  { cluster, ipfs }: NameComponents,
  follow: Pick<StoredFollow, 'source' | 'origins'>,
  signal: AbortSignal,
): Promise<Value> {
  const { path = '' } = parseContentAddress(withoutQuery(follow.source)) ?? {}
  const options = { origins: listGateways(follow), allowsPrivate: true, signal }
  const resolved = await ipfs.resolveName(path, options)

  const list = parseListPath(resolved.path)
  const cid = list ?? (await cluster.content.resolve(resolved.path, options))
  if (isEmptyContent(cid)) {
    throw new SourceError(`${path} points to an empty file or folder; ask its owner to publish the content again`)
  }
  return { cid, records: resolved.records, origins: options.origins, isPublicList: list !== undefined }
}

export async function findNewest(
  consensus: Consensus,
  name: string,
  signal: AbortSignal,
): Promise<ListedRequest | undefined> {
  await using view = await consensus.state({ consistency: 'linearizable', signal })
  for await (const request of listRequests(view, { owner: '', name, signal })) return request
  return undefined
}

/** A query may contain a secret. */
export function withoutQuery(source: string): string {
  return source.startsWith('/') ? source : source.replace(/[?#].*/su, '')
}

/**
 * @returns whether a key has a newer record now.
 * @throws {SourceError} when a record is older than the accepted one.
 */
export function checkRecords(follow: StoredFollow, records: readonly NameRecord[], hasSameValue: boolean): boolean {
  let hasNewRecord = false
  for (const { name, sequence, expiresMs } of records) {
    const known = follow.records.find((each) => each.name === name)
    if (known === undefined || sequence > BigInt(known.sequence)) {
      hasNewRecord = true
    } else if (sequence < BigInt(known.sequence) || (expiresMs < known.expiresMs && !hasSameValue)) {
      throw new SourceError(
        `the record of ${name} with the sequence number ${sequence} is older than the last one (${known.sequence}); to accept it, unfollow and follow again`,
      )
    } else {
      // Kubo renews a record without a new sequence number.
      hasNewRecord ||= expiresMs > known.expiresMs
    }
  }
  return hasNewRecord
}
