/** Counts the pins of the whole pinset, and those with each status on this peer. */
import type { AbortOptions, Consensus, PeerId, PinCounts } from '@pinset/interface'
import type { PinTracker } from '@pinset/tracker'

/**
 * Counts all pins (`total`), and the pins with each status on this peer (`here`). Only `here` counts
 * shards. Reads no pins.
 *
 * @throws the same errors as `Consensus.state`.
 */
export async function countPins(
  components: { readonly consensus: Pick<Consensus, 'state'>; readonly tracker: Pick<PinTracker, 'counts'> },
  peerId: PeerId,
  options?: AbortOptions,
): Promise<{ readonly total: number; readonly here: PinCounts }> {
  await using view = await components.consensus.state(options)
  const { allocated, everywhere } = view.assignedTo(peerId)
  const assigned = allocated + everywhere
  return { total: view.count - view.shardCount, here: await components.tracker.counts(assigned, view.count - assigned) }
}
