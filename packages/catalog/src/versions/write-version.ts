/**
 * Writes one version: reads the name, decides, and writes only if the name has not changed meanwhile. The state machine
 * demands this condition for each new version of a name with settings, also from lists and renames. It lets a version
 * follow similar ones that have arrived meanwhile, and gives it the next number.
 */
import {
  ADMIN_OWNER,
  type ClusterPins,
  type Committed,
  InvalidRequestError,
  KEEP_ALL,
  type LogPinOptions,
  type NameSettings,
  NOT_PINNED_INDEX,
  type PinOutcome,
  type PinRequest,
  type PinsetView,
  type PinWriteOptions,
  type ReadOptions,
  RefusedError,
  type StoredRequest,
  UNKNOWN_SOURCE,
  UNNAMED,
  type VersionOutcome,
  type VersionWriteOptions,
} from '@pinset/interface'
import { explainNoLeader } from '@pinset/members'
import { allocationsOf, isWeaker, ownedBy, requestIdOf, retryOnConflict } from '@pinset/model'

import { checkSettings } from '../checks/validate-pin.ts'
import { decide, type Decision, hasFactors } from './decide-version.ts'
import { checkNotEmpty, checkNotShrunken } from './empty-version.ts'
import { choosesSettings, countVersions, type ReadName, readName, type Wanted } from './read-name.ts'
import { checkNotRenaming } from './rename.ts'
import { checkSuccessor, setSuccessor, type VersionComponents } from './request-store.ts'
import { applyRetention, checkFirstRetention } from './retention.ts'

type Options = VersionWriteOptions &
  PinWriteOptions &
  Pick<LogPinOptions, 'retriesOnConflict'> &
  Pick<ReadOptions, 'minRevision'>

/**
 * See `ClusterPins.pin`. The first attempt asks no other peer before its write. The state machine reports a conflict if
 * this peer was behind.
 */
export async function pinByCid(
  components: VersionComponents,
  ...[given, asked = {}]: Parameters<ClusterPins['pin']>
): Promise<Committed<PinOutcome>> {
  const { idempotencyKey, ifModifiedIndex, original } = asked
  const options =
    idempotencyKey === undefined ? asked : { ...asked, original: original ?? { ...given, ifModifiedIndex } }

  const first = await attemptPin(components, given, options)
  if (first !== undefined && first.outcome.kind !== 'conflict') return first as Committed<PinOutcome>

  const second = await writeVersion(components, async () => toWanted(given), {
    ...options,
    minRevision: first?.revision,
  })
  // Only `ifNewest` leads to another outcome.
  return second as Committed<PinOutcome>
}

function toWanted(given: PinRequest): Wanted {
  return { kind: 'pin', given: { ...given, ifNewest: undefined } }
}

/**
 * Most pins are for a new CID, and their name has no settings. They need no decision.
 *
 * @returns undefined if the pin needs a linearizable read.
 */
async function attemptPin(
  components: VersionComponents,
  given: PinRequest,
  options: Options,
): Promise<Committed<PinOutcome | VersionOutcome> | undefined> {
  if (given.pinUpdate !== null || options.ifModifiedIndex) return undefined

  if (choosesSettings(given) || (await isKnown(components, given, options))) {
    return await pinFromOwnState(components, given, options)
  }

  try {
    return await components.record(given, { ...options, retriesOnConflict: true, ifModifiedIndex: NOT_PINNED_INDEX })
  } catch (error) {
    // The cluster may have too few peers for its default, but enough for the copies of this name or CID.
    if (!(error instanceof RefusedError) || hasFactors(given)) throw error
    return undefined
  }
}

/**
 * Decides from the state of this peer, on the condition that the pin and the name are still the same.
 *
 * @returns undefined if these conditions would not cover the decision, or if it is a refusal.
 */
