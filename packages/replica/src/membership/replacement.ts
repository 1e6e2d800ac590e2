/** Lets a new peer take the place of a member that has lost its whole data directory, and so its peer id. */
import type { Member, Membership, PeerId } from '@pinset/interface'

import { LOG_LIMITS } from '../codec/limits.ts'
import type { AddPeer, Newcomer } from '../codec/membership-change.ts'
import { isPrepared } from './invitations.ts'

/**
 * The member whose place this new peer asks for. With the prepared secret, a name identifies a machine. Otherwise the
 * addresses must be the same too, because many machines have the same host name.
 *
 * A member that runs at other addresses is another machine. If the new peer waited for its place, it would get it at
 * the next restart of that member.
 */
export function predecessorOf(
  current: Membership,
  { newcomer, ticket }: AddPeer,
  isRunning: (peer: PeerId) => boolean,
): Member | undefined {
  if (newcomer.name === '' || current.returning.some(({ peerId }) => peerId === newcomer.peerId)) return undefined

  const namesakes = current.members.filter(({ name }) => name === newcomer.name)
  const [only] = namesakes.length === 1 ? namesakes : []
  if (only !== undefined && !isRunning(only.peerId) && isPrepared(current, ticket)) return only

  return namesakes.find((member) => member.addresses.length > 0 && placeOf(member) === placeOf(newcomer))
}

/** The first of two steps: the member is removed, and the new peer is expected with the settings of that member. */
export function withSuccessor(current: Membership, former: Member, newcomer: Newcomer): Membership {
  const successor = newcomer.peerId
  // Rows may still name a peer that `former` has replaced.
  const earlier = current.replaced.map((each) => (each.successor === former.peerId ? { ...each, successor } : each))
  return {
    ...current,
    members: current.members.filter((member) => member !== former),
    returning: [...current.returning, { ...former, ...newcomer }].slice(-LOG_LIMITS.maxMembers),
    replaced: [...earlier, { peerId: former.peerId, successor }].slice(-LOG_LIMITS.maxMembers),
  }
}

function placeOf({ addresses }: Pick<Member, 'addresses'>): string {
  return addresses
    .map((address) => address.replace(/\/p2p\/[^/]+$/u, ''))
    .sort()
    .join()
}
