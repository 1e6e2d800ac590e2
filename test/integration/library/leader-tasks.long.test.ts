import { describe, expect, it } from 'vitest'

import { joinCounter, startCounter, startLibp2p, sums, waitForVoters } from './programs.ts'

describe('a leader task', () => {
  it('sees the last write of a leader that has failed right after it', async () => {
    const nodes = await Promise.all([startLibp2p(), startLibp2p(), startLibp2p()])
    const first = await startCounter({ libp2p: nodes[0] })
    const counters = [first, ...(await Promise.all(nodes.slice(1).map((libp2p) => joinCounter(first, { libp2p }))))]
    for (const counter of counters) await waitForVoters(counter, counters)
    const leader = counters.find(({ peerId }) => peerId === first.leader()) ?? first
    const libp2p = nodes[counters.indexOf(leader)] ?? nodes[0]

    // The followers have the entry, but do not learn from this leader that it is committed.
    await leader.propose(5)
    for (const connection of libp2p.getConnections()) connection.abort(new Error('the machine fails'))
    const seen = new Promise((resolve) => {
      for (const follower of counters.filter((counter) => counter !== leader)) {
        follower.whileLeading(async () => resolve((await follower.get(sums, ['sum'])).values))
      }
    })
    await libp2p.stop()

    expect(await seen).toEqual([5])
  })
})
