import {
  BLOCK_LIST_LIMITS,
  CommitOutcomeUnknownError,
  DEFAULT_PIN_OPTIONS,
  type PeerId,
  type PinStatus,
  type Provenance,
  silentLogger,
} from '@pinset/interface'
import { CID } from 'multiformats/cid'
import { crc32 } from 'node:zlib'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { clusterPins } from '../src/cluster-pins.ts'
import type { ClusterComponents } from '../src/components.ts'
import { Pool } from '../src/pool/pool.ts'
import { PrivateContent } from '../src/privacy/private-content.ts'
import { PrivateCopies } from '../src/privacy/private-copies.ts'
import { hasAnnounced, listUploaders, UPLOADERS_EXTENSION } from '../src/privacy/uploaders.ts'
import { VisibilityGate, type VisibilityGateComponents } from '../src/privacy/visibility-gate.ts'
import { INFO, LACKING_PRIVATE, LIST_BLOCKS, MAX_UNFINISHED, PROVENANCE } from '../src/rpc/methods.ts'
import { FakeIpfs } from './fakes/fake-ipfs.ts'
import { FakeRpc } from './fakes/fake-rpc.ts'
import { cidOf, memberOf, pinOf, toResponse, withReports } from './fakes/samples.ts'
import { type SoloConsensus, startConsensus } from './solo-consensus.ts'

const [SELF, HOLDER] = [memberOf('self'), memberOf('holder')]
const INNER = cidOf('an inner block')
const DIARY = pinOf('diary', { visibility: 'private', allocations: [HOLDER.peerId] })

async function start(
  node = { provenance: 'unknown' as Provenance, hasListed: true },
  watch: { error: string | null } = { error: null },
  untilPrivate = async (): Promise<void> => {},
): Promise<{ consensus: SoloConsensus; rpc: FakeRpc; content: PrivateContent }> {
  const [consensus, rpc] = [await startConsensus({ extensions: [UPLOADERS_EXTENSION] }), new FakeRpc()]
  consensus.members.push(SELF, HOLDER)
  for (const { peerId } of consensus.members) rpc.respond(peerId, LACKING_PRIVATE, () => [])
  const access = {
    provenance: async (cids: readonly CID[]) => cids.map(() => node.provenance),
    listBlocks: () => Promise.reject(new Error('the tests respond for the nodes')),
  }
  const tracker = { isBehind: false, statuses: async () => [], unfinished: async () => [] }
  const content = new PrivateContent(
    {
      consensus,
      rpc,
      access,
      tracker,
      hasListedRoots: () => node.hasListed,
      untilHidden: async () => {},
      untilPrivate,
      watch,
      logger: silentLogger,
    },
    SELF.peerId,
  )
  await content.start()
  onTestFinished(() => content.stop())
  return { consensus, rpc, content }
}

