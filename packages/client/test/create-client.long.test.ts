import {
  type ClusterEvent,
  InvalidRequestError,
  NotFoundError,
  type PeerId,
  RevisionGoneError,
  UnauthorizedError,
} from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { Readable } from 'node:stream'
import { describe, expect, it, vi } from 'vitest'

import { cidOf, OTHER_PEER_IDS, startPeer, until } from '../../../test/support/peers/index.ts'
import { fail, override, recordCalls } from '../../../test/support/peers/overrides.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { ApiUnreachableError, createClient } from '../src/index.ts'
import { all, toFailure, withServer } from './client-fixture.ts'

const shared = await shareCluster()
const { client, cluster, url, records, startApi, peerIds: PEERS } = shared

describe('create-client.ts', () => {
  it('requests() with an empty name lists only the requests without a name', async () => {
    await client.pin(await cidOf('named'), { name: 'photos' })
    for (const text of ['one', 'two']) await client.pin(await cidOf(text))

    expect(await all(client.requests({ name: '' }))).toMatchObject([{ name: '' }, { name: '' }])
    expect(await all(client.requests({ name: '', limit: 1 }))).toMatchObject([{ name: '' }])
  })

  it('setReplication() changes the default of the cluster, which cluster() returns', async () => {
    expect(await client.setReplication({ min: 1, max: 3 })).toEqual({ revision: shared.revision() })
    expect((await client.cluster()).replication).toEqual({ min: 1, max: 3 })
  })

  it('sends a token, or the name and the token in its URL, which never appears in messages', async () => {
    await using locked = await startApi({ requireLogin: true })
    const { token } = await cluster.users.add({ name: 'zoë', scope: 'admin', expireAtMs: null })
    const { host } = new URL(locked.url)
    const named = createClient({ url: `http://zo%C3%AB:${token}@${host}/` })
    expect(named.url).toBe(`http://${host}`)
    const others = [createClient({ url: locked.url, token }), createClient({ url: `http://:${token}@${host}` })]
    for (const each of [named, ...others]) {
      expect(await all(each.users())).toMatchObject([{ name: 'zoë', scope: 'admin', expireAtMs: null }])
    }
    expect((await named.addUser({ name: 'bob', scope: 'read' })).user).toMatchObject({ name: 'bob', expireAtMs: null })
    await named.rmUser('zoë')
    const failure = await toFailure(named.id())
    expect(failure).toBeInstanceOf(UnauthorizedError)
    expect(failure).toMatchObject({ status: 401 })
  })

  it('says when the API does not use encryption', async () => {
    const failure = await toFailure(createClient({ url: url.replace('http:', 'https:') }).id())
    expect(failure).toMatchObject({ message: expect.stringContaining('http://') as string, mayHaveTakenEffect: false })
  })

  it('pin() and unpin() take the path of a file or directory', async () => {
    const [root, album] = [await shared.storeFolder({ 'summer & sun 100%': 'album' }), await cidOf('album')]
    const path = `/ipfs/${root}/summer & sun 100%` as const

    expect((await client.pin(path, { name: 'album' })).pin).toMatchObject({ cid: album, name: 'album' })
    expect((await client.unpin(path)).pin.cid).toEqual(album)
    expect(await toFailure(client.pin(`/ipfs/${root}/none`))).toBeInstanceOf(NotFoundError)
    expect(await toFailure(client.pin('/ipfs/../recover'))).toBeInstanceOf(InvalidRequestError)
  })

  it('takes a CID as a string wherever it takes a CID', async () => {
    const [one, other] = [await cidOf('one'), await cidOf('other')]
    const text = one.toString()

    expect((await client.pin(text)).pin.cid).toEqual(one)
    await all(client.pinMany([other.toString(), { cid: text, name: 'one' }]))
    expect((await client.get(text)).pin.name).toBe('one')
    expect((await client.status(text)).cid).toEqual(one)
    expect((await client.recover(text)).cid).toEqual(one)
    expect(await all(client.statusAll({ cids: [text] }))).toMatchObject([{ cid: one }])
    expect(await all(client.pins({ after: text }))).toEqual(await all(client.pins({ after: one })))
    expect((await client.unpin(text)).pin.cid).toEqual(one)
    expect(await all(client.pins())).toMatchObject([{ cid: other }])
  })

  it('refuses a name where only a CID fits, without a request', async () => {
    const offline = createClient({ url, fetch: () => Promise.reject(new Error('a request was sent')) })
    const calls = [offline.has(['photos']), all(offline.pins({ after: 'photos' }))]
    for (const failure of await Promise.all(calls.map(toFailure))) {
      expect(failure).toBeInstanceOf(InvalidRequestError)
      expect(String(failure)).toContain('not a CID: "photos"')
    }
  })

  it('runs a change that reports progress when it is awaited, and only once', async () => {
    const adding = client.add([{ path: 'hello.txt', content: 'hello' }])
    const added = await adding
    expect(added).toMatchObject([{ path: 'hello.txt' }])
    expect(await adding).toBe(added)
    expect(await all(client.pins())).toMatchObject([{ cid: added[0]?.cid }])

    await client.pinMany([{ cid: await cidOf('listed') }])
    expect(await client.countPins()).toBe(2)
    await expect(client.rmPeer('nobody' as PeerId)).rejects.toThrow(/nobody/)
  })

  it('pin() sends every option, and returns the recorded pin', async () => {
    const cid = await cidOf('a')
    const options = {
      replicationFactorMin: 1,
      replicationFactorMax: 2,
      name: 'a name & more',
      mode: 'direct',
      userAllocations: [PEERS[0]],
      expireAtMs: Date.UTC(2030, 0, 1),
      metadata: { 'a key': 'ü', empty: '' },
      origins: [`/ip4/127.0.0.1/tcp/1/p2p/${OTHER_PEER_IDS[0]}`],
    } as const
    const time = Date.now().toString(16).padStart(12, '0')
    const idempotencyKey = `${time.slice(0, 8)}-${time.slice(8)}-7000-8000-00000000abcd`
    const pins = recordCalls(cluster, 'pin')
    const response = await client.pin(cid, options, { ifModifiedIndex: 0, idempotencyKey })

    expect(response).toEqual({
      pin: (await records()).get(cid.toString())?.pin,
      modifiedIndex: shared.revision(),
      requestId: expect.any(String),
      version: 0,
      revision: shared.revision(),
    })
    expect(response.pin).toMatchObject(options)
    expect(pins).toMatchObject([
      [
        { cid, ...options },
        { ifModifiedIndex: 0, idempotencyKey },
      ],
    ])
  })

  it('pin() with pinUpdate adds a version to the name of the old CID', async () => {
    const { pin: old } = await client.pin(await cidOf('a'), { name: 'site' })
    const added = await client.pin(await cidOf('b'), { pinUpdate: old.cid })

    expect(added).toMatchObject({ version: 2, pin: { name: 'site', pinUpdate: old.cid } })
  })

  it('pinMany() pins a list of pins and of bytes, and reports progress', async () => {
    const [a, b, c] = [await cidOf('a'), await cidOf('b'), await cidOf('c')]
    const list = [{ cid: a }, { cid: b, name: 'own', metadata: { k: 'v' } }, Buffer.from(`${c.toString()}\nx\n`)]
    const progress = await all(client.pinMany(list, { mode: 'direct', metadata: { all: '1' } }))

    expect(progress.at(-1)?.recorded).toBe(3)
    expect(progress.flatMap(({ refused }) => refused)).toEqual([
      { line: 4, reason: expect.stringMatching(/not a CID/) },
    ])
    const stored = await records()
    const pinOf = (cid: CID): unknown => stored.get(cid.toString())?.pin
    expect(pinOf(a)).toMatchObject({ mode: 'direct', metadata: { all: '1' } })
    expect(pinOf(b)).toMatchObject({ name: 'own', mode: 'direct', metadata: { k: 'v', all: '1' } })
    expect(pinOf(c)).toMatchObject({ mode: 'direct', metadata: { all: '1' } })
  })

  it('pinMany() throws the error of the list after it has reported the recorded pins', async () => {
    const failure = new Error('the disk is on fire')
    const list = async function* (): AsyncGenerator<Uint8Array> {
      // The first group is recorded when it is full.
      const cids = await Promise.all(Array.from({ length: 600 }, (_, at) => cidOf(`${at}`)))
      yield Buffer.from(`${cids.join('\n')}\n`)
      await until(async () => (await records()).size > 0)
      throw failure
    }

    expect(await toFailure(all(client.pinMany(list())))).toBe(failure)
    expect((await records()).size).toBeGreaterThan(0)
  })

  it('pins(), get() and unpin() read what pin() wrote', async () => {
    const [a, b, c] = [await cidOf('a'), await cidOf('b'), await cidOf('c')]
    const cids = [a, b, c]
    for (const cid of cids) await client.pin(cid, { name: 'n' })
    const listed = await all(client.pins())
    const page = await all(client.pins({ after: listed[0]?.cid ?? a, limit: 1, minRevision: 3 }))
    const { pin, revision } = await client.unpin(a)

    expect(listed.map((item) => item.cid.toString()).sort()).toEqual(cids.map(String).sort())
    expect(page).toEqual([listed[1]])
    expect(pin.cid.equals(a)).toBe(true)
    await expect(client.get(a)).rejects.toThrow(NotFoundError)
    expect(await client.get(b)).toMatchObject({ modifiedIndex: revision - 2, revision, pin: { name: 'n' } })
  })

  it('status(), statusAll(), recover() and recoverAll() return statuses', async () => {
    const [cid, complete] = [await shared.addFailedPin('fails'), await shared.offer('arrives')]
    await client.pin(complete)
    await shared.untilSettled()

    expect(await client.status(complete)).toEqual({ ...(await cluster.status(complete)), revision: undefined })
    expect(await all(client.statusAll({ filter: ['error'], local: true, cids: [cid] }))).toHaveLength(1)
    expect(await all(client.recoverAll())).toHaveLength(1)
    expect((await client.recover(complete, { local: true })).peers.map((peer) => peer.status)).toEqual(['pinned'])
  })

  it('recover() repairs one failed pin, and an awaited recoverAll() repairs the rest', async () => {
    const first = await shared.addFailedPin('recovered alone')
    const second = await shared.addFailedPin('recovered with all')

    expect((await client.recover(first, { local: true })).cid).toEqual(first)
    await shared.peers[0].untilPinned(first)

    expect(await client.recoverAll()).toMatchObject([{ cid: second }])
    await shared.peers[0].untilPinned(second)
  })

  it('id(), peers(), version(), cluster(), health(), ready()', async () => {
    // Free space and times change between two calls, so the peer repeats its first results.
    const [info, peers, status] = [await cluster.id(), await all(cluster.peers()), cluster.clusterStatus()]
    override(cluster, 'id', () => async () => info)
    override(cluster, 'peers', () => () => Readable.from(peers))
    shared.showClusterStatus(status)

    // The HTTP API has no `revision`.
    expect(await client.id()).toEqual({ ...info, revision: undefined })
    expect(await all(client.peers())).toEqual(peers.map((peer) => ({ ...peer, revision: undefined })))
    expect(await client.version()).toBe(cluster.version())
    expect(await client.cluster()).toEqual(status)
    await client.health()
    await client.ready()
    shared.showClusterStatus({ haltedReason: 'fsync failed' })
    expect((await client.cluster()).haltedReason).toBe('fsync failed')
    await expect(client.ready()).rejects.toThrow(/fsync failed/)
  })

  it('addPeer(), changeMember(), rebalance() and rmPeer() change the peers', async () => {
    await using other = await startPeer({ joins: shared.peers[0] })
    const findMember = () => cluster.clusterStatus().members.find(({ peerId }) => peerId === other.peerId)

    expect((await client.addPeer(findMember()?.addresses[0] ?? '')).id).toBe(other.peerId)
    for (const settings of [{ vote: 'auto', mayBeAway: true }, { mayBeAway: false }, { vote: 'off' }] as const) {
      expect(await client.changeMember(other.peerId, settings)).toHaveProperty('revision')
      expect(findMember()).toMatchObject(settings)
    }
    expect(await client.rebalance({ dryRun: true })).toEqual(await cluster.rebalance({ dryRun: true }))

    override(
      cluster,
      'rmPeer',
      (rmPeer) =>
        async function* (...removal) {
          yield { pins: 3, copies: 0, queuedBytes: 0, checkedBytes: 0 }
          yield* rmPeer(...removal)
        },
    )
    expect(await all(client.rmPeer(other.peerId))).toContainEqual({
      pins: 3,
      copies: 0,
      queuedBytes: 0,
      checkedBytes: 0,
    })
    expect(findMember()).toBeUndefined()
  })
})

