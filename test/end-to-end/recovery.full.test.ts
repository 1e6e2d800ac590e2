/**
 * Wrong clocks. Then most machines of a cluster are lost for good, and the last one goes on. Follows the messages of
 * the command line.
 */
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { ClockCluster } from '../support/processes/clock-cluster.ts'
import { cidOf, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

const YEAR_MS = 365 * 24 * 3_600_000
/** The peers compare their clocks only every 10 seconds, so the test takes over two minutes on a slow machine. */
const TIMEOUT_MS = 300_000

/** What the guide says about the log of a peer with a wrong clock, with any number of seconds. */
function clockWarning(): RegExp {
  const page = readFileSync(join(import.meta.dirname, '..', '..', 'docs', 'guide', 'troubleshooting.md'), 'utf8')
  const [, before = '', after = ''] = /`(the clock of this peer is )\d+( seconds ahead of [^`]+)`/u.exec(page) ?? []
  return new RegExp(`${before}\\d+${after}`, 'u')
}

async function pin(peer: SpawnedPeer, label: string): Promise<string> {
  const cid = cidOf(label)
  expect((await peer.fetch(`/pins/${cid}`, { method: 'POST' })).status).toBe(200)
  return cid
}

describe('pinset cluster recover', { timeout: TIMEOUT_MS }, () => {
  it('the last peer keeps all pins and accepts new peers; an old peer is refused, and comes back as a new one', async () => {
    await using cluster = await ClockCluster.of(3)
    const survivor = await cluster.follower()
    const [lost, returning] = cluster.peers.filter((peer) => peer !== survivor) as [SpawnedPeer, SpawnedPeer]
    const pins = []
    for (let n = 0; n < 20; n += 1) pins.push(await pin(lost, `pin ${n}`))

    const leader = await cluster.leader()
    for (const [errorMs, warning] of [
      [3 * YEAR_MS, clockWarning()],
      [-20 * YEAR_MS, /the clock of this peer is \d+ seconds behind/u],
    ] as const) {
      const known = leader.log.length
      cluster.setClock(leader, errorMs)
      await until('the log says that the clock is wrong', async () => warning.test(leader.log.slice(known)))
      pins.push(await pin(leader, `pinned ${errorMs} ms from now`))
      cluster.setClock(leader, 0)
      await until('the log says that the clock is right', async () =>
        leader.log.slice(known).includes('the clock of this peer is right again'),
      )
    }
    expect(await cluster.leader()).toBe(leader)
    await cluster.agree()

    const exported = await (await survivor.fetch('/allocations')).text()

    // While the others run, there is nothing to recover.
    expect((await survivor.cli('cluster', 'recover', '--yes')).stderr).toMatch(/already running as process \d+/u)
    await survivor.stop()
    const needless = await survivor.cli('cluster', 'recover', '--yes')
    expect(needless).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/the cluster is not lost: .*Start this peer/u),
    })

    await lost.kill()
    await returning.kill()
    const unasked = await survivor.cli('cluster', 'recover')
    expect(unasked.stderr).toMatch(/has 22 pins.*gives up .* for good.*--yes/su)
    expect(await survivor.must('cluster', 'recover', '--yes')).toMatch(
      /only peer of the cluster.*pinset up.*pinset invite/su,
    )

    await survivor.start()
    expect(await (await survivor.fetch('/allocations')).text(), 'options and dates stay').toBe(exported)
    pins.push(await pin(survivor, 'after the recovery'))
    const newcomer = await cluster.add(['--join', (await survivor.must('invite')).trim()])
    await cluster.allVoters(2, [survivor, newcomer])
    await cluster.agree([survivor, newcomer])
    for (const peer of [survivor, newcomer]) expect([...(await peer.pins())].sort()).toEqual(pins.toSorted())

    await returning.start()
    await until('the old peer knows that it was left behind', async () =>
      returning.log.includes('the cluster was recovered without this peer'),
    )
    const refused = await returning.cli('pin', 'add', cidOf('too late'))
    expect(refused).toMatchObject({ code: 2, stderr: expect.stringMatching(/pinset init --force --join INVITATION/u) })
    await returning.stop()
    const invitation = (await survivor.must('invite')).trim()
    await returning.must('init', '--force', '--name', 'back', ...returning.host.initArguments, '--join', invitation)
    await returning.start()
    await cluster.allVoters(3, [survivor, newcomer, returning])
    await cluster.agree([survivor, newcomer, returning])
    expect([...(await returning.pins())].sort()).toEqual(pins.toSorted())

    // Nobody waits for a peer that may be away.
    expect(await survivor.must('peers', 'set', 'back', 'away', 'on')).toMatch(/has no vote; 2 of 2 voters ready/u)
    await returning.stop()
    await until('the peer is away', async () => !(await survivor.cluster()).members.every(({ reachable }) => reachable))
    const cid = await pin(survivor, 'while a peer sleeps')
    expect(Object.keys(await survivor.statuses(cid))).toHaveLength(2)
    expect(await survivor.must('cluster', 'status')).toMatch(/back +: no vote/u)
  })
})
