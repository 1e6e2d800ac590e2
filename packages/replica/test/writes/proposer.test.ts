import { NO_MEMBERS, RefusedError } from '@pinset/interface'
import { Conditions } from '@pinset/resources'
import { describe, expect, it } from 'vitest'

import { EntryCodec } from '../../src/codec/entry-codec.ts'
import { type LeaderResponse } from '../../src/codec/rpc-messages.ts'
import type { MemberClocks } from '../../src/membership/member-clocks.ts'
import { Proposer } from '../../src/writes/proposer.ts'
import { NOTES, notes, type NotesMachine } from '../support/notes-machine.ts'
import { partOfRuntime } from '../support/part-of-runtime.ts'
import { member, requestId } from '../support/samples.ts'
import { VirtualClock } from '../support/virtual-clock.ts'

/** A new leader that does not apply its log. */
function setUp(maxQueuedOperations: number) {
  const clock = new VirtualClock()
  const conditions = new Conditions(clock, 10)
  const prepare: NotesMachine['prepare'] = (write, context) => context.get(NOTES, [write.key]).then(() => write)
  let beginTurn = (): void => {}
  const replica = partOfRuntime({
    machine: { ...notes, prepare },
    codec: new EntryCodec(notes),
    clock,
    conditions,
    driver: {
      onTurnBegins: (listener: () => void) => {
        beginTurn = listener
      },
      wake: () => beginTurn(),
    },
    limits: { maxQueuedOperations, leaderWaitMs: 1000 },
    peerset: { newest: { index: 1, membership: { ...NO_MEMBERS, members: [member('a')] } } },
    status: () => ({ commitIndex: 7 }),
    isLeader: true,
    term: 2,
    meta: { appliedTerm: 1 },
  })
  const proposer = new Proposer(replica, { nowMs: () => 0 } as MemberClocks)
  const responses: (LeaderResponse | null)[] = []
  const submit = (serial: number, id = requestId(serial)): void => {
    const at = responses.push(null) - 1
    proposer.submit({ command: { key: 'a', value: '1' }, requestId: id }, (response) => {
      responses[at] = response
    })
  }
  return { submit, responses, clock, conditions }
}

describe('Proposer', () => {
  it('takes no request for now when too many are being prepared', () => {
    const { submit, responses } = setUp(2)
    for (const number of [1, 2, 3]) submit(number)
    expect(responses).toEqual([null, null, { kind: 'retry', detail: '2 operations wait on the leader' }])
  })

  it('gives up a preparation that takes too long, and takes the next request', () => {
    const { submit, responses, clock } = setUp(1)
    submit(1)
    clock.advance(1001)
    submit(2)
    expect(responses).toEqual([{ kind: 'retry', detail: expect.stringContaining('not prepared') }, null])
  })

  it('prepares no command with a state that is too old', async () => {
    const { submit, responses, clock, conditions } = setUp(2)
    submit(1)
    clock.advance(1000)
    conditions.check()
    await new Promise((resolve) => setImmediate(resolve))
    expect(responses).toEqual([{ kind: 'retry', detail: 'the leader has not applied its log yet' }])
  })

  it('refuses a request of a peer or a database that is not a member', () => {
    const { submit, responses } = setUp(2)
    for (const other of [{ peerId: 'b' }, { storageId: 's2' }]) submit(1, requestId(1, other))
    const refused = { kind: 'refused', error: expect.any(RefusedError) }
    expect(responses).toEqual([refused, refused])
  })
})