async function pinFromOwnState(
  components: VersionComponents,
  given: PinRequest,
  options: Options,
): Promise<Committed<VersionOutcome> | undefined> {
  if (options.ifModifiedIndex !== undefined || options.replaces?.length) return undefined

  await using view = await components.consensus.state({ signal: options.signal })
  const read = await readName(view, toWanted(given), options)
  const publishes = given.visibility === 'public' || read.settings?.visibility === 'public'
  // A list may have brought a newer version, and no condition shows this for a name without settings.
  const dependsOnLists = read.name !== UNNAMED && read.settings === undefined && read.same !== undefined
  if (publishes || dependsOnLists) return undefined

  try {
    const ifModifiedIndex = read.record?.modifiedIndex ?? NOT_PINNED_INDEX
    return await attemptVersion(components, view, read, { ...options, ifModifiedIndex, retriesOnConflict: true })
  } catch (error) {
    if (error instanceof RefusedError || error instanceof InvalidRequestError) return undefined
    throw error
  }
}

/** Whether the CID is pinned, or the name has settings. False is no proof, because this peer may be behind. */
async function isKnown({ consensus }: VersionComponents, given: PinRequest, { signal }: Options): Promise<boolean> {
  const { cid, owner = ADMIN_OWNER, name } = given
  const { records } = await consensus.find([cid], { signal })
  return records[0] !== undefined || (name !== UNNAMED && (await consensus.hasSettings({ owner, name }, { signal })))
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
  return await retryOnConflict(async () => {
    const consistency = minRevision === undefined ? 'linearizable' : 'local'
    await using view = await components.consensus.state({ consistency, minRevision, signal }).catch(explainNoLeader)
    const read = await readName(view, await findWanted(view), options)

    // A repeated call must get its first outcome, which only the state machine knows.
    const unmet = findUnmetCondition(read, options)
    if (unmet !== undefined && options.idempotencyKey === undefined) return { outcome: unmet, revision: view.revision }

    const retriesOnConflict = options.retriesOnConflict === true || unmet === undefined
    const written = await attemptVersion(components, view, read, { ...options, retriesOnConflict })
    const isFinal = unmet !== undefined || isRepetition(written.revision, read, options)
    if (written.outcome.kind !== 'conflict' || isFinal) return written

    minRevision = written.revision
    return 'conflict'
  })
}

/** Decides and writes once. Closes the view before the write. */
async function attemptVersion(
  components: VersionComponents,
  view: PinsetView,
  read: ReadName,
  options: Options,
): Promise<Committed<VersionOutcome>> {
  const decision = decide(read, options)
  await checkNotRenaming(view, read, options)
  await checkFirstRetention(view, read, options)

  const conditions = await conditionsOf(view, read, decision, options)
  await view.close()

  const { outcome, revision } = await commit(components, read, decision, { ...options, ...conditions })
  if (outcome.kind !== 'pinned') return { outcome, revision }

  const isRepeated = isRepetition(revision, read, options)
  if (!isRepeated) {
    await removeReplaced(components, read, decision, outcome.request, { ...options, minRevision: revision })
  } else if (read.stronger.length > 0 && read.record?.modifiedIndex === outcome.modifiedIndex) {
    // A stronger request remains and the pin is unchanged, so the first call stopped before its removals. Finish them.
    await removeReplaced(components, read, decision, outcome.request, { ...options, minRevision: read.revision })
  }

  const added = { version: outcome.request.version, isAdded: decision.isNew, wasPinned: read.record !== undefined }
  const result = { ...outcome, ...added, settings: decision.settings }
  const mayHaveReplaced = isRepeated
    ? isWeaker(outcome.request, outcome.pin)
    : read.stronger.length > 0 && Boolean(decision.moved?.length)
  if (!mayHaveReplaced) return { outcome: result, revision }

  // The outcome still has the options of the removed requests.
  const after = await components.consensus.find([read.given.cid], {
    consistency: 'linearizable',
    signal: options.signal,
  })
  const { pin, modifiedIndex } = ownedBy(after.records[0], read.owner) ?? outcome
  return { outcome: { ...result, pin, modifiedIndex }, revision: after.revision }
}

/** Whether the outcome at this revision is that of an earlier call with the same key. */
function isRepetition(revision: number, read: ReadName, { idempotencyKey }: Options): boolean {
  return idempotencyKey !== undefined && revision <= read.revision
}

