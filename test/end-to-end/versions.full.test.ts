/** Versions and the Pinning Service API on three peers. `packages/api/test/versions.long.test.ts` has the rules. */
import { createClient, type ListedRequest, type PinsetClient } from '@pinset/client'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { cidOf, inlineCidOf, SpawnedCluster, type SpawnedPeer, until } from '../support/processes/spawned-cluster.ts'

const tokenOf = ({ directory }: SpawnedPeer): string => readFileSync(join(directory, 'local.token'), 'utf8').trim()
const clientOf = (peer: SpawnedPeer): PinsetClient => createClient({ url: peer.runFile.api, token: tokenOf(peer) })

describe('three peers', () => {
  let cluster: SpawnedCluster
  let client: PinsetClient
  beforeAll(async () => {
    cluster = await SpawnedCluster.of(3)
    client = clientOf(cluster.peer(1))
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  /** The newest first. */
  const versions = async (name: string): Promise<ListedRequest[]> => {
    const all: ListedRequest[] = []
    for await (const request of client.requests({ name, consistency: 'linearizable' })) all.push(request)
    return all
  }
  const cidsOf = async (name: string): Promise<string[]> => (await versions(name)).map(({ cid }) => cid.toString())
  const deploy = (name: string, cid: string, keep?: number): ReturnType<PinsetClient['pin']> =>
    client.pin(cid, { name, keep, source: 'test' })

  it('let exactly one of three conditional deployments win', async () => {
    let ifNewest: ListedRequest['cid'] | null = null
    for (let round = 1; round <= 5; round += 1) {
      const options: { name: string; ifNewest: ListedRequest['cid'] | null } = { name: 'race', ifNewest }
      const results = await Promise.allSettled(
        cluster.peers.map((peer) => clientOf(peer).pin(inlineCidOf(`${round} ${peer.name}`), options)),
      )
      const won = results.flatMap((result) => (result.status === 'fulfilled' ? result.value : []))
      const codes = results.flatMap((result) => (result.status === 'rejected' ? (result.reason as object) : []))
      expect(codes).toMatchObject([{ code: 'ERR_CONFLICT' }, { code: 'ERR_CONFLICT' }])
      expect(won).toMatchObject([{ version: round }])
      ifNewest = won[0]?.pin.cid ?? null
    }
    expect(await versions('race')).toHaveLength(5)
  })

  it('number concurrent versions without gaps, and add equal ones once', async () => {
    const all = (cidAt: (at: number) => string): Promise<number[]> =>
      Promise.all(
        Array.from({ length: 12 }, async (_, at) => {
          const added = await clientOf(cluster.peer(1 + (at % 3))).pin(cidAt(at), { name: 'busy', keep: 0 })
          return added.version
        }),
      )
    const numbers = await all((at) => inlineCidOf(`busy ${at}`))
    expect(new Set(await all(() => inlineCidOf('the same')))).toEqual(new Set([13]))
    const listed = await cidsOf('busy')
    expect(numbers.map((number) => listed.at(-number))).toEqual(numbers.map((_, at) => inlineCidOf(`busy ${at}`)))
    expect(listed).toHaveLength(13)
  })

  it('do not trust a peer that has missed the removal of the newest version', async () => {
    const [leader, follower] = [clientOf(await cluster.leader()), await cluster.follower()]
    const { pin, requestId, revision } = await deploy('behind', inlineCidOf('removed'))
    await clientOf(follower).get(pin.cid, { minRevision: revision })
    process.kill(follower.runFile.pid, 'SIGSTOP')
    let attempt: Promise<unknown>
    try {
      await leader.rmRequest(requestId)
      attempt = clientOf(follower).pin(inlineCidOf('late'), { name: 'behind', ifNewest: pin.cid })
    } finally {
      process.kill(follower.runFile.pid, 'SIGCONT')
    }
    await expect(attempt).rejects.toMatchObject({ code: expect.stringMatching(/^ERR_(?:CONFLICT|NO_LEADER)$/u) })
    await cluster.leader()
    expect(await versions('behind')).toEqual([])
  })

  it('release nothing for a version that nobody can fetch, and everything for the next good one', async () => {
    const [good, bad, next] = [inlineCidOf('good'), cidOf('nobody has it'), inlineCidOf('next')]
    await deploy('site', good, 1)
    const { requestId } = await deploy('site', bad)
    // The leader has seen the first name when it has finished the second one.
    for (const text of ['one', 'two']) await deploy('other', inlineCidOf(text), 1)
    await until('the other name is pruned', async () => (await versions('other')).length === 1)
    expect(await versions('site')).toMatchObject([{ successor: null }, { successor: requestId }])

    await client.rmRequest(requestId)
    await until('the good version stays', async () => (await versions('site'))[0]?.successor === null)
    await deploy('site', bad)
    await deploy('site', next)
    await until('only the newest version is left', async () => (await versions('site')).length === 1)
    expect(await cidsOf('site')).toEqual([next])
  })

  it('keep the content of A, B, A, and one of two requests that replace each other', async () => {
    const [a, b] = [inlineCidOf('A'), inlineCidOf('B')]
    for (const cid of [a, b]) await deploy('again', cid)
    await client.rollback('again')
    await client.prune('again')
    const [one, two] = [await deploy('circle', a), await deploy('circle', b)]
    await Promise.allSettled([
      client.rmRequest(one.requestId, { successor: two.requestId }),
      client.rmRequest(two.requestId, { successor: one.requestId }),
    ])
    for (const name of ['again', 'circle']) {
      await until('nothing waits', async () => (await versions(name)).every(({ successor }) => successor === null))
    }
    expect(await versions('circle')).toHaveLength(1)
    expect(await versions('again')).toMatchObject([{ version: 3 }])
    expect(await cidsOf('again')).toEqual([a])
  })

  it('list all requests for a client of the Pinning Service API that keeps milliseconds', async () => {
    const { token } = await client.addUser({ name: 'alice', scope: 'pin' })
    const headers = { authorization: `Bearer ${token}`, 'content-type': 'application/json' }
    const ask = async <Value>(peer: SpawnedPeer, query: string, body?: object): Promise<Value> => {
      const init = body === undefined ? {} : { method: 'POST', body: JSON.stringify(body) }
      const response = await fetch(`${peer.runFile.pinningService}/pins?${query}`, { ...init, headers })
      expect([200, 202]).toContain(response.status)
      return (await response.json()) as Value
    }
    const catchUp = (): Promise<unknown> =>
      Promise.all(cluster.peers.map((peer) => clientOf(peer).countPins({ consistency: 'linearizable' })))
    type Result = Record<'requestid' | 'created', string>
    await catchUp()
    const numbers = Array.from({ length: 500 }, (_, at) => at).values()
    const sent: Result[] = []
    await Promise.all(
      Array.from({ length: 32 }, async () => {
        for (const at of numbers) {
          sent.push(await ask(cluster.peer(1 + (at % 3)), '', { cid: inlineCidOf(`request ${at % 400}`) }))
        }
      }),
    )
    await catchUp()

    const listed: Result[] = []
    for (let pages = 0, before = ''; listed.length < 500; pages += 1) {
      const query = `status=queued,pinning,pinned,failed&limit=25&before=${before}`
      const page = await ask<{ count: number; results: Result[] }>(cluster.peer(1 + (pages % 3)), query)
      expect(page.count).toBe(500 - listed.length)
      listed.push(...page.results)
      before = new Date(listed.at(-1)?.created ?? '').toISOString()
    }
    expect(listed.map(({ requestid }) => requestid).toSorted()).toEqual(
      sent.map(({ requestid }) => requestid).toSorted(),
    )
  })
})
