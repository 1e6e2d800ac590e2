/** The visibility of pins by CID while a member is off. */
import { describe, expect, it } from 'vitest'

import { bytesOf, callProxy, cidOf, inlineCidOf, TestCluster, type TestPeer, until } from './harness.ts'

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
  const query = `replication=${ids.length}&user-allocations=${ids.join()}&visibility=${visibility}`
  const { cid } = await post(peer, `/add?${query}`, form)

  await until('the copies are complete', async () => {
    const statuses = await peer.statuses(cid)
    return ids.every((id) => statuses[id] === 'pinned')
  })

  const { Links } = JSON.parse(await callProxy(peer, `dag/get?arg=${cid}`)) as { Links: [{ Hash: { '/': string } }] }
  return Links[0].Hash['/']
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

    const [film, listed, removed, chosen] = [cidOf('film'), cidOf('listed'), cidOf('removed'), inlineCidOf('chosen')]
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
