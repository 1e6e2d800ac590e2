import { changesToEvents } from '@pinset/consensus/internal'
import {
  type ClusterEvent,
  type ClusterStatus,
  type Pin,
  silentLogger,
  type StoredRequest,
  type WatchOptions,
} from '@pinset/interface'
import { requestIdOf } from '@pinset/model'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { cidOf, memberOf, pinOf, requestOf } from '../../members/test/support/samples.ts'
import { type SoloConsensus, startConsensus } from '../../members/test/support/solo-consensus.ts'
import { eventually } from '../../tracker/test/tracker-fixture.ts'
import { CHANGES, type ChangesResponse } from '../src/calls.ts'
import { EventFeed, type EventFeedInit } from '../src/events/event-feed.ts'

const alice = memberOf('alice')
const bob = memberOf('bob')
const tracker = {
  changesSince: () => ({ last: 0, isComplete: true, cids: [] }),
  statuses: async () => [],
}

let consensus: SoloConsensus
/** The revision of the empty pinset. */
let start: number
let rpc: FakeRpc
let feed: EventFeed
let readers: Reader[]

/** Reads events one by one, so that a test decides how fast it is. */
class Reader {
  readonly #abort = new AbortController()
  readonly #events: AsyncIterator<ClusterEvent>

  constructor(options: WatchOptions = {}) {
    this.#events = feed.watch({ ...options, signal: this.#abort.signal })[Symbol.asyncIterator]()
    readers.push(this)
  }