describe('events()', () => {
  it('follows the pins after a list: none is missing, and none comes twice', async () => {
    const [one, two, three] = [await cidOf('one'), await cidOf('two'), await cidOf('three')]
    await client.pin(one)
    let after = 0
    const onRevision = (revision: number): void => {
      after = revision
    }
    const listed = await all(client.pins({ onRevision }))
    expect(listed.map(({ cid }) => cid.toString())).toEqual([one.toString()])
    await client.pin(two)
    const seen: string[] = []
    for await (const event of client.events({ after })) {
      if (event.kind === 'begin') await client.pin(three)
      if (event.kind === 'pin') seen.push(event.pin.cid.toString())
      if (seen.length === 2) break
    }
    expect(seen).toEqual([two.toString(), three.toString()])
  })

  it('gives the changes of one revision only when all have arrived, so that a reader can continue after any of them', async () => {
    const cid = await cidOf('one')
    const texts = [1, 2].flatMap((revision) => [
      `data: {"kind":"unpin","revision":${revision},"more":true,"cid":"${cid.toString()}"}\n\n`,
      `data: {"kind":"unpin","revision":${revision},"cid":"${cid.toString()}"}\n\n`,
    ])
    await withServer(
      (_request, res) => void res.end(texts.slice(0, 3).join('')),
      async (url) => {
        const seen: ClusterEvent[] = []
        const reading = async (): Promise<void> => {
          for await (const event of createClient({ url }).events()) seen.push(event)
        }
        expect(await toFailure(reading())).toBeInstanceOf(ApiUnreachableError)
        expect(seen).toMatchObject([{ revision: 1, more: true }, { revision: 1 }])
      },
    )
  })

  it('throws the error of the peer', async () => {
    fail(cluster, 'watch', new RevisionGoneError('m'))
    expect(await toFailure(all(client.events({ after: 1 })))).toBeInstanceOf(RevisionGoneError)
  })

  it('ends after 30 seconds of silence, because the peer sends something every 10 seconds', async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    try {
      await withServer(
        (_request, res) => void res.write('data: {"kind":"begin","revision":1}\n\n'),
        async (url) => {
          const events = createClient({ url }).events()[Symbol.asyncIterator]()
          expect((await events.next()).value).toEqual({ kind: 'begin', revision: 1 })
          const next = toFailure(events.next())
          await vi.advanceTimersByTimeAsync(30_000)
          expect(await next).toBeInstanceOf(ApiUnreachableError)
        },
      )
    } finally {
      vi.useRealTimers()
    }
  })
})
