import type { Consensus } from '@pinset/interface'

/**
 * Empties the block cache at each change of the pinset that may remove content or a right. That is every change except
 * a new pin and the report of a copy.
 */
export function forgetBlocksAtRemovals(
  consensus: Pick<Consensus, 'followChanges'>,
  ipfs: { forgetBlocks(): void },
): void {
  consensus.followChanges({
    onChanges(changes) {
      if (changes.some(({ before, isReport }) => before !== undefined && isReport !== true)) ipfs.forgetBlocks()
    },
    onReset: () => ipfs.forgetBlocks(),
  })
}