describe('PrivateContent', () => {
  it('does not take a CID for foreign while the node may lack a private pin', async () => {
    const { rpc, content } = await start({ provenance: 'foreign', hasListed: false })
    rpc.respond(HOLDER.peerId, PROVENANCE, ({ cids }) => cids.map(() => 'unknown'))

    expect(await content.check([INNER])).toEqual(['undecided'])
  })

  it('asks again about a foreign CID when the node has heard of the new private pins', async () => {
    const node = { provenance: 'foreign' as Provenance, hasListed: true }
    const { content } = await start(node, undefined, async () => {
      node.provenance = 'in-private-pin'
    })

    expect(await content.check([INNER])).toEqual(['private'])
  })

  it('asks a member that has announced no upload, also without private pins', async () => {
    const { rpc, content } = await start()
    rpc.respond(HOLDER.peerId, PROVENANCE, ({ cids }) => cids.map(() => 'private'))
    expect(await content.check([INNER])).toEqual(['private'])
  })

  it('decides nothing while the state of this peer differs', async () => {
    const { consensus, content } = await start()
    expect(await content.check([INNER])).toEqual(['foreign'])

    consensus.isDiverged = () => true
    expect(await content.check([INNER])).toEqual(['undecided'])
  })

  it.each(['has just started', 'was cut off', 'has fallen behind'])(
    'catches up first on a peer that %s',
    async (past) => {
      const { consensus, rpc, content } = await start()
      rpc.respond(HOLDER.peerId, PROVENANCE, ({ cids }) =>
        cids.map((cid) => (cid.equals(INNER) ? 'private' : 'unknown')),
      )
      if (past === 'was cut off') {
        await content.check([cidOf('film')])
        consensus.emit('leader:change', { leader: null, term: 1 })
      }

      if (past === 'has fallen behind') {
        const status = consensus.status()
        const role = vi.spyOn(consensus, 'status').mockReturnValue({ ...status, role: 'follower' })
        const clock = vi.spyOn(performance, 'now').mockReturnValue(-60_000)
        await content.check([cidOf('film')])
        role.mockRestore()
        clock.mockRestore()
      }

      // The peer gets the pin that it has missed only with a linearizable read.
      let linearizableReads = 0
      const find = consensus.find.bind(consensus)
      consensus.find = async (cids, options) => {
        if (options?.consistency === 'linearizable') {
          linearizableReads += 1
          await consensus.put(DIARY)
        }
        return await find(cids, options)
      }

      expect(await content.check([INNER])).toEqual(['private'])

      const reads = linearizableReads
      expect(await content.check([cidOf('film')])).toEqual(['foreign'])
      expect(linearizableReads, 'later pins need no round trip to the leader').toBe(reads)
    },
  )

  it('is undecided while the only holder of a private pin is down, and never reads the whole pinset', async () => {
    const { consensus, rpc, content } = await start()
    rpc.respond(SELF.peerId, LACKING_PRIVATE, () => [])
    await consensus.put(DIARY)
    const views = vi.spyOn(consensus, 'state')
    await consensus.put(pinOf('waiting', { visibility: 'undecided', allocations: [HOLDER.peerId] }))
    expect(await content.check([INNER])).toEqual(['undecided'])

    await consensus.put({ ...DIARY, visibility: 'public' })
    expect(await content.check([INNER])).toEqual(['foreign'])
    expect(views).not.toHaveBeenCalled()
  })

  it.each([
    ['foreign', 'is complete', []],
    ['undecided', 'is incomplete', [DIARY.cid]],
    ['undecided', 'is not known', null],
  ] as const)('is %s while a holder is down and the second copy %s', async (verdict, _, lacking) => {
    const { consensus, rpc, content } = await start()
    rpc.respond(SELF.peerId, LACKING_PRIVATE, () => lacking)
    await consensus.put({ ...DIARY, allocations: [SELF.peerId, HOLDER.peerId] })
    expect(await content.check([INNER])).toEqual([verdict])
  })

  it('is undecided while the built-in node is down, also without private pins', async () => {
    const { content } = await start(undefined, { error: 'the node is down' })
    expect(await content.check([INNER])).toEqual(['undecided'])
  })

  it('is undecided while the built-in node is down, although another member has all private pins', async () => {
    const { consensus, rpc, content } = await start(undefined, { error: 'the node is down' })
    rpc.respond(HOLDER.peerId, PROVENANCE, ({ cids }) => cids.map(() => 'unknown'))
    await consensus.put(DIARY)
    expect(await content.check([INNER])).toEqual(['undecided'])
  })

  it('keeps a doubt for ten minutes while the node of a running member is down', async () => {
    const { consensus, content } = await start()
    const records = [9, 11].map((minutes) => ({
      pin: pinOf('waiting', { timestampMs: Date.now() - minutes * 60_000 }),
      requests: [],
      modifiedIndex: 100,
    }))
    expect(await content.checkAgain(records)).toEqual(['undecided', 'foreign'])

    consensus.isReachable = false
    expect(await content.checkAgain(records)).toEqual(['foreign', 'foreign'])
  })

  it('asks members at the revision at which a pin has stopped being public', async () => {
    const { consensus, rpc, content } = await start()
    await consensus.put({ ...DIARY, visibility: 'public' })
    await consensus.put(DIARY)
    const hiddenAt = consensus.status().appliedIndex
    rpc.respond(HOLDER.peerId, PROVENANCE, ({ minRevision }): Provenance[] => [
      minRevision < hiddenAt ? 'foreign' : 'in-private-pin',
    ])

    expect(await content.check([INNER])).toEqual(['private'])
  })

  it('is undecided about a stored block until the node has all public pins', async () => {
    const node = { provenance: 'private' as Provenance, hasListed: false }
    const { content } = await start(node)
    expect(await content.check([INNER])).toEqual(['undecided'])

    node.hasListed = true
    expect(await content.check([INNER])).toEqual(['private'])
  })
})

