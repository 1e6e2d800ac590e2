/**
 * A pin that only some peers hold has at least its minimum and at most its maximum of different allocated peers. All of
 * them are members when the leader chooses them. So neither a new allocation nor repinning leaves a pin with too few
 * copies.
 */
import type { PeerId, Pin } from '@pinset/interface'

import { Violation } from './violation.ts'

const rule = 'pin holders'

/** @param members - when the leader has chosen the allocated peers. */
export function checkAllocations(
  {
    replicationFactorMin: min,
    replicationFactorMax: max,
    allocations,
  }: Pick<Pin, 'replicationFactorMin' | 'replicationFactorMax'> & { readonly allocations: readonly PeerId[] },
  members: readonly PeerId[] = allocations,
): void {
  const count = new Set(allocations).size
  const [least, most] = max === -1 ? [0, 0] : [min, max]
  if (count !== allocations.length || count < least || count > most) {
    throw new Violation(rule, `a pin for ${least} to ${most} holders has [${allocations.join(' ')}]`)
  }
  const stranger = allocations.find((allocatedPeer) => !members.includes(allocatedPeer))
  if (stranger !== undefined) {
    throw new Violation(rule, `${stranger} was chosen, but the members are [${members.join(' ')}]`)
  }
}