  async next(): Promise<ClusterEvent> {
    return (await this.#events.next()).value as ClusterEvent
  }

  async take(count: number): Promise<readonly ClusterEvent[]> {
    const events: ClusterEvent[] = []
    while (events.length < count) events.push(await this.next())
    return events
  }

  /** The first event after `begin`, the members and the leader. */
  async begun(): Promise<this> {
    await this.take(3)
    return this
  }

  end(): void {
    this.#abort.abort()
  }
}

async function startFeed(init: EventFeedInit = {}): Promise<void> {
  await feed.stop()
  feed = new EventFeed({ consensus, rpc, tracker, logger: silentLogger }, { pauseMs: 1, ...init })
  await feed.start()
}

beforeEach(async () => {
  consensus = await startConsensus()
  consensus.members.push(alice)
  start = consensus.revision
  rpc = new FakeRpc()
  readers = []
  feed = new EventFeed({ consensus, rpc, tracker, logger: silentLogger }, { pauseMs: 1 })
  await feed.start()
})

afterEach(async () => {
  for (const reader of readers) reader.end()
  await feed.stop()
  expect(consensus.listenerCount, 'every listener is gone').toBe(0)
})

describe('EventFeed: changes of the pinset', () => {
  it('begins with the present revision, members and leader', async () => {
    const revision = await consensus.put(pinOf('earlier'))
    expect(await new Reader().take(3)).toMatchObject([
      { kind: 'begin', revision },
      { kind: 'members', members: [{ name: 'alice', reachable: true }] },
      { kind: 'leader', leader: alice.peerId },
    ])
  })

  it('reports every change after the given revision, in the order of the log', async () => {
    const everywhere = { replicationFactorMin: -1, replicationFactorMax: -1 }
    const [one, two] = [pinOf('one', everywhere), pinOf('two', everywhere)]
    await consensus.put(one)
    await consensus.put(two)
    await consensus.logUnpin(one.cid)
    const reader = await new Reader({ after: start + 1 }).begun()
    expect(await reader.take(2)).toMatchObject([
      { kind: 'pin', revision: start + 2, pin: two, isNew: true },
      { kind: 'unpin', revision: start + 3, cid: one.cid, name: '' },
    ])
    await consensus.put(one)
    expect(await reader.next()).toMatchObject({ kind: 'pin', revision: start + 4, pin: one, isNew: true })
  })

  it('reports the same changes later, although it keeps them packed while nobody reads', async () => {
    const applied: ClusterEvent[] = []
    const end = consensus.events.on('record:apply', ({ changes }) => applied.push(...changesToEvents(changes)))
    const options: Partial<Pin>[] = [
      { name: 'a name' },
      { placement: { kind: 'peers', peers: [alice.peerId] }, bytes: 7, timestampMs: 2_000 },
      { metadata: { key: 'value' } },
      { visibility: 'private' },
      { mode: 'direct' },
    ]
    const requests: Partial<StoredRequest>[] = [
      { owner: 'bob' },
      { version: 2 },
      { isPartial: true },
      { successor: requestIdOf(requestOf(pinOf('next'))) },
    ]
    for (const [at, option] of options.entries()) {
      for (const [turn, each] of [{}, option, option].entries()) await consensus.put(pinOf(`pin ${at} ${turn}`, each))
    }
    for (const [at, request] of requests.entries()) {
      for (const [turn, each] of [{}, request, request].entries()) {
        await consensus.put({ ...pinOf(`request ${at} ${turn}`), ...each })
      }
    }
    end()
    const read = await (await new Reader({ after: start }).begun()).take(applied.length)
    expect(JSON.parse(JSON.stringify(read))).toEqual(JSON.parse(JSON.stringify(applied)))
  })

  it('gives all readers the same objects, so that each event is serialised once', async () => {
    const [first, second] = [await new Reader().begun(), await new Reader().begun()]
    await consensus.put(pinOf('one'))
    expect(await first.next()).toBe(await second.next())
  })

  it('sends a reader away whose revision is older than its memory, or older than its start', async () => {
    await startFeed({ maxBytes: 7_000 })
    for (const name of ['one', 'two', 'three', 'four']) await consensus.put(pinOf(name))
    const reader = await new Reader({ after: start + 1 }).begun()
    expect(await reader.take(3)).toMatchObject([
      { revision: start + 2 },
      { revision: start + 3 },
      { revision: start + 4 },
    ])
    await expect(new Reader({ after: start }).next()).rejects.toMatchObject({ code: 'ERR_REVISION_GONE' })
    await startFeed()
    await expect(new Reader({ after: start + 3 }).next()).rejects.toMatchObject({ code: 'ERR_REVISION_GONE' })
    await expect(new Reader({ after: start + 4 }).next()).resolves.toEqual({ kind: 'begin', revision: start + 4 })
  })

  it('cuts off a reader that is too slow, and no other', async () => {
    await startFeed({ maxBytes: 7_000 })
    const [slow, fast] = [await new Reader().begun(), await new Reader().begun()]
    for (const name of ['one', 'two', 'three', 'four']) {
      await consensus.put(pinOf(name))
      expect(await fast.next()).toMatchObject({ kind: 'pin' })
    }
    await expect(slow.next()).rejects.toMatchObject({ code: 'ERR_REVISION_GONE' })
  })

  it('sends all readers away after a snapshot, because the changes in it are not known', async () => {
    const reader = await new Reader().begun()
    const waiting = reader.next()
    await consensus.asSnapshot(() => consensus.put(pinOf('one')))
    await expect(waiting).rejects.toMatchObject({ code: 'ERR_REVISION_GONE' })
    await expect(new Reader({ after: start }).next()).rejects.toMatchObject({ code: 'ERR_REVISION_GONE' })
    await expect(new Reader({ after: start + 1 }).next()).resolves.toEqual({ kind: 'begin', revision: start + 1 })
  })

  it('ends a waiting reader when its signal is aborted, and when the peer stops', async () => {
    const [first, second] = [await new Reader().begun(), await new Reader().begun()]
    const ends = [first.next(), second.next()]
    first.end()
    await expect(ends[0]).rejects.toMatchObject({ name: 'AbortError' })
    await feed.stop()
    await expect(ends[1]).rejects.toMatchObject({ code: 'ERR_STOPPED' })
    await expect(new Reader().next()).rejects.toMatchObject({ code: 'ERR_STOPPED' })
  })
})

describe('EventFeed: members', () => {
  it('reports members and leader when a reader can see a difference, not when an index or a term grows', async () => {
    const reader = await new Reader().begun()
    const status = consensus.status()
    const [member] = status.members
    if (member === undefined) throw new Error('no member')
    const change = (changes: Partial<ClusterStatus>): void => consensus.emit('status:change', { ...status, ...changes })
    change({ term: 2, members: [{ ...member, matchIndex: 17, appliedIndex: 17 }] })
    change({ members: [{ ...member, reachable: false }] })
    change({ members: [{ ...member, reachable: false }], leader: null })
    expect(await reader.take(2)).toMatchObject([
      { kind: 'members', members: [{ reachable: false }] },
      { kind: 'leader', leader: null },
    ])
  })
})

describe('EventFeed: status of pins', () => {
  const changed = (last: number, name?: string): ChangesResponse => ({
    last,
    isComplete: last > 1,
    revision: 0,
    cids: name === undefined ? [] : [cidOf(name)],
    infos:
      name === undefined
        ? []
        : [{ status: 'pinned', timestampMs: 1, error: '', attemptCount: 0, ipfsPeerId: '', ipfsAddresses: [] }],
  })

  it('asks the members only while it has readers', async () => {
    rpc.respond(alice.peerId, CHANGES, () => changed(2))
    const idle = consensus.listenerCount
    const [first, second] = [await new Reader().begun(), await new Reader().begun()]
    await eventually(() => expect(rpc.calls.length).toBeGreaterThan(2))
    first.end()
    await expect(first.next()).rejects.toMatchObject({ name: 'AbortError' })
    const { length } = rpc.calls
    await eventually(() => expect(rpc.calls.length).toBeGreaterThan(length))
    second.end()
    await expect(second.next()).rejects.toMatchObject({ name: 'AbortError' })
    expect(consensus.listenerCount).toBe(idle)
  })

  it('reports each change once, also when a member does not answer for a while', async () => {
    const asked: number[] = []
    const responses = [changed(1), changed(2, 'one'), null, changed(3, 'two')]
    rpc.respond(alice.peerId, CHANGES, ({ after }) => {
      asked.push(after)
      const response = responses.shift()
      if (response === null) throw new Error('busy')
      return response ?? changed(3)
    })
    const reader = await new Reader().begun()
    const { peerId } = alice
    expect((await reader.take(3)).map((event) => ({ ...event, cid: 'cid' in event ? String(event.cid) : '' }))).toEqual(
      [
        { kind: 'missed', peerId, cid: '' },
        { kind: 'status', peerId, cid: String(cidOf('one')), name: '', status: 'pinned', error: '' },
        { kind: 'status', peerId, cid: String(cidOf('two')), name: '', status: 'pinned', error: '' },
      ],
    )
    expect(asked.slice(0, 4)).toEqual([0, 1, 2, 2])
  })

  it('follows a member that is added, and leaves a member that is removed', async () => {
    rpc.respond(alice.peerId, CHANGES, () => changed(2))
    rpc.respond(bob.peerId, CHANGES, () => changed(1))
    const reader = await new Reader().begun()
    consensus.members.splice(0, 1, bob)
    consensus.emit('membership:change', consensus.peers())
    expect(await reader.next()).toEqual({ kind: 'missed', peerId: bob.peerId })
    await eventually(() => expect(rpc.calls.slice(-10)).not.toContain(`${alice.peerId} ${CHANGES.name}`))
  })
})

describe('EventFeed.changes', () => {
  it('has the changes between two revisions, unless some are not known', async () => {
    const revisions: number[] = []
    for (const name of ['a', 'b', 'c']) {
      await consensus.put(pinOf(name))
      revisions.push(consensus.status().appliedIndex)
    }
    const [first = 0, second = 0] = revisions

    expect(feed.changes(first, second)).toMatchObject([{ kind: 'pin', revision: second }])
    expect(feed.changes(second, second)).toEqual([])
    expect(feed.changes(second, first)).toBeUndefined()
    expect(feed.changes(start - 1, second)).toBeUndefined()
  })
})
