/** The events as one owner sees them: as if no other owner had pins. */
import type { ClusterEvent, MemberStatus, PinsetChange } from '@pinset/interface'
import { allocationsOf, mergeRequests, ownedBy, visibilityOf } from '@pinset/model'

/** Like `Cluster.watch`. */
export async function* ownEvents(events: AsyncIterable<ClusterEvent>, owner: string): AsyncGenerator<ClusterEvent> {
  // Hold each change back until the next one of its revision, because `more` must count only the changes of this owner.
  let pending: PinsetChange | undefined
  for await (const event of events) {
    if (event.kind === 'pin' || event.kind === 'unpin') {
      const own = ownChange(event, owner)
      if (own !== undefined && pending !== undefined) yield { ...pending, more: true }
      pending = own ?? pending
      if (event.more === true || pending === undefined) continue

      yield pending
      pending = undefined
    } else if (event.kind === 'status' || event.kind === 'shard') {
      const { requests = [], ...status } = event
      const own = requests.filter((request) => request.owner === owner)
      if (own.length > 0) yield { ...status, name: mergeRequests(own, { placement: { kind: 'everywhere' } }).name }
    } else {
      yield event.kind === 'members' ? { ...event, members: withoutCounts(event.members) } : event
    }
  }
}

/**
 * Hides how many pins the members have. `allocatedPins` becomes 0 or 1, because clients need to know whether a member
 * has any.
 */
export function withoutCounts(members: readonly MemberStatus[]): readonly MemberStatus[] {
  return members.map((member) => ({ ...member, allocatedPins: Math.min(1, member.allocatedPins) }))
}

/** Returns the change as the owner sees it, or undefined if the owner sees no difference. */
function ownChange(change: PinsetChange, owner: string): PinsetChange | undefined {
  const { revision, actor, owners = [] } = change
  const isOwn = owners.includes(owner)
  const common = { revision, ...(isOwn && actor !== undefined && { actor }) }

  const before = ownedBy(change.before, owner)?.pin
  const record = change.kind === 'pin' ? { pin: change.pin, requests: change.requests ?? [] } : undefined
  const pin = ownedBy(record && { ...record, modifiedIndex: revision }, owner)?.pin
  if (pin === undefined) return before && { ...common, kind: 'unpin', cid: before.cid, name: before.name }

  const isSame =
    before !== undefined &&
    pin.placement.kind === before.placement.kind &&
    allocationsOf(pin).join() === allocationsOf(before).join() &&
    visibilityOf(pin) === visibilityOf(before)
  if (isSame && !isOwn) return undefined

  const isUpload = isOwn && change.kind === 'pin' && change.isUpload === true
  return { ...common, kind: 'pin', pin, isNew: before === undefined, ...(isUpload && { isUpload }) }
}
