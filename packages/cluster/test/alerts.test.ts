import type { ClusterStatus, PeerId } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { Alerts } from '../src/status/alerts.ts'

const [SELF, BOB] = ['self', 'bob'] as unknown as readonly [PeerId, PeerId]

function statusWith(reachable: boolean): ClusterStatus {
  const members = [SELF, BOB].map((peerId) => ({ peerId, reachable: reachable || peerId === SELF }))
  return { peerId: SELF, members } as unknown as ClusterStatus
}

describe('alerts.ts', () => {
  it('remembers each time when a member stops answering, but not that a new member does not answer yet', () => {
    const alerts = new Alerts()
    for (const [at, isReachable] of [false, true, false, false, true, false].entries()) {
      alerts.observe(statusWith(isReachable), at)
    }

    expect(alerts.list()).toEqual([
      { peerId: BOB, triggeredMs: 2 },
      { peerId: BOB, triggeredMs: 5 },
    ])
  })

  it('keeps only the latest alerts', () => {
    const alerts = new Alerts()
    for (let at = 0; at < 3000; at++) alerts.observe(statusWith(at % 2 === 0), at)

    expect(alerts.list()).toHaveLength(1000)
    expect(alerts.list().at(-1)).toEqual({ peerId: BOB, triggeredMs: 2999 })
  })

  it.each([
    [{ mayBeAway: true, suffrage: 'learner', allocatedPins: 0 }, []],
    [{ mayBeAway: true, suffrage: 'learner', allocatedPins: 1 }, [BOB]],
    [{ mayBeAway: true, suffrage: 'voter', allocatedPins: 0 }, [BOB]],
    [{ mayBeAway: false, suffrage: 'learner', vote: 'off', allocatedPins: 0 }, [BOB]],
  ])('reports a peer unless it may be away, and has no vote and no allocated pins (%o)', (member, expected) => {
    const alerts = new Alerts()
    for (const reachable of [true, false]) {
      const members = [{ peerId: BOB, reachable, ...member }]
      alerts.observe({ peerId: SELF, members } as unknown as ClusterStatus, 1)
    }
    expect(alerts.list().map(({ peerId }) => peerId)).toEqual(expected)
  })
})
