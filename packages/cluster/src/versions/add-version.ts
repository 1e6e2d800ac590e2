/** Adds a version: reads the name, decides, and writes only if nobody has written the name meanwhile. */
import {
  type ClusterVersions,
  type Committed,
  DEFAULT_PIN_OPTIONS,
  InvalidRequestError,
  type ListedRequest,
  messageOf,
  NotFoundError,
  type OwnedName,
  type Pin,
  type PinRecord,
  type PinRequest,
  type PinsetView,
  type PinWriteOptions,
  RefusedError,
  type StoredRequest,
  type VersionOutcome,
  type VersionRequest,
  type VersionWriteOptions,
  type WriteOptions,
} from '@pinset/interface'
import {
  decidedVisibilityOf,
  isWeaker,
  listRequests,
  newestRequest,
  nextVersionNumber,
  versionNumbers,
  versionsIn,
  visibilityOf,
  withOptions,
} from '@pinset/model'

import { checkNotEmpty } from './empty-version.ts'
import { correctOneDate, isInFuture } from './future-dates.ts'
import type { VersionComponents } from './request-store.ts'
import { cancelRemovals, noVersion, prune } from './retention.ts'

/**
 * After this many versions, counting stops at the next version with a stored number. So a long history does not slow
 * down uploads.
 */
const VERSIONS_TO_COUNT = 200

/** See `ClusterVersions.rollback`. */
export function rollback(
  components: VersionComponents,
  ...[{ owner, name, version, ifNewest }, options = {}]: Parameters<ClusterVersions['rollback']>
): Promise<Committed<VersionOutcome>> {
  return writeVersion(components, { ...options, allowEmpty: true }, async (view) => {
    let newest: ListedRequest | undefined
    for await (const old of listRequests(view, { owner, name, signal: options.signal })) {
      newest ??= old
      if (version === undefined ? old.isPartial || old.cid.equals(newest.cid) : old.version !== version) continue
      const { cid, mode, isPartial } = old
      return { given: { cid, owner, name, mode, isPartial, ifNewest }, needsPin: true }
    }
    if (newest === undefined) throw noVersion(name)
    const missing = version === undefined ? 'older complete version with other content' : `version ${version}`
    throw new NotFoundError(`${JSON.stringify(name)} has no ${missing}; \`pinset versions\` lists its versions`)
  })
}

interface Wanted {
  readonly given: VersionRequest
  /** The content must still be pinned when the version is added. */
  readonly needsPin?: boolean
}

/**
 * See `ClusterVersions.addVersion`.
 *
 * @param wanted - called for each attempt.
 */
export async function writeVersion(
  components: VersionComponents,
  options: VersionWriteOptions,
  wanted: (view: PinsetView) => Promise<Wanted>,
): Promise<Committed<VersionOutcome>> {
  const { actor, signal, isUpload = false } = options
  for (;;) {
    const read = await readName(components, wanted, options)
    const { given, record, newest, revision } = read
    const modifiedIndex = record?.modifiedIndex ?? 0
    if ((options.ifModifiedIndex ?? modifiedIndex) !== modifiedIndex) {
      return { outcome: { kind: 'conflict', modifiedIndex }, revision }
    }
    // If the newest version has this CID, the call may be a repetition.
    const isExpected = [given.ifNewest, given.cid].some((cid) => String(cid) === String(newest?.cid ?? null))
    if (given.ifNewest !== undefined && !isExpected) {
      return { outcome: { kind: 'not-newest', newest: newest?.cid ?? null }, revision }
    }

    await checkSameContent(components, read, options)
    const { request, isNew } = decide(components, read, options)
    const followsFuture = isNew && read.name !== '' && newest !== undefined && isInFuture(components, newest)
    if (followsFuture && options.ifModifiedIndex === undefined && (await correctOneDate(components, read, options))) {
      continue
    }
    if (newest !== undefined) await cancelRemovals(components, newest, request.keep ?? 0, options)
    const checksPin = !isNew || request.name === '' || read.needsPin === true || options.ifModifiedIndex !== undefined
    const conditions: PinWriteOptions = {
      ...(checksPin && { ifModifiedIndex: modifiedIndex }),
      ...(request.name !== '' && { ifNameUnchangedSince: revision }),
    }
    const written = await components.pin(
      { ...request, ...(isUpload && { holders: read.newestPin?.allocations }) },
      { actor, signal, isUpload, isNew, defaultVisibility: options.defaultVisibility, ...conditions },
    )
    const { outcome } = written
    if (outcome.kind === 'conflict') continue
    if (outcome.kind !== 'pinned') return { ...written, outcome }
    if (!outcome.request.isPartial) await applyRetention(components, outcome.request, { actor, signal })
    const version = outcome.request.version
    return { ...written, outcome: { ...outcome, version, isAdded: isNew, wasPinned: record !== undefined } }
  }
}

interface ReadName extends Wanted, OwnedName {
  readonly revision: number
  /** The record of the given CID. */
  readonly record: PinRecord | undefined
  readonly newest: StoredRequest | undefined
  /** The pin of `newest`. Its peers have the blocks that the next version shares with it. */
  readonly newestPin?: Pin | undefined
  /** The number of `newest`. */
  readonly number: number
  /** The request for `pinUpdate`. */
  readonly updated: StoredRequest | undefined
}

