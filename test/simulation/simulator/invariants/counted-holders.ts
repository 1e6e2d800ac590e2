/** A view of the pinset knows all allocated peers, and how many pins each of them has to hold. */
import type { PeerId, Pin, PinsetView } from '@pinset/interface'
import { allocationsOf } from '@pinset/model'

import { Violation } from './violation.ts'

/** @param pins - all pins of the view. */
export function checkCounts(
  { allocatedPeers, assignedTo }: Pick<PinsetView, 'allocatedPeers' | 'assignedTo'>,
  pins: readonly Pin[],
): void {
  const expected = new Map<PeerId, number>()
  for (const peer of pins.flatMap((each) => allocationsOf(each))) expected.set(peer, (expected.get(peer) ?? 0) + 1)
  const everywhere = pins.filter(({ placement }) => placement.kind === 'everywhere').length
  for (const peer of new Set([...expected.keys(), ...allocatedPeers])) {
    const count = assignedTo(peer)
    const sizes = pins
      .filter((each) => each.placement.kind === 'everywhere' || allocationsOf(each).includes(peer))
      .map(({ bytes }) => bytes)
    if (
      count.allocated !== (expected.get(peer) ?? 0) ||
      count.everywhere !== everywhere ||
      !allocatedPeers.includes(peer)
    ) {
      throw new Violation(
        'counted holders',
        `${peer} has ${expected.get(peer) ?? 0} pins and ${everywhere} of all peers, the view says ${count.allocated} and ${count.everywhere}`,
      )
    }
    const bytes = sizes.reduce((sum: number, size) => sum + (size ?? 0), 0)
    if (count.bytes !== bytes || count.unknownSizes !== sizes.filter((size) => size === undefined).length) {
      throw new Violation(
        'counted holders',
        `${peer} has the sizes [${sizes.join()}], the view says ${JSON.stringify(count)}`,
      )
    }
  }
}
