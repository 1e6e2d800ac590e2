/** A pin that does not fit is fetched again only when the free space has grown, or when a person asks for it. */
import { DOES_NOT_FIT, type IpfsConnector, NoSpaceError } from '@pinset/interface'

import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import type { Work } from './work-table.ts'

/** The free space must grow by this factor and by these bytes, because it changes a little all the time. */
const GROWTH = 1.1
const GROWTH_BYTES = 1e6
const MEASURE_MS = 2_000

/**
 * Runs `fetch`, unless the pin did not fit before and still cannot. Updates `work.neededBytes`.
 *
 * @throws {NoSpaceError} with `DOES_NOT_FIT`.
 */
export async function fetchIfItMayFit<Result>(
  {
    ipfs,
    watch,
  }: { readonly ipfs: Pick<IpfsConnector, 'stat' | 'storage'>; readonly watch: Pick<IpfsWatch, 'storage'> },
  work: Work,
  fetch: () => Promise<Result>,
): Promise<Result> {
  const { cid, neededBytes = 0 } = work
  const freeBytes = watch.storage?.freeBytes ?? 0
  if (freeBytes < neededBytes) throw new NoSpaceError(work.error)
  try {
    return await fetch()
  } catch (error) {
    if (!(error instanceof NoSpaceError)) throw error
    const signal = AbortSignal.timeout(MEASURE_MS)
    const [left, declared] = await Promise.all([
      ipfs.storage({ signal }).then(
        (storage) => storage.freeBytes,
        () => 0,
      ),
      ipfs.stat(cid, { signal }).then(
        ({ dagBytes }) => dagBytes,
        () => Infinity,
      ),
    ])
    // Other pins may have taken the space. But the declared size may be false, so it counts only once.
    const tooLittle = Math.max(left, neededBytes === 0 ? Math.min(freeBytes, declared) : freeBytes)
    work.neededBytes = Math.min(Math.ceil(tooLittle * GROWTH + GROWTH_BYTES), Number.MAX_SAFE_INTEGER)
    throw new NoSpaceError(`${DOES_NOT_FIT} ${error.message} \`pinset retry\` tries again at once.`, { cause: error })
  }
}
