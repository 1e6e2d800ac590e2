/**
 * Chooses the old versions of a name, and gives them a successor. `old-versions.ts` removes them later.
 *
 * A successor is always a complete version with a later date. So the newest complete version never gets one.
 */
import {
  type ListedRequest,
  messageOf,
  NotFoundError,
  type OwnedName,
  type PinOptions,
  type PinsetView,
  type ReadOptions,
  RefusedError,
  type StoredRequest,
  UNNUMBERED,
  type VersionWriteOptions,
  type WriteOptions,
} from '@pinset/interface'
import {
  inBatches,
  isRemovalOutdated,
  isReservedOwner,
  isWeaker,
  keepsLess,
  listRequests,
  nameKey,
  versionsIn,
} from '@pinset/model'
import { raceSignal } from 'race-signal'

import type { ReadName } from './read-name.ts'
import { setSuccessor, type VersionComponents } from './request-store.ts'

const MAX_CONCURRENT_WRITES = 32
/** A version whose successor is further back gets a new one. */
const MAX_SUCCESSORS = 10_000

/** `minRevision` is that of the write before. It saves a linearizable read. */
type Options = Pick<WriteOptions, 'actor' | 'signal'> & Pick<ReadOptions, 'minRevision'>

/**
 * Applies the `keep` of a name. Never rejects: after a failure, the next version prunes again. The writers of one name
 * take turns, because otherwise each would mark the same old versions.
 */
export async function applyRetention(
  components: VersionComponents,
  { owner, name }: OwnedName,
  options: Options,
): Promise<void> {
  const { logger, retentions } = components
  const pruneAfter = async (earlier: Promise<void> | undefined): Promise<void> => {
    try {
      if (earlier !== undefined) await raceSignal(earlier, options.signal)
      for await (const _ of prune(components, { owner, name }, options));
    } catch (error) {
      logger.warn('Old versions stay until the next version is added', { name, reason: messageOf(error) })
    }
  }

  const key = nameKey({ owner, name })
  const own = pruneAfter(retentions.get(key))
  retentions.set(key, own)
  await own
  if (retentions.get(key) === own) retentions.delete(key)
}

/** See `ClusterVersions.prune`. Without `keep`, the setting of the name counts. */
export async function* prune(
  { consensus }: VersionComponents,
  { owner, name, keep, dryRun = false }: OwnedName & { readonly keep?: number; readonly dryRun?: boolean | undefined },
  options: Options = {},
): AsyncGenerator<ListedRequest> {
  const { minRevision, signal } = options
  const consistency = minRevision === undefined ? 'linearizable' : 'local'
  await using view = await consensus.state({ consistency, minRevision, signal })
  const [settings] = await view.settings([{ owner, name }])
  const staying = keep ?? (settings?.keep || Infinity)
  const causedByKeep = keep === undefined ? staying : undefined

  const mark = async ({ old, successor }: Replacement): Promise<ListedRequest[]> => {
    const listed = { ...old, successor: successor.id }
    const isMarked = old.successor === successor.id && (keep === undefined || isRemovalAsked(old))
    if (dryRun || isMarked) return [listed]

    // If the retention took over a removal that somebody has asked for, a higher `keep` would cancel it.
    const onlyIf = (present: StoredRequest): boolean =>
      canReplace(successor, present) && (keep !== undefined || !isRemovalAsked(present))
    return (await setSuccessor(consensus, old.id, successor.id, { ...options, causedByKeep, onlyIf })) ? [listed] : []
  }

  let count = 0
  const versions = async function* (): AsyncGenerator<ListedRequest> {
    for await (const version of listRequests(view, { owner, name, signal })) {
      count += 1
      yield isRemovalOutdated(version, settings) ? { ...version, successor: null } : version
    }
  }
  for await (const batch of inBatches(replacements(versions(), staying), MAX_CONCURRENT_WRITES)) {
    yield* (await Promise.all(batch.map(mark))).flat()
  }
  if (count === 0) throw noVersion(name)
}

/** Whether the request waits for a removal that does not come from the `keep` of its name. */
function isRemovalAsked({ successor, causedByKeep }: ListedRequest | StoredRequest): boolean {
  return Boolean(successor) && causedByKeep === undefined
}

/**
 * Imports and plain pins use a name as a label, so they may be unrelated to a new version. Only a change of the name
 * puts them under a retention. Versions without a source, as after an undelete, may be unrelated to a folder too.
 *
 * @throws {RefusedError} when a new version brings the first `keep` to a name with such pins.
 */
export async function checkFirstRetention(
  view: PinsetView,
  { kind, given, owner, name, settings, newest }: ReadName,
  { signal }: VersionWriteOptions,
): Promise<void> {
  const isFirst = Boolean(given.keep) && !settings?.keep
  if (!isFirst || kind === 'change' || isReservedOwner(owner)) return

  for await (const { request } of versionsIn(view, { owner, name }, { signal })) {
    if (request.version === UNNUMBERED && !request.cid.equals(given.cid)) {
      throw new RefusedError(
        `${name} has pins from an import or by CID, which --keep would remove; choose another name. If they are old versions, first set --keep with \`pinset pin set\``,
      )
    }
  }

  const isFirstSource = Boolean(given.source) && !settings?.source && given.isNewSource !== true
  if (isFirstSource && newest !== undefined && !newest.cid.equals(given.cid)) {
    throw new RefusedError(
      `${name} has versions from an unknown folder, which --keep would remove; choose another name. If they come from ${given.source}, add the option new-source`,
    )
  }
}

/** Returns the error for a name that has no versions. */
export function noVersion(name: string): NotFoundError {
  return new NotFoundError(`there is no version with the name ${JSON.stringify(name)}; \`pinset ls\` shows all names`)
}

type Content = PinOptions & Pick<ListedRequest, 'cid'>

interface Replacement {
  readonly old: ListedRequest
  readonly successor: ListedRequest
}

/**
 * Yields each version beyond `keep`, with its successor.
 *
 * @param versions - the newest first.
 */
async function* replacements(versions: AsyncIterable<ListedRequest>, keep: number): AsyncGenerator<Replacement> {
  /** The complete versions that stay, by date. */
  const kept: ListedRequest[] = []
  /** All complete versions so far, by id. */
  const newer = new Map<string, ListedRequest>()
  for await (const old of versions) {
    const others = kept.length < keep ? [] : findReplacing(kept, old, keep)
    const [newest] = others
    const isOld = newest !== undefined && others.length >= keep
    // A version keeps its successor. Otherwise, each new version would rewrite all versions that still wait.
    if (isOld) yield { old, successor: newer.get(old.successor ?? '') ?? newest }

    if (old.isPartial) continue
    if (newer.size < MAX_SUCCESSORS) newer.set(old.id, old)
    if (!isOld && old.successor === null) kept.push(old)
  }
}

/** Up to `count` of the kept versions that are later than `old`, and can replace it. */
function findReplacing(kept: readonly ListedRequest[], old: ListedRequest, count: number): readonly ListedRequest[] {
  const found: ListedRequest[] = []
  for (const each of kept) {
    if (each.createdMs <= old.createdMs || found.length === count) break
    if (canReplace(each, old)) found.push(each)
  }
  return found
}

/** An upload of the same content with weaker options must not weaken its pin. */
function canReplace(next: Content, old: Content): boolean {
  return !(next.cid.equals(old.cid) ? isWeaker(next, old) : keepsLess(next, old))
}
