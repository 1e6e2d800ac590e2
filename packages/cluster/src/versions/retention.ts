/**
 * Chooses the old versions of a name, and gives them a successor. `release/old-versions.ts` removes them later.
 *
 * A successor is always a complete version with a later date. So the newest complete version never gets one.
 */
import {
  type ClusterVersions,
  type ListedRequest,
  NotFoundError,
  type PinOptions,
  type StoredRequest,
  type WriteOptions,
} from '@pinset/interface'
import { inBatches, isWeaker, keepsLess, listRequests } from '@pinset/model'

import { setSuccessor, type VersionComponents } from './request-store.ts'

const MAX_CONCURRENT_WRITES = 32
/** A version whose successor is further back gets a new one. */
const MAX_SUCCESSORS = 10_000

/** See `ClusterVersions.prune`. */
export async function* prune(
  { consensus }: VersionComponents,
  ...[{ owner, name, keep, dryRun = false }, options = {}]: Parameters<ClusterVersions['prune']>
): AsyncGenerator<ListedRequest> {
  const { signal } = options
  const mark = async ({ old, successor }: Replacement): Promise<ListedRequest[]> => {
    const listed = { ...old, successor: successor.id }
    if (dryRun || old.successor === successor.id) return [listed]
    const onlyIf = (present: Content): boolean => canReplace(successor, present)
    return (await setSuccessor(consensus, old.id, successor.id, { ...options, onlyIf })) ? [listed] : []
  }
  await using view = await consensus.state({ consistency: 'linearizable', signal })
  let count = 0
  const versions = async function* (): AsyncGenerator<ListedRequest> {
    for await (const version of listRequests(view, { owner, name, signal })) {
      count += 1
      yield version
    }
  }
  for await (const batch of inBatches(replacements(versions(), keep), MAX_CONCURRENT_WRITES)) {
    yield* (await Promise.all(batch.map(mark))).flat()
  }
  if (count === 0) throw noVersion(name)
}

/**
 * Call this before the newest version gets a new `keep`. If more versions stay then, those that wait for a later
 * version lose their successor. So a person can undo a wrong `keep` while the versions are still there.
 */
export async function cancelRemovals(
  { consensus }: VersionComponents,
  { owner, name, keep: present }: StoredRequest,
  keep: number,
  options: Pick<WriteOptions, 'actor' | 'signal'>,
): Promise<void> {
  if (present === 0 || name === '' || (keep !== 0 && keep <= present)) return
  const { actor, signal } = options
  await using view = await consensus.state({ consistency: 'linearizable', signal })
  const newer = new Set<string>()
  for await (const { id, successor } of listRequests(view, { owner, name, signal })) {
    if (successor !== null && newer.has(successor)) {
      await setSuccessor(consensus, id, undefined, { actor, signal, onlyIf: (now) => now.successor === successor })
    }
    if (newer.size < MAX_SUCCESSORS) newer.add(id)
  }
}

export function noVersion(name: string): NotFoundError {
  return new NotFoundError(`there is no version with the name ${JSON.stringify(name)}; \`pinset ls\` shows all names`)
}

type Content = PinOptions & Pick<ListedRequest, 'cid'>

interface Replacement {
  readonly old: ListedRequest
  readonly successor: ListedRequest
}

/**
 * Versions with the same date count as one, because nobody knows their order.
 *
 * @param versions - the newest first.
 */
async function* replacements(versions: AsyncIterable<ListedRequest>, keep: number): AsyncGenerator<Replacement> {
  /** The complete versions that stay, by date. */
  const kept: ListedRequest[] = []
  /** All complete versions so far, by id. */
  const newer = new Map<string, ListedRequest>()
  for await (const old of versions) {
    const others =
      kept.length < keep ? [] : kept.filter((each) => each.createdMs > old.createdMs && canReplace(each, old))
    const [newest] = others
    const isOld = newest !== undefined && others.length >= keep
    // A version keeps its successor. Otherwise, each new version would rewrite all versions that still wait.
    if (isOld) yield { old, successor: newer.get(old.successor ?? '') ?? newest }
    if (old.isPartial) continue
    if (newer.size < MAX_SUCCESSORS) newer.set(old.id, old)
    if (!isOld && old.successor === null && kept.at(-1)?.createdMs !== old.createdMs) kept.push(old)
  }
}

/** An upload of the same content with weaker options must not weaken its pin. */
function canReplace(next: Content, old: Content): boolean {
  return !(next.cid.equals(old.cid) ? isWeaker(next, old) : keepsLess(next, old))
}
