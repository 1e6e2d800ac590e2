/** The visibility of pins by CID while private content is out of reach. */
import { CID } from 'multiformats/cid'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { serve } from '../../packages/sources/test/web-server.ts'
import { bytesOf, callProxy, cidOf, inlineCidOf, TestCluster, TestPeer, until } from './harness.ts'

interface PinJson {
  readonly cid: string
  readonly visibility?: string
}

async function post(peer: TestPeer, path: string, body: FormData | string | null = null): Promise<PinJson> {
  const response = await peer.fetch(path, { method: 'POST', body, signal: AbortSignal.timeout(120_000) })
  const text = await response.text()
  expect(response.ok, text).toBe(true)
  return JSON.parse(text.trim().split('\n').at(-1) ?? '') as PinJson
}

async function readVisibility(peer: TestPeer, cid: string): Promise<string> {
  const response = await peer.fetch(`/allocations/${cid}`)
  expect(response.status).toBe(200)
  return ((await response.json()) as PinJson).visibility ?? 'public'
}

function waitForDecision(peer: TestPeer, cid: string): Promise<string> {
  return until(`the visibility of ${cid} is decided`, async () => {
    const visibility = await readVisibility(peer, cid)
    return visibility !== 'undecided' && visibility
  })
}

/**
 * Adds a file that only these peers hold.
 *
 * @returns the CID of an inner block.
 */
async function addFile(holders: readonly [TestPeer, ...TestPeer[]], seed: string, visibility: string): Promise<string> {
  const [peer] = holders
  const ids = holders.map(({ runFile }) => runFile.peerId)
  const form = new FormData()
  form.append('file', new Blob([bytesOf(seed, 300_000)]), seed)
  const query = `name=${seed}&replication=${ids.length}&user-allocations=${ids.join()}&visibility=${visibility}`
  const { cid } = await post(peer, `/add?${query}`, form)

  await until('the copies are complete', async () => {
    const statuses = await peer.statuses(cid)
    return ids.every((id) => statuses[id] === 'pinned')
  })

  const { Links } = JSON.parse(await callProxy(peer, `dag/get?arg=${cid}`)) as { Links: [{ Hash: { '/': string } }] }
  return Links[0].Hash['/']
}

/** Waits until the leader has looked at all undecided pins. It can always decide the other version of a public pin. */
async function waitForRound(peer: TestPeer, twin: CID): Promise<void> {
  await post(peer, `/pins/${twin.toV0().toString()}?visibility=public&allow-secrets=true`)
  expect(await waitForDecision(peer, twin.toString())).toBe('public')
}

/** Makes an undecided pin for `waitForRound`. Its CID is sorted after all raw CIDs. */
async function pinTwin(peer: TestPeer): Promise<CID> {
  const twin = CID.createV1(0x70, CID.parse(cidOf('twin')).multihash)
  expect(await post(peer, `/pins/${twin.toString()}`)).toMatchObject({ visibility: 'undecided' })
  return twin
}

describe('a pin by CID while a member is off (N=3)', () => {
  it('is public right after a restart with 10,000 public pins', async () => {
    await using cluster = await TestCluster.of(3)
    const [alice, bob, carol] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)]
    await post(alice, '/pins', Array.from({ length: 10_000 }, (_, n) => `${inlineCidOf(`old ${n}`)}\n`).join(''))
    await cluster.agree()

    await carol.stop()
    await bob.stop()
    await bob.start()
    await until('bob is ready', async () => (await bob.fetch('/ready')).ok)

    const pins = await Promise.all(Array.from({ length: 40 }, (_, n) => post(bob, `/pins/${cidOf(`new ${n}`)}`)))
    expect(pins.flatMap(({ visibility }) => visibility ?? [])).toEqual([])
  })

  it('is undecided only while the only holder of a private pin is off', async () => {
    await using cluster = await TestCluster.of(3)
    const [alice, bob, carol] = [cluster.peer(1), cluster.peer(2), cluster.peer(3)]
    await addFile([carol, alice], 'two copies', 'private')
    await carol.stop()
    await post(bob, `/pins/${cidOf('early')}`)
    expect(await waitForDecision(bob, cidOf('early'))).toBe('public')

    await carol.start()
    await cluster.agree()
    const secret = await until('carol takes a file', () => addFile([carol], 'diary', 'private'))
    const page = await addFile([carol], 'site', 'public')
    await carol.stop()

    const [film, listed, removed, chosen] = [cidOf('film'), cidOf('listed'), cidOf('removed'), cidOf('chosen')]
    const inline = inlineCidOf('inline')
    await post(bob, `/pins/${removed}`)
    await bob.fetch(`/pins/${removed}`, { method: 'DELETE' })
    for (const cid of [secret, page, film, inline, removed, chosen]) {
      await post(bob, `/pins/${cid}`)
    }
    await post(bob, `/pins/${secret}?name=again`)
    await post(bob, '/pins', `${listed}\n`)
    await post(bob, `/pins/${chosen}/visibility?visibility=private`)
    const foreign = [page, film, inline, listed, removed]
    const meanwhile = await Promise.all([secret, ...foreign].map((cid) => readVisibility(bob, cid)))

    await bob.stop()
    await Promise.all([bob.start(), carol.start()])
    expect(await Promise.all(foreign.map((cid) => waitForDecision(bob, cid)))).toEqual(foreign.map(() => 'public'))
    expect(await Promise.all([secret, chosen].map((cid) => waitForDecision(bob, cid)))).toEqual(['private', 'private'])
    expect(new Set(meanwhile)).toEqual(new Set(['undecided']))
    await cluster.agree()
  })
})

