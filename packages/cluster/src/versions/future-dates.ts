/**
 * Corrects versions that a wrong clock has dated in the future. Dates give the order of versions, so all later versions
 * would get such dates too.
 *
 * The date is part of the id of a request. So a version gets a new request first, and then loses the old one.
 */
import type { OwnedName, StoredRequest, WriteOptions } from '@pinset/interface'
import { type FoundRequest, requestIdOf, versionsIn } from '@pinset/model'

import type { VersionComponents } from './request-store.ts'

/** Clocks that are right differ by less. */
const TOLERANCE_MS = 600_000
/** A name with more such versions keeps its dates. */
const MAX_VERSIONS = 1_000

export function isInFuture({ consensus }: VersionComponents, { createdMs }: Pick<StoredRequest, 'createdMs'>): boolean {
  return createdMs > consensus.time().latestMs + TOLERANCE_MS
}

/**
 * Gives the present date to the oldest version with a future date. The order stays. Returns false if this is not
 * possible, for example because of a quota.
 */
export async function correctOneDate(
  components: VersionComponents,
  { owner, name }: OwnedName,
  { actor, signal }: Pick<WriteOptions, 'actor' | 'signal'>,
): Promise<boolean> {
  const { consensus, logger } = components
  await using view = await consensus.state({ consistency: 'linearizable', signal })
  const future: FoundRequest[] = []
  let previous: StoredRequest | undefined
  for await (const found of versionsIn(view, { owner, name }, { signal })) {
    if (!isInFuture(components, found.request)) {
      previous = found.request
      break
    }
    if (future.push(found) > MAX_VERSIONS) return false
  }
  // The roots of one upload have one date, and retention keeps them together.
  const oldest = future.filter(({ request }) => request.createdMs === future.at(-1)?.request.createdMs)
  const previousMs = previous?.createdMs ?? 0
  // An earlier attempt may have ended between its writes.
  const isBegun = oldest.some(({ request }) => previous !== undefined && isSameVersion(request, previous))
  const createdMs = isBegun ? previousMs : Math.max(consensus.time().latestMs, previousMs + 1)
  if (!Number.isFinite(createdMs) || isInFuture(components, { createdMs })) return false
  for (const [at, { request, record }] of oldest.entries()) {
    const conditions = {
      ifModifiedIndex: record.modifiedIndex,
      ...(at === 0 && { ifNameUnchangedSince: view.revision }),
    }
    const corrected = { ...request, createdMs, pinUpdate: null }
    const { outcome } = await consensus.logPin(corrected, { actor, signal, ...conditions })
    if (outcome.kind !== 'pinned') return outcome.kind === 'conflict'
  }
  for (const { request } of oldest) {
    const removal = { requestId: requestIdOf(request), ifRequestExists: requestIdOf({ ...request, createdMs }) }
    await consensus.logUnpin(request.cid, { ...removal, actor, signal })
    const was = new Date(request.createdMs).toISOString()
    logger.warn('A wrong clock had dated a version in the future. The version has the present date now', { name, was })
  }
  return true
}

function isSameVersion(one: StoredRequest, other: StoredRequest): boolean {
  return one.version !== 0 && one.version === other.version && one.cid.equals(other.cid)
}
