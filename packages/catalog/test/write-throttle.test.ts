import { describe, expect, it, vi } from 'vitest'

import { INFO } from '../../members/src/calls/methods.ts'
import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { memberOf, toResponse, withReports } from '../../members/test/support/samples.ts'
import { startConsensus } from '../../members/test/support/solo-consensus.ts'
import { THROTTLE_DEFAULTS, WriteThrottle } from '../src/writes/write-throttle.ts'

const { pinsPerCheck, maxBacklog } = THROTTLE_DEFAULTS
const BEHIND = maxBacklog + 1
const WAIT = { timeout: 10_000, interval: 1 }

/** @param backlogs - one for each voter. Null: it does not respond. */
async function createThrottle(backlogs: (number | null)[], maxPauseMs = 3_600_000) {
  const [consensus, rpc] = [await startConsensus(), new FakeRpc()]
  for (const at of backlogs.keys()) {
    const member = memberOf(`voter ${at}`)
    consensus.members.push(member)
    if (backlogs[at] !== null) rpc.respond(member.peerId, INFO, () => toResponse({ backlog: backlogs[at] ?? 0 }))
  }

  const settings = { ...THROTTLE_DEFAULTS, maxPauseMs, pollMs: 1 }
  return { throttle: new WriteThrottle(withReports({ consensus, rpc }), settings), rpc }
}

/** Writes pins until one has to wait. */
function findPause(throttle: WriteThrottle, signal?: AbortSignal): Promise<{ readonly ended: Promise<unknown> }> {
  return vi.waitUntil(() => {
    const ended = throttle.admit(pinsPerCheck, { signal })
    return ended && { ended }
  }, WAIT)
}

describe('WriteThrottle', () => {
  it('asks nobody about a few pins', async () => {
    const { throttle, rpc } = await createThrottle([0, BEHIND, BEHIND])

    expect(throttle.admit(pinsPerCheck - 1)).toBeUndefined()
    expect(rpc.calls).toEqual([])
  })

  it('lets new pins wait until the members have caught up', async () => {
    const backlogs = [0, BEHIND, BEHIND]
    const { throttle } = await createThrottle(backlogs)
    const { ended } = await findPause(throttle)

    backlogs[1] = maxBacklog
    await ended
    expect(throttle.admit(1)).toBeUndefined()
  })

  it.each([
    ['one slow member', [0, 0, BEHIND]],
    ['one of two members', [0, BEHIND]],
    ['a slow and a silent member', [0, null, BEHIND]],
  ])('lets no pin wait for %s', async (_, backlogs) => {
    const { throttle, rpc } = await createThrottle(backlogs)
    const pauses: unknown[] = []

    await vi.waitUntil(() => pauses.push(throttle.admit(pinsPerCheck)) && rpc.calls.length > 12, WAIT)
    expect(pauses.filter((pause) => pause !== undefined)).toEqual([])
  })

  it('ends a pause after its limit, although the members stay behind', async () => {
    const { throttle } = await createThrottle([0, BEHIND, BEHIND], 200)
    const { ended } = await findPause(throttle)

    await ended
    expect(throttle.admit(pinsPerCheck - 1)).toBeUndefined()
  })

  it('admits half as many pins after a pause that was too short', async () => {
    const { throttle, rpc } = await createThrottle([0, BEHIND, BEHIND], 200)
    const { ended } = await findPause(throttle)
    await ended
    const calls = rpc.calls.length

    void throttle.admit(pinsPerCheck / 2)
    await vi.waitFor(() => expect(rpc.calls.length).toBeGreaterThan(calls), WAIT)
  })

  it('ends the wait of a client that has left', async () => {
    const backlogs = [0, BEHIND, BEHIND]
    const { throttle } = await createThrottle(backlogs)
    const client = new AbortController()
    const { ended } = await findPause(throttle, client.signal)

    client.abort()
    await expect(ended).rejects.toMatchObject({ name: 'AbortError' })
    backlogs.fill(0)
  })
})