describe('private content that no running member has', () => {
  it('is not published by a restore, or by the removal of its pin (N=3)', async () => {
    await using cluster = await TestCluster.of(3)
    const alice = await cluster.leader()
    const carol = await cluster.follower()
    const secret = await addFile([carol], 'diary', 'private')
    const later = await addFile([carol, alice], 'letters', 'private')
    await carol.stop()
    await post(alice, `/pins/${secret}`)
    const twin = await pinTwin(alice)
    const backup = join(cluster.directory, 'pinset.backup')
    await alice.must('state', 'export', backup)

    await using newCluster = new TestCluster()
    const restored = new TestPeer('restored', newCluster.directoryOf('restored'))
    newCluster.peers.push(restored)
    await restored.must('init', ...restored.host.initArguments)
    await restored.must('cluster', 'restore', '--force', backup)
    await restored.start()
    await waitForRound(restored, twin)
    expect(await readVisibility(restored, secret)).toBe('undecided')
    expect(await post(restored, `/pins/${later}`)).toMatchObject({ visibility: 'undecided' })

    const { stderr } = await restored.cli('pin', 'add', cidOf('film'))
    expect(stderr.match(/import-blocks/gu)).toHaveLength(1)
    expect((await restored.cli('status', cidOf('film'))).stderr).toContain('this pin is undecided')

    // The command reports the pins whose content has never existed.
    expect((await restored.cli('state', 'import-blocks', carol.directory)).stderr).toContain('cannot copy 3 pins')
    const decisions = await Promise.all([secret, later, cidOf('film')].map((cid) => waitForDecision(restored, cid)))
    expect(decisions).toEqual(['private', 'private', 'public'])

    for (const name of ['diary', 'letters']) await alice.must('pin', 'rm', name)
    await waitForRound(alice, twin)
    expect(await readVisibility(alice, secret)).toBe('undecided')
  })

  it('is not published after the removal of its holder, and the leader reaches the last page (N=2)', async () => {
    await using cluster = await TestCluster.of(2)
    const [alice, bob] = [cluster.peer(1), cluster.peer(2)]
    const secret = await addFile([bob], 'diary', 'private')
    await post(alice, `/pins/${cidOf('before')}`)
    expect(await waitForDecision(alice, cidOf('before'))).toBe('public')

    await alice.must('peers', 'rm', bob.name, '--force')
    expect(await post(alice, `/pins/${secret}`)).toMatchObject({ visibility: 'undecided' })

    await post(alice, '/pins', Array.from({ length: 300 }, (_, n) => `${cidOf(`film ${n}`)}\n`).join(''))
    await waitForRound(alice, await pinTwin(alice))
    expect(await readVisibility(alice, secret)).toBe('undecided')
  })
})

describe('an undecided line of a followed list', () => {
  it('waits for the decision of the source, and the old version stays meanwhile (N=1)', async () => {
    await using cluster = await TestCluster.of(1)
    const peer = cluster.peer(1)
    const [old, next] = [inlineCidOf('old'), inlineCidOf('next')]
    let line: PinJson = { cid: old }
    using source = await serve(() => Buffer.from(`${JSON.stringify({ ...line, name: 'site' })}\n`))
    const listExpiries = (): Promise<unknown[]> =>
      Array.fromAsync(peer.client.requests({ owner: 'follow:maps' }), ({ cid, expireAtMs }) => [
        String(cid),
        expireAtMs,
      ])
    await peer.must('follow', `${source.url}/pins.txt`, '--name', 'maps', '--every', '1s')
    await waitForDecision(peer, old)

    line = { cid: next, visibility: 'undecided' }
    await until('the peer has read the line', async () => {
      const follows = await Array.fromAsync(peer.client.follows())
      return follows[0]?.problem.includes('undecided') === true || (await peer.pins()).has(next)
    })
    expect(await listExpiries()).toEqual([[old, null]])

    line = { cid: next }
    expect(await waitForDecision(peer, next)).toBe('public')
  })
})
