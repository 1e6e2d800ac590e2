import { silentLogger } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { VirtualClock } from '../../replica/test/support/virtual-clock.ts'
import { expiry } from '../src/expiry.ts'
import { cidOf, ConsensusCluster, namesIn, requestOf, until } from './support/consensus-cluster.ts'

describe.concurrent('pins that expire', () => {
  it('stay if only the clock of the leader has passed their time', async ({ onTestFinished }) => {
    const cluster = await ConsensusCluster.start(1)
    onTestFinished(() => cluster.stop())
    const { consensus } = await cluster.leader()
    await consensus.logPin(await requestOf('later', { expireAtMs: Date.now() + 3_600_000 }))
    const clock = Object.assign(new VirtualClock(), { wallMs: () => Date.now() + 7_200_000 })
    const leadership = new AbortController()
    const task = expiry(consensus, { agreedMs: Date.now, passedMs: Date.now }, { clock, logger: silentLogger })
    const leading = task({ term: 1, signal: leadership.signal }).catch(() => {})
    await until(() => clock.timerCount > 0)
    leadership.abort()
    await leading
    expect(await namesIn(await consensus.state())).toEqual(['later'])
  })

  it('are removed once when their time has passed, and others stay', async ({ onTestFinished }) => {
    const cluster = await ConsensusCluster.start(3)
    onTestFinished(() => cluster.stop())
    const { consensus } = await cluster.follower()
    const removed: string[] = []
    consensus.events.on('record:apply', ({ changes }) =>
      removed.push(...changes.flatMap((each) => (each.record === undefined ? String(each.cid) : []))),
    )
    const expiring = ['a', 'b', 'c']
    for (const text of expiring) await consensus.logPin(await requestOf(text, { expireAtMs: Date.now() + 2000 }))
    await consensus.logPin(await requestOf('later', { expireAtMs: Date.now() + 3_600_000 }))
    await consensus.logPin(await requestOf('for ever'))
    await consensus.logPin(await requestOf('for ever', { name: 'for now', expireAtMs: Date.now() + 2000 }))
    await until(() => removed.length >= expiring.length)
    const shared = await cidOf('for ever')
    await until(async () => (await consensus.find([shared])).records[0]?.requests.length === 1)
    await cluster.agreed()
    expect(removed.toSorted()).toEqual((await Promise.all(expiring.map(cidOf))).map(String).toSorted())
    expect(await namesIn(await consensus.state())).toEqual(['for ever', 'later'])
  })
})
