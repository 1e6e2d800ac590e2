/** A pin that does not fit is fetched again only when the free space has grown, or when a person asks for it. */
import { DOES_NOT_FIT, type NoSpaceError } from '@pinset/interface'

import type { TrackerContext } from './context.ts'
import type { Row } from './copy-row.ts'

/** The free space must grow by this factor and by these bytes, because it changes a little all the time. */
const GROWTH = 1.1
const GROWTH_BYTES = 1e6
const MEASURE_MS = 2_000

/**
 * The free space for which a pin waits, and the text of its error. Call this after a health check.
 *
 * @param failure.freeBytes - the free space before the attempt.
 */
export async function measureNeededSpace(
  { ipfs, watch }: TrackerContext,
  { row, freeBytes, error }: { readonly row: Row; readonly freeBytes: number; readonly error: NoSpaceError },
): Promise<{ readonly neededBytes: number; readonly message: string }> {
  const left = watch.storage?.freeBytes ?? 0
  const [declared = Infinity] = await ipfs.stat([row.cid], { signal: AbortSignal.timeout(MEASURE_MS) }).catch(() => [])
  // Other pins may have taken the space. But the declared size may be false, so it counts only once.
  const tooLittle = Math.max(left, row.neededBytes === 0 ? Math.min(freeBytes, declared) : freeBytes)
  return {
    neededBytes: Math.min(Math.ceil(tooLittle * GROWTH + GROWTH_BYTES), Number.MAX_SAFE_INTEGER),
    message: `${DOES_NOT_FIT} ${error.message} \`pinset retry\` tries again at once.`,
  }
}