async function readName(
  { consensus }: VersionComponents,
  wanted: (view: PinsetView) => Promise<Wanted>,
  { signal }: VersionWriteOptions,
): Promise<ReadName> {
  await using view = await consensus.state({ consistency: 'linearizable', signal })
  const { given, needsPin = false } = await wanted(view)
  const { cid, owner = '', pinUpdate = null } = given
  const [record, old] = await view.find(pinUpdate === null ? [cid] : [cid, pinUpdate])
  const ownOld = (fits: (request: StoredRequest) => boolean): StoredRequest | undefined =>
    newestRequest(old, (request) => request.owner === owner && fits(request))
  const updated = ownOld(({ name }) => name === given.name) ?? ownOld(({ name }) => name !== '') ?? ownOld(() => true)
  if (pinUpdate !== null && updated === undefined) {
    throw new NotFoundError(`${pinUpdate.toString()} is not pinned, so it cannot be updated; pin the new CID instead`)
  }
  const name = given.name || (updated?.name ?? '')
  const read = { given, needsPin, owner, name, revision: view.revision, record, updated }
  if (name === '') {
    if (given.ifNewest !== undefined || given.keep) {
      throw new InvalidRequestError('only a name has versions; give a name, or leave out if-newest and keep')
    }
    return { ...read, newest: newestRequest(record, (each) => each.owner === owner && each.name === ''), number: 0 }
  }
  let newest: StoredRequest | undefined
  const stored: number[] = []
  for await (const { request } of versionsIn(view, { owner, name }, { signal })) {
    newest ??= request
    if (stored.push(request.version) >= VERSIONS_TO_COUNT && request.version) break
  }
  const newestPin = newest && (await view.find([newest.cid]))[0]?.pin
  return { ...read, newest, newestPin, number: versionNumbers(stored)[0] ?? 0 }
}

/** Refuses a version that probably belongs to something else. Retention would remove the real versions. */
async function checkSameContent(
  components: VersionComponents,
  { given, name, newest }: ReadName,
  options: VersionWriteOptions,
): Promise<void> {
  if (name === '' || newest === undefined) return
  const { source } = newest
  if (source !== '' && given.source && given.source !== source && given.isNewSource !== true) {
    throw new RefusedError(
      `${name} comes from ${source}, and this is ${given.source}; choose another name, or add the option new-source`,
    )
  }
  // Clients of IPFS Cluster and Kubo cannot allow it. Their names have no source and no retention.
  const hasSettings = [given, newest].some((each) => each.source || each.keep)
  if (hasSettings) await checkNotEmpty(components, { name, cid: given.cid, newest: newest.cid }, options)
}

/** The request to write: a new version, or the newest version with the given options. */
function decide(
  components: VersionComponents,
  { given, owner, name, newest, number, updated }: ReadName,
  { onlyAdds = false }: VersionWriteOptions,
): { readonly request: PinRequest; readonly isNew: boolean } {
  const { ifNewest: _condition, isNewSource: _checked, ...wanted } = given
  const { cid, bytes, isPartial = false, keep = newest?.keep ?? 0, source, ...options } = wanted
  if (onlyAdds && newest !== undefined && keep !== newest.keep) {
    throw new RefusedError('this token can only add, so it cannot change how many versions stay; leave out --keep')
  }
  const parent = updated ?? newest
  const next: PinRequest = {
    ...withOptions({ ...DEFAULT_PIN_OPTIONS, ...inherited(components, parent) }, options),
    ...(bytes !== undefined && { bytes }),
    cid,
    owner,
    name,
    keep,
    source: source ?? newest?.source ?? '',
    isPartial,
  }
  if (newest?.cid.equals(cid) === true) {
    const visibility = options.visibility ?? newest.visibility
    const isSame = !onlyAdds || visibilityOf({ visibility }) === visibilityOf(newest)
    if (isSame && !isWeaker(next, newest)) {
      const metadata = onlyAdds ? { ...next.metadata, ...newest.metadata } : { ...newest.metadata, ...next.metadata }
      const kept = { createdMs: newest.createdMs, version: number, isPartial: isPartial && newest.isPartial }
      return { request: { ...next, ...kept, visibility, metadata }, isNew: false }
    }
  }
  // The clock of the leader may be behind the date of the newest version.
  const order = newest === undefined ? {} : { createdMs: newest.createdMs + 1 }
  return { request: { ...next, ...order, version: name === '' ? 0 : nextVersionNumber(number) }, isNew: true }
}

/**
 * A request without a visibility is public only because its content came from outside. This says nothing about the next
 * version.
 */
function inherited({ isGenerated }: VersionComponents, parent: StoredRequest | undefined): Partial<PinRequest> {
  // Nobody has chosen the options of a generated version for other content.
  if (parent === undefined || isGenerated(parent)) return {}
  const { replicationFactorMin, replicationFactorMax, mode, userAllocations, metadata, origins } = parent
  const inheritedVisibility = decidedVisibilityOf(parent)
  return { replicationFactorMin, replicationFactorMax, mode, userAllocations, metadata, origins, inheritedVisibility }
}

/**
 * Applies the `keep` of the newest version to its name. Never rejects, because the version is already written. After a
 * failure, the next version prunes again.
 */
export async function applyRetention(
  components: VersionComponents,
  { owner, name, keep }: StoredRequest,
  options: Pick<WriteOptions, 'actor' | 'signal'>,
): Promise<void> {
  if (keep === 0 || name === '') return
  try {
    for await (const _ of prune(components, { owner, name, keep }, options));
  } catch (error) {
    components.logger.warn('Old versions stay until the next version is added', { name, reason: messageOf(error) })
  }
}
