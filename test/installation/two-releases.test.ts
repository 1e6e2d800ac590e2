/** Peers with two releases of Pinset in one cluster. The newer release comes from end-to-end/next-release.ts. */
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { ClientLoad } from '../end-to-end/client-load.ts'
import { cidOf, PINSET, TestCluster, type TestPeer, until } from '../end-to-end/harness.ts'
import { buildNextRelease } from '../end-to-end/next-release.ts'

const directory = mkdtempSync(join(tmpdir(), 'pinset-next-'))
let nextRelease = ''

beforeAll(async () => {
  nextRelease = await buildNextRelease(directory)
})
afterAll(() => rmSync(directory, { recursive: true, force: true }))

async function upgrade(peer: TestPeer): Promise<void> {
  expect(await peer.stop()).toBe(0)
  peer.program = nextRelease
  await peer.start()
}

async function pinList(peer: TestPeer, label: string): Promise<string> {
  const body = `${cidOf(`${label} 1`)}\n${cidOf(`${label} 2`)}\n`
  return await (await peer.fetch('/pins', { method: 'POST', body })).text()
}

async function unpin(peer: TestPeer, cid: string): Promise<void> {
  expect((await peer.fetch(`/pins/${cid}`, { method: 'DELETE' })).status).toBe(200)
}

describe('two releases in one cluster', () => {
  it('peers are upgraded one by one without a failed write, and use new forms when all know them', async () => {
    await using cluster = await TestCluster.of(3)
    const [first, second, third] = cluster.peers as [TestPeer, TestPeer, TestPeer]
    await using load = new ClientLoad(4, () => cluster.peers)

    await upgrade(first)
    expect(await pinList(second, 'from an old peer')).toContain('"recorded":2')
    const refusal = await pinList(first, 'from a new peer')
    expect(refusal).toMatch(/needs a newer release of Pinset on peer-2 and peer-3; upgrade it there/u)
    await unpin(first, cidOf('from an old peer 1'))
    await unpin(second, cidOf('from an old peer 2'))

    await upgrade(second)
    await upgrade(third)
    await until('lists are accepted', async () => (await pinList(first, 'from a new peer')).includes('"recorded":2'))
    // Now `unpin` has its new form.
    await unpin(third, cidOf('from a new peer 1'))
    await load.stop()
    expect(load.failed).toEqual([])
    await cluster.agree()
    await load.check(cluster.peers)

    // An old peer cannot join any more, and nobody can go back to the old release.
    const late = await cluster.add()
    await until('the old peer says why', async () => late.log.includes('newer release of Pinset than peer-4 runs'))
    expect((await late.cli('status')).stderr).toContain('not in a cluster yet')
    await third.stop()
    third.program = PINSET
    await expect(third.start()).rejects.toThrow('install that release or a newer one')
    third.program = nextRelease
    await third.start()
    await cluster.agree([first, second, third])
  })
})
