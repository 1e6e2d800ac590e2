/** Finds what a DAG shares with older DAGs. The cost follows their difference, not their size. */
import { pause } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { dagKey } from './cid-set.ts'

/** The links of a stored block. It may leave links out; then fewer shared sub-DAGs are found. */
export type ListLinks = (cid: CID) => readonly CID[] | Promise<readonly CID[]>

/** The search ends after this many CIDs, which need about 100 MB. */
const MAX_CIDS = 250_000

/**
 * Walks down both sides level by level. A side does not enter a sub-DAG that the other side has seen.
 *
 * @returns the `dagKey`s of sub-DAGs of `bases`. The parts that `root` shares with them are usually among these. A new
 *   copy of a file from an unchanged folder is not.
 * @throws when the signal aborts, or `listLinks` fails.
 */
export async function findSharedDags(
  root: CID,
  bases: readonly CID[],
  listLinks: ListLinks,
  { signal }: { readonly signal?: AbortSignal | undefined } = {},
): Promise<ReadonlySet<string>> {
  const inRoot = new Set([dagKey(root)])
  const inBases = new Set(bases.map(dagKey))

  const descend = async (level: readonly CID[], own: Set<string>, other: Set<string>): Promise<readonly CID[]> => {
    const next: CID[] = []
    for (const cid of level) {
      if (own.size + other.size > MAX_CIDS) return []
      if (other.has(dagKey(cid))) continue

      await pause()
      signal?.throwIfAborted()
      for (const link of await listLinks(cid)) {
        if (!own.has(dagKey(link))) next.push(link)
        own.add(dagKey(link))
      }
    }
    return next
  }

  let rootLevel: readonly CID[] = [root]
  let baseLevel = bases
  while (baseLevel.length > 0) {
    baseLevel = await descend(baseLevel, inBases, inRoot)
    rootLevel = await descend(rootLevel, inRoot, inBases)
  }
  return inBases
}
