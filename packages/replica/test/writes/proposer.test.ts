import { NO_MEMBERS } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { askedOf } from '../../../consensus/src/codec/rpc-messages.ts'
import { type LeaderResponse } from '../../src/codec/rpc-messages.ts'
import type { MemberClocks } from '../../src/peers/member-clocks.ts'
import { Conditions } from '../../src/waiting.ts'
import { Proposer } from '../../src/writes/proposer.ts'
import { partOfReplica } from '../support/part-of-replica.ts'
import { loggedOf, peer } from '../support/samples.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

/** A new leader that does not apply its log. */
function setUp(maxQueuedOperations: number) {
  const clock = new VirtualClock()
  const conditions = new Conditions(clock, 10)
  const replica = partOfReplica({
    clock,
    conditions,
    driver: { onTurnBegins: () => {} },
    limits: { maxQueuedOperations, leaderWaitMs: 1000 },
    peerset: { newest: { index: 1, membership: NO_MEMBERS } },
    status: () => ({ commitIndex: 7 }),
    isLeader: true,
    term: 2,
    meta: { appliedTerm: 1 },
  })
  const proposer = new Proposer(replica, {} as MemberClocks, {
    allocate: () => [],
    scheduler: { schedule: (task) => task() },
  })
  const responses: (LeaderResponse | null)[] = []
  const submit = (number: number): void => {
    const pin = loggedOf(number, { replicationFactorMin: 1, replicationFactorMax: 1 })
    const requestId = { peerId: peer('a'), storageId: 's1', startedMs: 0, serial: number, lowWater: 0 }
    const at = responses.push(null) - 1
    proposer.submit({ ...askedOf({ kind: 'pin', pin }, {}), requestId }, (response) => (responses[at] = response))
  }
  return { submit, responses, clock, conditions }
}

describe('Proposer', () => {
  it('takes no request for now when too many wait for their present pins', () => {
    const { submit, responses } = setUp(2)
    for (const number of [1, 2, 3, 4]) submit(number)
    expect(responses).toEqual([null, null, null, { kind: 'not-now', detail: '2 operations wait on the leader' }])
  })

  it('does not choose allocated peers from a state that is too old', async () => {
    const { submit, responses, clock, conditions } = setUp(2)
    submit(1)
    clock.advance(1000)
    conditions.check()
    await new Promise((resolve) => setImmediate(resolve))
    expect(responses).toEqual([{ kind: 'not-now', detail: 'the leader has not applied its log yet' }])
  })
})