describe('PrivateContent.announcer', () => {
  it('waits until each member has applied the announcement', async () => {
    const { consensus, rpc, content } = await start()
    const applied = new Map<PeerId, number>()
    for (const { peerId } of consensus.members) {
      rpc.respond(peerId, PROVENANCE, async ({ minRevision }) => {
        await new Promise(setImmediate)
        applied.set(peerId, minRevision)
        return []
      })
    }

    const request = await content.announcer?.announce({})
    await request?.untilMembersKnow()
    expect([...applied.values()]).toEqual([consensus.revision, consensus.revision])
  })

  it('waits until the filter of a silent member has expired @long', async () => {
    const { consensus, rpc, content } = await start()
    consensus.isReachable = false
    rpc.respond(SELF.peerId, PROVENANCE, () => [])
    const request = await content.announcer?.announce({})

    const startMs = performance.now()
    await request?.untilMembersKnow()
    expect(performance.now() - startMs).toBeGreaterThan(0.9 * BLOCK_LIST_LIMITS.validMs)
  })

  it('needs one entry for all running requests, and one to withdraw it', async () => {
    const { consensus, content } = await start()
    const before = consensus.revision

    const requests = [await content.announcer?.announce({}), await content.announcer?.announce({})]
    for (const request of requests) request?.release()
    await vi.waitUntil(() => !hasAnnounced(consensus, SELF.peerId), 10_000)

    expect(consensus.revision).toBe(before + 2)
  })

  it('keeps the announcement for a refused request, also after the end of its upload', async () => {
    const { consensus, content } = await start()
    const [part] = [await content.announcer?.announce({}), await content.announcer?.announce({})]

    part?.joinUpload('upload')
    content.announcer?.endUpload('upload')
    await content.announcer?.flush()

    expect(hasAnnounced(consensus, SELF.peerId)).toBe(true)
  })

  it('says what to do when the quorum is lost during the announcement', async () => {
    const { consensus, content } = await start()
    vi.spyOn(consensus, 'logChange').mockRejectedValueOnce(new CommitOutcomeUnknownError('no response'))

    await expect(content.announcer?.announce({})).rejects.toThrow(/pinset cluster status.*nothing has changed/u)
  })

  it('never withdraws the announcement of a process that has crashed', async () => {
    const { consensus, content } = await start()
    await consensus.logChange(UPLOADERS_EXTENSION, { peerId: SELF.peerId, id: 'crashed', isWithdrawn: false })

    const request = await content.announcer?.announce({})
    request?.release()
    await content.announcer?.flush()

    expect(listUploaders(consensus)).toMatchObject([{ id: 'crashed' }])
  })

  it('keeps three announcements of each peer, so many crashes push out no other peer', async () => {
    const { consensus } = await start()
    await consensus.logChange(UPLOADERS_EXTENSION, { peerId: HOLDER.peerId, id: 'other', isWithdrawn: false })

    for (const id of 'abcde') {
      await consensus.logChange(UPLOADERS_EXTENSION, { peerId: SELF.peerId, id, isWithdrawn: false })
    }

    expect(listUploaders(consensus).map(({ id }) => id)).toEqual(['other', 'c', 'd', 'e'])
  })

  it('counts for a silent member, although this peer has not applied it yet', async () => {
    const { consensus, content } = await start()
    consensus.isReachable = false
    expect(await content.check([INNER])).toEqual(['foreign'])

    const find = consensus.find.bind(consensus)
    vi.spyOn(consensus, 'find').mockImplementation(async (cids, options) => {
      const command = { peerId: HOLDER.peerId, id: 'late', isWithdrawn: false }
      if (options?.consistency === 'linearizable') await consensus.logChange(UPLOADERS_EXTENSION, command)
      return await find(cids, options)
    })

    expect(await content.check([INNER])).toEqual(['undecided'])
  })
})

