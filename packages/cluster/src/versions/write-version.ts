/**
 * Writes one version: reads the name, decides, and writes only if the name has not changed meanwhile. The state machine
 * demands this condition for each new version of a name with settings, also from lists and renames.
 */
import {
  type ClusterPins,
  type Committed,
  type NameSettings,
  type PinOutcome,
  type PinRequest,
  type PinsetView,
  type PinWriteOptions,
  type ReadOptions,
  RefusedError,
  type StoredRequest,
  type VersionOutcome,
  type VersionWriteOptions,
} from '@pinset/interface'
import { requestIdOf } from '@pinset/model'

import { explainNoLeader } from '../catch-up.ts'
import { checkSettings } from '../checks/validate-pin.ts'
import { decide, type Decision, hasFactors } from './decide-version.ts'
import { checkNotEmpty, checkNotShrunken } from './empty-version.ts'
import { choosesSettings, countVersions, type ReadName, readName, type Wanted } from './read-name.ts'
import { checkNotRenaming } from './rename.ts'
import { checkSuccessor, setSuccessor, type VersionComponents } from './request-store.ts'
import { applyRetention, checkFirstRetention } from './retention.ts'

type Options = VersionWriteOptions &
  Pick<PinWriteOptions, 'idempotencyKey' | 'isAttempt' | 'isNew' | 'original'> &
  Pick<ReadOptions, 'minRevision'>

/**
 * See `ClusterPins.pin`. Most pins are for a new CID, and their name has no settings. So the first attempt reads
 * nothing, and the state machine reports a conflict if there is something to decide.
 */
export async function pinByCid(
  components: VersionComponents,
  ...[given, asked = {}]: Parameters<ClusterPins['pin']>
): Promise<Committed<PinOutcome>> {
  const { idempotencyKey, ifModifiedIndex, original } = asked
  const options =
    idempotencyKey === undefined ? asked : { ...asked, original: original ?? { ...given, ifModifiedIndex } }

  let minRevision: number | undefined
  const isPlain = !choosesSettings(given) && given.pinUpdate === null && !ifModifiedIndex
  const needsNoRead = given.name === '' && hasFactors(given)
  const triesAtOnce = needsNoRead || components.privateContent.isOnNoMember(given.cid)
  // For a known CID, the attempt would only waste a log entry.
  if (isPlain && (triesAtOnce || !(await isKnown(components, given, options)))) {
    const attempt = { ...options, isAttempt: true, ifModifiedIndex: needsNoRead ? ifModifiedIndex : 0 }
    try {
      const first = await components.record(given, attempt)
      if (first.outcome.kind !== 'conflict') return first
      minRevision = first.revision
    } catch (error) {
      // The cluster may have too few peers for its default, but enough for the copies of this name or CID.
      if (!(error instanceof RefusedError) || hasFactors(given)) throw error
    }
  }

  const wanted = { kind: 'pin', given: { ...given, ifNewest: undefined } } as const
  // Only `ifNewest` leads to another outcome.
  return (await writeVersion(components, async () => wanted, { ...options, minRevision })) as Committed<PinOutcome>
}

/** False is no proof that the CID is new, because this peer may be behind. */
async function isKnown({ consensus }: VersionComponents, { cid }: PinRequest, { signal }: Options): Promise<boolean> {
  const { records } = await consensus.find([cid], { signal })
  return records[0] !== undefined
}

/**
 * Writes a version and the settings of its name in one command, and then applies the retention.
 *
 * @param findWanted - called for each attempt.
 * @param options.minRevision - a revision from after the beginning of the call. It saves a linearizable read.
 * @throws {RefusedError} when the version may replace others by mistake.
 */
export async function writeVersion(
  components: VersionComponents,
  findWanted: (view: PinsetView) => Promise<Wanted>,
  options: Options,
): Promise<Committed<VersionOutcome>> {
  const { signal } = options
  let { minRevision } = options
  for (;;) {
    const consistency = minRevision === undefined ? 'linearizable' : 'local'
    await using view = await components.consensus.state({ consistency, minRevision, signal }).catch(explainNoLeader)
    const read = await readName(view, await findWanted(view), options)

    // A repeated call must get its first outcome, which only the state machine knows.
    const unmet = findUnmetCondition(read, options)
    if (unmet !== undefined && options.idempotencyKey === undefined) return { outcome: unmet, revision: view.revision }

    const decision = decide(read, options)
    await checkNotRenaming(view, read, options)
    await checkFirstRetention(view, read, options)

    const isAttempt = options.isAttempt === true || unmet === undefined
    const conditions = { ...(await conditionsOf(view, read, decision, options)), isAttempt }
    await view.close()

    const { outcome, revision } = await commit(components, read, decision, { ...options, ...conditions })
    const isRepetition = options.idempotencyKey !== undefined && revision <= read.revision
    if (outcome.kind === 'pinned') {
      if (!isRepetition) await removeReplaced(components, decision, outcome.request, options)
      const added = { version: outcome.request.version, isAdded: decision.isNew, wasPinned: read.record !== undefined }
      return { outcome: { ...outcome, ...added, settings: decision.settings }, revision }
    }

    if (outcome.kind !== 'conflict' || unmet !== undefined || isRepetition) return { outcome, revision }
    minRevision = revision
  }
}