/** The outcome if a condition of the caller does not hold. */
function findUnmetCondition({ given, record, newest }: ReadName, options: Options): VersionOutcome | undefined {
  const modifiedIndex = record?.modifiedIndex ?? NOT_PINNED_INDEX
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
): Promise<LogPinOptions> {
  const { owner, name, revision } = read
  if (read.isPlain && !read.given.createdMs) return {}

  const needsPin = !isNew || name === UNNAMED || read.kind === 'rollback'
  const ifModifiedIndex =
    options.ifModifiedIndex ?? (needsPin ? (read.record?.modifiedIndex ?? NOT_PINNED_INDEX) : undefined)
  if (name === UNNAMED) return { ifModifiedIndex }

  const getsRow = read.settings === undefined && settings !== undefined
  const versions = getsRow ? await countVersions(view, read, options) : 0
  return { ifModifiedIndex, ifNameUnchangedSince: revision, names: [{ owner, name, settings, versions }] }
}

/** Checks the decision, and writes it. */
async function commit(
  components: VersionComponents,
  read: ReadName,
  { request, settings, isNew }: Decision,
  options: Options & LogPinOptions,
): Promise<Committed<PinOutcome>> {
  checkSettings(settings)
  for (const old of options.replaces ?? []) {
    if (options.onlyAdds === true) throw new RefusedError('this token can only add; use a token with the scope "pin"')
    checkSuccessor(old, request)
  }
  const needsEmptyNewest = await checkSameContent(components, read, settings, options)
  const numbering = needsEmptyNewest || dependsOnOneVersion(read) ? 'exclusive' : 'concurrent'

  const earlier = options.isUpload === true && options.isPlanned !== true ? allocationsOf(read.newestPin) : []
  const holders = [...new Set([...(request.holders ?? []), ...earlier])]
  const keepsExpiry = read.kind === 'change' && request.expireAtMs === read.same?.expireAtMs
  return await components.record({ ...request, holders }, { ...options, isNew, keepsExpiry, numbering })
}

/** Whether the decision could change after a similar version with other content. */
function dependsOnOneVersion({ kind, given, same, updated }: ReadName): boolean {
  return kind === 'rollback' || [given.ifNewest, same, updated].some((each) => each !== undefined)
}

/**
 * Refuses a version that probably belongs to something else. Retention would remove the real versions.
 *
 * @returns see `checkNotEmpty`.
 */
async function checkSameContent(
  components: VersionComponents,
  read: ReadName,
  next: NameSettings | undefined,
  options: Options,
): Promise<boolean> {
  const { kind, given, name, settings, newest } = read
  // Only new content can replace the newest version by mistake.
  if (newest === undefined || kind === 'rollback' || given.createdMs) return false

  const source = settings?.source ?? UNKNOWN_SOURCE
  if (source !== UNKNOWN_SOURCE && given.source && given.source !== source && given.isNewSource !== true) {
    throw new RefusedError(
      `${name} comes from ${source}, and this is ${given.source}; choose another name, or add the option new-source`,
    )
  }

  // Clients of IPFS Cluster and Kubo cannot allow an empty version. They choose none of these settings.
  const isGuarded =
    next !== undefined && (next.source !== UNKNOWN_SOURCE || next.keep !== KEEP_ALL || next.visibility === 'public')
  if (!isGuarded) return false

  const needsEmptyNewest = await checkNotEmpty(components, { name, cid: given.cid, newest: newest.cid }, options)
  await checkNotShrunken(components, read, options)
  return needsEmptyNewest
}

/**
 * The version is written. After a failure, the name only has more old versions.
 *
 * @throws only when a removal fails that the caller has asked for.
 */
async function removeReplaced(
  components: VersionComponents,
  { stronger }: ReadName,
  { moved = [], prunes, settings }: Decision,
  written: StoredRequest,
  { actor, minRevision, replaces = [], signal }: Options,
): Promise<void> {
  for (const old of replaces) {
    await setSuccessor(components.consensus, requestIdOf(old), requestIdOf(written), { actor, signal })
  }

  for (const old of moved) {
    const removal = { requestId: requestIdOf(old), ifRequestExists: requestIdOf(written) }
    await components.consensus.logUnpin(old.cid, { ...removal, actor, signal }).catch((error: unknown) => {
      if (stronger.includes(old)) throw error
    })
  }

  if (prunes && settings?.keep) await applyRetention(components, written, { actor, minRevision, signal })
}
