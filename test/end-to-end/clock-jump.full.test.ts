import { describe, expect, it } from 'vitest'

import { ClockCluster } from '../support/processes/clock-cluster.ts'
import { cidOf, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

const YEAR_MS = 365 * 86_400_000

const warningsOf = ({ log }: SpawnedPeer): number => log.split('Expired pins stay').length - 1

async function post(peer: SpawnedPeer, path: string): Promise<void> {
  const response = await peer.fetch(path, { method: 'POST' })
  expect(response.status, await response.text()).toBe(200)
}

/** The oldest first. */
async function versionsOf(peer: SpawnedPeer): Promise<readonly Record<string, string>[]> {
  const lines = (await (await peer.fetch('/requests?name=site')).text()).trim().split('\n')
  return lines.map((line) => JSON.parse(line) as Record<string, string>).toReversed()
}

describe('fault: the clocks of all voters are a year ahead', () => {
  it.each([1, 2])(
    'expiry waits and warns, also after a start, and later versions get right dates (N=%i)',
    async (size) => {
      await using cluster = await ClockCluster.of(size)
      const peer = cluster.peer(1)
      const setClocks = (errorMs: number): void => cluster.peers.forEach((each) => cluster.setClock(each, errorMs))
      const restart = async (): Promise<void> => {
        await Promise.all(cluster.peers.map((each) => each.kill()))
        await Promise.all(cluster.peers.map((each) => each.start()))
        await cluster.leader()
      }
      /** Runs `fault`, and waits until the leader has looked at the expired pins. */
      const expectWarning = async (fault: () => unknown): Promise<void> => {
        const count = (): number => cluster.peers.reduce((sum, each) => sum + warningsOf(each), 0)
        const before = count()
        await fault()
        await until('the leader warns', async () => count() > before || !(await peer.pins()).has(cidOf('a month')))
        expect(await peer.pins()).toContain(cidOf('a month'))
      }
      const addVersion = (text: string): Promise<void> => post(peer, `/pins/${cidOf(text)}?name=site&keep=0`)
      await post(peer, `/pins/${cidOf('a month')}?expire-in=720h`)
      await addVersion('1')

      await expectWarning(() => setClocks(YEAR_MS))
      await addVersion('2')
      await addVersion('3')
      // The log has the wrong time now, and there is no earlier reading of the monotonic clock.
      await expectWarning(restart)
      await peer.must('state', 'export', '--pins-only', cluster.directoryOf('pins'))
      await peer.must('state', 'import', '--replace', '--yes', cluster.directoryOf('pins'))
      expect(await peer.pins()).toContain(cidOf('a month'))

      setClocks(0)
      await until('a pin expires at the right time', async () => {
        await post(peer, `/pins/${cidOf('a moment')}?expire-in=2s`)
        await until('it is removed', async () => !(await peer.pins()).has(cidOf('a moment')), { timeoutMs: 10_000 })
        return true
      })
      expect(await peer.pins()).toContain(cidOf('a month'))
      if (size > 1) return
      await addVersion('4')
      const versions = await versionsOf(peer)
      expect(versions).toMatchObject(['1', '2', '3', '4'].map((text) => ({ cid: cidOf(text), version: Number(text) })))
    },
  )
})