/** The outcome if a condition of the caller does not hold. */
function findUnmetCondition({ given, record, newest }: ReadName, options: Options): VersionOutcome | undefined {
  const modifiedIndex = record?.modifiedIndex ?? 0
  if ((options.ifModifiedIndex ?? modifiedIndex) !== modifiedIndex) return { kind: 'conflict', modifiedIndex }
  if (given.ifNewest === undefined) return undefined

  // If the newest version has this CID, the call may be a repetition.
  const isExpected = [given.ifNewest, given.cid].some((cid) => String(cid) === String(newest?.cid ?? null))
  return isExpected ? undefined : { kind: 'not-newest', newest: newest?.cid ?? null }
}

/** The conditions under which the decision is still right. Plain pins need none, unless they bring a date. */
async function conditionsOf(
  view: PinsetView,
  read: ReadName,
  { settings, isNew }: Decision,
  options: Options,
): Promise<PinWriteOptions> {
  const { owner, name, revision } = read
  if (read.isPlain && !read.given.createdMs) return {}

  const needsPin = !isNew || name === '' || read.kind === 'rollback'
  const ifModifiedIndex = options.ifModifiedIndex ?? (needsPin ? (read.record?.modifiedIndex ?? 0) : undefined)
  if (name === '') return { ifModifiedIndex }

  const getsRow = read.settings === undefined && settings !== undefined
  const versions = getsRow ? await countVersions(view, read, options) : 0
  return { ifModifiedIndex, ifNameUnchangedSince: revision, names: [{ owner, name, settings, versions }] }
}

/** Checks the decision, and writes it. */
async function commit(
  components: VersionComponents,
  read: ReadName,
  { request, settings, isNew }: Decision,
  options: Options & PinWriteOptions,
): Promise<Committed<PinOutcome>> {
  checkSettings(settings)
  for (const old of options.replaces ?? []) {
    if (options.onlyAdds === true) throw new RefusedError('this token can only add; use a token with the scope "pin"')
    checkSuccessor(old, request)
  }
  await checkSameContent(components, read, settings, options)

  const earlier = options.isUpload === true ? (read.newestPin?.allocations ?? []) : []
  const holders = [...new Set([...(request.holders ?? []), ...earlier])]
  const keepsExpiry = read.kind === 'change' && request.expireAtMs === read.same?.expireAtMs
  return await components.record({ ...request, holders }, { ...options, isNew, keepsExpiry })
}

/** Refuses a version that probably belongs to something else. Retention would remove the real versions. */
async function checkSameContent(
  components: VersionComponents,
  read: ReadName,
  next: NameSettings | undefined,
  options: Options,
): Promise<void> {
  const { kind, given, name, settings, newest } = read
  // Only new content can replace the newest version by mistake.
  if (newest === undefined || kind === 'rollback' || given.createdMs) return

  const source = settings?.source ?? ''
  if (source !== '' && given.source && given.source !== source && given.isNewSource !== true) {
    throw new RefusedError(
      `${name} comes from ${source}, and this is ${given.source}; choose another name, or add the option new-source`,
    )
  }

  // Clients of IPFS Cluster and Kubo cannot allow an empty version. They choose none of these settings.
  const isGuarded = next !== undefined && (next.source !== '' || next.keep > 0 || next.visibility === 'public')
  if (!isGuarded) return

  await checkNotEmpty(components, { name, cid: given.cid, newest: newest.cid }, options)
  await checkNotShrunken(components, read, options)
}

/**
 * The version is written. After a failure, the name only has more old versions.
 *
 * @throws only when a removal fails that the caller has asked for.
 */
async function removeReplaced(
  components: VersionComponents,
  { moved, prunes, settings }: Decision,
  written: StoredRequest,
  { actor, replaces = [], signal }: Options,
): Promise<void> {
  for (const old of replaces) {
    await setSuccessor(components.consensus, requestIdOf(old), requestIdOf(written), { actor, signal })
  }

  if (moved !== undefined) {
    const removal = { requestId: requestIdOf(moved), ifRequestExists: requestIdOf(written) }
    await components.consensus.logUnpin(moved.cid, { ...removal, actor, signal }).catch(() => {})
  }

  if (prunes && settings?.keep) await applyRetention(components, written, { actor, signal })
}
