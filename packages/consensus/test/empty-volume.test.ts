/** A machine has lost everything, even its key, and asks to join under its old name. */
import { PREPARED_INVITATION } from '@pinset/interface'
import { afterEach, describe, expect, it } from 'vitest'

import { invitationOf, ticketOf } from './fakes/samples.ts'
import {
  ConsensusCluster,
  type ConsensusPeer,
  namesIn,
  requestOf,
  until,
  votersOf,
} from './support/consensus-cluster.ts'

describe('a new peer with the prepared secret and the name of a member', () => {
  let cluster: ConsensusCluster
  afterEach(() => cluster.stop())

  it('takes its place as a learner when the member is lost', async () => {
    cluster = await ConsensusCluster.start(3)
    const [leader, old] = [await cluster.leader(), await cluster.follower()]
    const ticket = ticketOf('prepared')
    const invitation = invitationOf(ticket, { name: PREPARED_INVITATION })
    await leader.consensus.changeSettings({ kind: 'add-invitation', invitation })
    await leader.consensus.logPin(await requestOf('a'))
    const seen: string[] = []
    leader.consensus.events.on('membership:change', ({ membership: { members } }) =>
      seen.push(`${members.filter(({ suffrage }) => suffrage === 'voter').length} of ${members.length}`),
    )
    const isMember = ({ peerId }: ConsensusPeer): boolean =>
      leader.status.members.some((each) => each.peerId === peerId)

    const next = await cluster.add({ name: `name of ${old.peerId}`, join: { addresses: [leader.address], ticket } })
    await old.stop()
    await until(() => leader.status.members.some(({ peerId, reachable }) => peerId === old.peerId && !reachable))
    await next.start()
    await until(
      () => !isMember(old) && votersOf(next.status) === 3 && next.status.relation === 'member' && seen.length === 3,
      () => cluster.describe(),
    )
    expect(seen).toEqual(['2 of 2', '2 of 3', '3 of 3'])
    await cluster.agreed()
    expect(await namesIn(await next.consensus.state())).toEqual(['a'])

    await next.stop()
    old.options = { join: { addresses: [leader.address], ticket } }
    await old.start()
    await until(() => old.status.relation === 'removed')
    expect([isMember(old), isMember(next)]).toEqual([false, true])
  })

  it('joins as another member while the member runs, so it cannot replace the member at its next restart', async () => {
    cluster = await ConsensusCluster.start(1)
    const leader = await cluster.leader()
    const ticket = ticketOf('prepared')
    const invitation = invitationOf(ticket, { name: PREPARED_INVITATION })
    await leader.consensus.changeSettings({ kind: 'add-invitation', invitation })
    const name = `name of ${leader.peerId}`
    await (await cluster.add({ name, join: { addresses: [leader.address], ticket } })).start()
    await until(
      () => votersOf(leader.status) === 2,
      () => cluster.describe(),
    )
    expect(leader.status.members.map((member) => member.name)).toEqual([name, name])
  })
})