describe('PrivateContent with a private pin that no member has', () => {
  const pinnedAt = (modifiedIndex: number) => ({ pin: pinOf('waiting'), requests: [], modifiedIndex })

  async function startWithoutCopy(bytes?: number): ReturnType<typeof start> {
    const started = await start()
    started.rpc.respond(HOLDER.peerId, LACKING_PRIVATE, () => [DIARY.cid])
    started.rpc.respond(HOLDER.peerId, PROVENANCE, ({ cids }) => cids.map(() => 'unknown'))
    const index = await started.consensus.put({ ...DIARY, bytes })

    // The pin is not newer than the last change of the members.
    const { membership } = started.consensus.peers()
    started.consensus.peers = () => ({ index, membership })
    return started
  }

  it('keeps only the doubts from before the last change of the members if the pin has no size', async () => {
    const { consensus, content } = await startWithoutCopy()
    const { index } = consensus.peers()
    expect(await content.check([INNER])).toEqual(['foreign'])
    expect(await content.checkAgain([pinnedAt(index), pinnedAt(index + 1)])).toEqual(['undecided', 'foreign'])
  })

  it('is undecided if the content arrives right after the response of its node', async () => {
    const { rpc, content } = await startWithoutCopy(100)
    rpc.respond(HOLDER.peerId, PROVENANCE, ({ cids }) => {
      rpc.respond(HOLDER.peerId, LACKING_PRIVATE, () => [])
      return cids.map(() => 'unknown')
    })
    expect(await content.check([INNER])).toEqual(['undecided'])
  })

  it('keeps a doubt without the holder soon after the removal of a pin that had a copy', async () => {
    const { consensus, content } = await startWithoutCopy(100)
    consensus.isReachable = false
    const { revision } = await consensus.logUnpin(DIARY.cid)
    expect(await content.checkAgain([pinnedAt(revision + 1)])).toEqual(['undecided'])
  })

  it('ends a doubt without the holder only if the pin was removed before the doubt', async () => {
    const { consensus, content } = await startWithoutCopy()
    consensus.isReachable = false
    const { revision } = await consensus.logUnpin(DIARY.cid)
    expect(await content.checkAgain([pinnedAt(revision - 1), pinnedAt(revision + 1)])).toEqual(['undecided', 'foreign'])
  })
})

describe('PrivateCopies', () => {
  it('finds a private pin behind many unfinished pins, unless the tracker is behind', async () => {
    const consensus = await startConsensus()
    await consensus.put(DIARY)
    const firstPage = Array.from({ length: MAX_UNFINISHED }, (_, n) => cidOf(`absent ${n}`))
    const unfinished = async (_: unknown, after: CID | null) => (after === null ? firstPage : [DIARY.cid])
    const tracker = { isBehind: true, statuses: async () => [], unfinished }
    const { signal } = new AbortController()
    const copies = new PrivateCopies({ consensus, rpc: new FakeRpc(), tracker }, signal)
    expect(await copies.listLacking(0, signal)).toBeNull()

    tracker.isBehind = false
    expect(await copies.listLacking(0, signal)).toEqual([DIARY.cid])
  })

  it('asks only about a changed private pin, and does not read the unfinished pins again', async () => {
    const consensus = await startConsensus()
    const letter = pinOf('letter', { visibility: 'private' })
    await consensus.put(DIARY)
    const info = { timestampMs: 0, error: '', attemptCount: 0, ipfsPeerId: '', ipfsAddresses: [] }
    let status: PinStatus = 'pin_queued'
    const tracker = {
      isBehind: false,
      statuses: async (subjects: readonly unknown[]) => subjects.map(() => ({ ...info, status })),
      unfinished: vi.fn<() => Promise<readonly CID[]>>(async () => [DIARY.cid]),
    }
    const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
    onTestFinished(() => clock.mockRestore())
    const { signal } = new AbortController()
    const copies = new PrivateCopies({ consensus, rpc: new FakeRpc(), tracker }, signal)
    const listLacking = async () => (await copies.listLacking(0, signal))?.map(String)
    expect(await listLacking()).toEqual([String(DIARY.cid)])

    await consensus.put(letter)
    copies.noteChange(letter.cid)
    expect(await listLacking()).toEqual([String(DIARY.cid), String(letter.cid)])
    status = 'pinned'
    expect(await listLacking()).toEqual([String(DIARY.cid)])

    await consensus.logUnpin(DIARY.cid)
    copies.noteChange(DIARY.cid)
    expect(await listLacking()).toEqual([])
    expect(tracker.unfinished).toHaveBeenCalledTimes(1)
  })
})

