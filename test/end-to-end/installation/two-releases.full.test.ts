/** Peers with two releases of Pinset in one cluster. The newer release comes from end-to-end/next-release.ts. */
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { ClientLoad } from '../../support/processes/client-load.ts'
import { buildNextRelease } from '../../support/processes/next-release.ts'
import { cidOf, PINSET, SpawnedCluster, type SpawnedPeer, until } from '../../support/processes/spawned-cluster.ts'

const directory = mkdtempSync(join(tmpdir(), 'pinset-next-'))
let nextRelease = ''

beforeAll(async () => {
  nextRelease = await buildNextRelease(directory)
})
afterAll(() => rmSync(directory, { recursive: true, force: true }))

async function upgrade(peer: SpawnedPeer, program = nextRelease): Promise<void> {
  expect(await peer.stop()).toBe(0)
  peer.program = program
  await peer.start()
}

/** A new field, a new command, and a new field of the membership. */
const NEW_COMMANDS = [
  ['users', 'add', 'ci', '--public'],
  ['deny', 'add', cidOf('denied')],
  ['invite', 'laptop'],
]

async function expectRefusals(peer: SpawnedPeer, oldPeers: string): Promise<void> {
  const refusal = `needs a newer release on ${oldPeers}; upgrade it there`
  for (const command of NEW_COMMANDS) {
    // The members learn of an upgrade a moment after the start.
    const { stderr } = await until(`${command.join(' ')} names ${oldPeers}`, async () => {
      const result = await peer.cli(...command)
      if (result.code !== 0 && !result.stderr.includes(refusal)) throw new Error(result.stderr)
      return result
    })
    expect(stderr).toContain(refusal)
  }
}

async function makeLeader(cluster: SpawnedCluster, peer: SpawnedPeer): Promise<void> {
  await until(`${peer.name} leads`, async () => {
    await peer.client.transferLeadership((await peer.client.id()).id)
    return (await cluster.leader()) === peer
  })
}

async function expectBuilds(peer: SpawnedPeer, count: number): Promise<void> {
  await until(`peers ls shows ${count} builds`, async () => {
    const builds = (await peer.must('peers', 'ls')).match(/Build: \S+\+\w{7}$/gmu)
    return builds?.length === 3 && new Set(builds).size === count
  })
}

/** Every file and folder, with the time of its last change. */
function listFiles(folder: string): string[] {
  const names = ['.', ...readdirSync(folder, { recursive: true, encoding: 'utf8' })]
  return names.map((name) => `${name} ${statSync(join(folder, name)).ctimeMs}`)
}

describe('two releases in one cluster', () => {
  it('peers are upgraded one by one without a failed write, and use new forms when all know them', async () => {
    await using cluster = await SpawnedCluster.of(3)
    const [first, second, third] = cluster.peers as [SpawnedPeer, SpawnedPeer, SpawnedPeer]
    await using load = new ClientLoad(4, () => [first, second, third])

    // An old peer leads, and then the new one.
    await upgrade(first)
    await expectBuilds(second, 2)
    for (const leader of [second, first]) {
      await makeLeader(cluster, leader)
      await expectRefusals(first, 'peer-2 and peer-3')
    }
    await first.must('users', 'add', 'plain')

    await upgrade(second)
    await expectRefusals(second, 'peer-3')

    await upgrade(third)
    await expectBuilds(first, 1)

    // The cluster has used no new form yet, so a peer can go back.
    await upgrade(second, PINSET)
    await expectBuilds(first, 2)
    await second.must('users', 'add', 'back')
    await upgrade(second)

    for (const command of NEW_COMMANDS) await until(`${command.join(' ')} is accepted`, () => third.must(...command))
    await load.stop()
    expect(load.failed).toEqual([])

    // A new peer gets the same state, and a vote.
    cluster.program = nextRelease
    const fourth = await cluster.add()
    const members = [first, second, third, fourth]
    await until('peer-4 is a member', () => first.must('peers', 'set', 'peer-4', 'vote', 'on'))
    await cluster.allVoters(4)
    await cluster.agree()
    await load.check(members)
    expect(await fourth.must('users', 'ls')).toMatch(/^ci\b/mu)
    for (const { log } of members) expect(log).not.toMatch(/cannot read an entry|former database|differs/u)

    // An old peer cannot join any more.
    cluster.program = PINSET
    const late = await cluster.add()
    await until('the old peer says why', async () => late.log.includes('newer release than peer-5 runs'))
    expect((await late.cli('status')).stderr).toContain('not in a cluster yet')

    // Nobody can go back to the old release.
    await third.stop()
    const files = listFiles(third.directory)
    third.program = PINSET
    await expect(third.start()).rejects.toThrow('install that release or a newer one')
    expect(listFiles(third.directory)).toEqual(files)
    third.program = nextRelease
    await third.start()
    await cluster.agree(members)
  }, 400_000)
})
