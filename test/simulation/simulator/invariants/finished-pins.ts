/**
 * Once the faults have ended: every pin has enough allocated peers that are members, if there are enough members, and
 * no pin is left whose time has long passed.
 */
import { type Member, type Pin } from '@pinset/interface'
import { allocationsOf } from '@pinset/model'

/** @returns what is missing, or null. */
export function unfinishedPin(
  pins: readonly Pick<Pin, 'cid' | 'placement' | 'expireAtMs' | 'replicationFactorMin'>[],
  members: readonly Pick<Member, 'peerId' | 'mayBeAway'>[],
  passedMs: number,
): string | null {
  for (const { cid, placement, expireAtMs, replicationFactorMin: min } of pins) {
    if (expireAtMs !== null && expireAtMs < passedMs) {
      return `${cid.toString()} expired at ${expireAtMs}, and is still there at ${passedMs}`
    }
    const allocatedPeers = allocationsOf({ placement }).filter((allocatedPeer) =>
      members.some(({ peerId }) => peerId === allocatedPeer),
    )
    // Peers that may be away get no new pins.
    const able = members.filter((member) => allocatedPeers.includes(member.peerId) || !member.mayBeAway)
    if (allocatedPeers.length < min && able.length >= min) {
      return `${cid.toString()} needs ${min} holders, and only [${allocatedPeers.join(' ')}] are members`
    }
  }
  return null
}
