/** The one way to page through the pinset. */
import type { Consensus, PinRecord, PinSelection, PinsOptions, ReadOptions } from '@pinset/interface'
import { splitList } from '@pinset/model'

export interface PinsetPage {
  /** The records were read at this revision. Later pages may have a later revision. */
  readonly revision: number
  /** In the order of their CID bytes. Never empty. */
  readonly records: readonly PinRecord[]
}

export interface PinsetPagesOptions extends ReadOptions {
  readonly select?: Exclude<PinSelection, { by: 'due' }> | undefined
  /** Begin after this CID. */
  readonly after?: PinsOptions['after'] | undefined
  /** @default 2048 */
  readonly pagePins?: number
  /**
   * Reads this many pages at once. Each view keeps 50 kB in LevelDB until the next garbage collection, so read small
   * pages together. With 1, a page is never older than a change that the caller has seen.
   *
   * @default 1
   */
  readonly pagesPerView?: number
}

/**
 * Reads pages when the caller asks for them. No view is open while the caller works, so the caller may take any time.
 *
 * @throws the same errors as `Consensus.state`.
 */
export async function* pinsetPages(
  consensus: Pick<Consensus, 'state'>,
  { select, after, pagePins = 2048, pagesPerView = 1, ...options }: PinsetPagesOptions = {},
): AsyncGenerator<PinsetPage, void> {
  const range = { limit: pagePins * pagesPerView, signal: options.signal, ...(select && { select }) }
  for (let last = after; ;) {
    const { revision, records } = await readPage(consensus, { ...range, ...(last && { after: last }) }, options)
    last = records.at(-1)?.pin.cid
    if (last === undefined) return
    for (const page of splitList(records, pagePins)) yield { revision, records: page }
  }
}

async function readPage(
  consensus: Pick<Consensus, 'state'>,
  range: PinsOptions,
  options: ReadOptions,
): Promise<PinsetPage> {
  await using view = await consensus.state(options)
  return { revision: view.revision, records: (await Array.fromAsync(view.pages(range))).flat() }
}