describe('PrivateContent.mayBePrivate', () => {
  const FILM = cidOf('film')
  const WAIT = { timeout: 20_000, interval: 2 }

  function respondWith(rpc: FakeRpc, peerId: PeerId, cids: readonly CID[], isComplete = true): void {
    const checksums = cids.map(({ multihash }) => crc32(multihash.bytes))
    rpc.respond(peerId, LIST_BLOCKS, () => ({ checksums, position: '', isComplete }))
  }

  /**
   * A stream of pins.
   *
   * @returns those of the CIDs that may be private while the film may not. Null: all may be.
   */
  function findSuspects(content: PrivateContent, ...cids: readonly CID[]): readonly CID[] | null {
    const suspects = cids.filter((cid) => content.mayBePrivate(cid))
    return [1, 2, 3, 4].map(() => content.mayBePrivate(FILM)).includes(true) ? null : suspects
  }

  /** Sends a stream of pins until the peer has begun three more renewals. Fails if one of the pins is not checked. */
  async function expectDoubt(content: PrivateContent, consensus: SoloConsensus): Promise<void> {
    const readsStatus = vi.spyOn(consensus, 'status')
    // One renewal reads the status several times.
    const seenCounts = new Set<number>()
    let wasSure = false
    await vi.waitFor(() => {
      wasSure ||= findSuspects(content) !== null
      seenCounts.add(readsStatus.mock.calls.length)
      expect(wasSure || seenCounts.size > 3).toBe(true)
    }, WAIT)
    expect(wasSure).toBe(false)
  }

  async function startWithLists(): ReturnType<typeof start> {
    const started = await start()
    respondWith(started.rpc, SELF.peerId, [])
    respondWith(started.rpc, HOLDER.peerId, [INNER])
    return started
  }

  it('is true for the other version of a private pin, for a removed one, and for the blocks of all members', async () => {
    const { consensus, rpc, content } = await startWithLists()
    const [own, added] = [cidOf('added without a pin'), pinOf('added', { visibility: 'private' })]
    respondWith(rpc, SELF.peerId, [own])
    const twin = CID.createV1(0x70, DIARY.cid.multihash)
    await consensus.silently(() => consensus.put({ ...DIARY, cid: twin.toV0() }))
    await vi.waitFor(() => expect(findSuspects(content)).toEqual([]), WAIT)
    await consensus.put(added)
    await consensus.logUnpin(added.cid)
    const cids = [twin, INNER, own, added.cid]
    expect(await vi.waitUntil(() => findSuspects(content, ...cids), WAIT)).toEqual(cids)
    expect(await content.check([twin])).toEqual(['private'])
  })

  it('is true for the blocks of another member, also without private pins', async () => {
    const { content } = await startWithLists()
    expect(await vi.waitUntil(() => findSuspects(content, INNER), WAIT)).toEqual([INNER])
  })

  it('is true as soon as a private pin is applied, because only its holder knows its blocks', async () => {
    const { consensus, content } = await startWithLists()
    await vi.waitUntil(() => findSuspects(content), WAIT)
    const verdicts: boolean[] = []
    consensus.events.on('pin:apply', () => verdicts.push(content.mayBePrivate(FILM)))
    await consensus.put(DIARY)
    expect(verdicts).toEqual([true])
  })

  it.each(['status:change', 'snapshot:install'] as const)('does not trust a list from before %s', async (event) => {
    const { consensus, rpc, content } = await startWithLists()
    rpc.respond(SELF.peerId, LIST_BLOCKS, () => {
      consensus.emit(event, { ...consensus.status(), revision: 0 })
      return { checksums: [], position: '', isComplete: true }
    })
    await expectDoubt(content, consensus)
  })

  it('is false although the node of another member is broken, if nothing private can be there', async () => {
    const { rpc, content } = await startWithLists()
    rpc.respond(HOLDER.peerId, LIST_BLOCKS, () => Promise.reject(new Error('the node is broken')))
    expect(await vi.waitUntil(() => findSuspects(content, INNER), WAIT)).toEqual([])
  })

  it.each([
    ['of the only holder of a private pin', HOLDER, [DIARY]],
    ['of this peer', SELF, []],
  ])('is true while the node %s is broken', async (_, { peerId }, pins) => {
    const { consensus, rpc, content } = await startWithLists()
    await consensus.putAll(pins)
    rpc.respond(peerId, LIST_BLOCKS, () => Promise.reject(new Error('the node is broken')))
    await expectDoubt(content, consensus)
  })

  it('is true while a member gets an upload', async () => {
    const { consensus, rpc, content } = await startWithLists()
    await consensus.put(DIARY)
    respondWith(rpc, HOLDER.peerId, [], false)
    await expectDoubt(content, consensus)
  })

  it('is true while the only holder of a private pin is down, and false if another member has a copy', async () => {
    const { consensus, rpc, content } = await startWithLists()
    consensus.isReachable = false
    rpc.respond(SELF.peerId, LACKING_PRIVATE, () => [])
    await consensus.put(DIARY)
    await expectDoubt(content, consensus)
    await consensus.put({ ...DIARY, allocations: [SELF.peerId, HOLDER.peerId] })
    await vi.waitUntil(() => findSuspects(content), WAIT)
  })

  it('lets an ordinary pin reach the log without a call, a read or a wait', async () => {
    const { consensus, rpc, content } = await startWithLists()
    await consensus.put(DIARY)
    rpc.respond(HOLDER.peerId, INFO, () => toResponse())
    rpc.respond(HOLDER.peerId, PROVENANCE, ({ cids }) => cids.map((cid) => (cid.equals(INNER) ? 'private' : 'unknown')))
    const node = { ipfs: new FakeIpfs(), watch: { error: null } }
    const counters = { write: (write: unknown) => write }
    const parts = withReports({
      consensus,
      rpc,
      counters,
      ...node,
      privateContent: content,
      freeLogBytes: async () => 1e12,
    })
    const init = { peerId: SELF.peerId, name: '', version: '', tags: {} }
    const gate = new VisibilityGate(parts as unknown as VisibilityGateComponents)
    const pool = new Pool(parts as never, SELF.peerId)
    const pins = clusterPins({ ...parts, gate, pool } as unknown as ClusterComponents, init)
    const pin = (cid: CID) => pins.pin({ ...DEFAULT_PIN_OPTIONS, cid })
    const proposals = vi.spyOn(consensus, 'logPin')
    const reads = (['find', 'state', 'status'] as const).map((name) => vi.spyOn(consensus, name))
    const countCalls = (): number => reads.reduce((sum, { mock }) => sum + mock.calls.length, rpc.calls.length)
    let rounds = 0
    await vi.waitFor(async () => {
      rounds += 1
      const [callsBefore, proposalsBefore] = [countCalls(), proposals.mock.calls.length]
      const written = Array.from({ length: 20 }, (_, n) => pin(cidOf(`film ${rounds} ${n}`)))
      const counts = { calls: countCalls() - callsBefore, proposals: proposals.mock.calls.length - proposalsBefore }
      await Promise.all(written)
      expect(counts).toEqual({ calls: 0, proposals: 20 })
    }, WAIT)
    expect((await pin(INNER)).outcome).toMatchObject({ pin: { visibility: 'private' } })
  })

  it('is true again when the lists are too old', async () => {
    const { rpc, content } = await startWithLists()
    await vi.waitUntil(() => findSuspects(content), WAIT)
    respondWith(rpc, SELF.peerId, [], false)
    await vi.waitFor(() => expect(content.mayBePrivate(FILM)).toBe(true), { ...WAIT, timeout: 3_000 })
  })
})
