import type { Consensus } from '@pinset/interface'

/**
 * Empties the block cache at each change of the pinset that may remove content or a right. That is every change except
 * a new pin.
 */
export function forgetBlocksAtRemovals({ events }: Pick<Consensus, 'events'>, ipfs: { forgetBlocks(): void }): void {
  events.on('snapshot:install', () => ipfs.forgetBlocks())
  events.on('pin:apply', ({ changes }) => {
    if (changes.some((change) => change.kind !== 'pin' || !change.isNew)) ipfs.forgetBlocks()
  })
}
