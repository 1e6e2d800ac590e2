import type { DepartureOptions, PeerId, Pin } from '@pinset/interface'
import { beforeEach, describe, expect, it } from 'vitest'

import {
  byBytes,
  MAX_UNFINISHED,
  OPEN_COPIES,
  type OpenCopies,
  type OpenCopy,
  STAT,
} from '../../members/src/calls/methods.ts'
import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { cidOf, memberOf, pinOf, withReports } from '../../members/test/support/samples.ts'
import { type SoloConsensus, startConsensus } from '../../members/test/support/solo-consensus.ts'
import { DepartureCheck } from '../src/departure/departure-check.ts'

const NAMES = ['a', 'b', 'c', 'd', 'e'] as const
type Name = (typeof NAMES)[number]

const idOf = (name: string): PeerId => memberOf(name).peerId
const pinOn = (names: string, text = 'x'): Pin => pinOf(text, { allocations: names.split('').map(idOf), bytes: 5 })
const lacks = (more: Partial<OpenCopy> = {}): { copies: OpenCopy[] } => ({
  copies: [{ cid: cidOf('x'), status: 'pinning', has: 'nothing', hadCopy: false, ...more }],
})

describe('DepartureCheck', () => {
  let consensus: SoloConsensus
  let rpc: FakeRpc
  let check: DepartureCheck
  let membershipIndex: number

  function respond(name: string, get: () => Partial<OpenCopies> | Promise<Partial<OpenCopies>>): void {
    rpc.respond(idOf(name), OPEN_COPIES, async ({ after }) => {
      const { copies = [], ...rest } = await get()
      const later = copies.filter(({ cid }) => after === null || byBytes(cid, after) > 0)
      const page = later.sort((one, other) => byBytes(one.cid, other.cid)).slice(0, MAX_UNFINISHED)
      return { node: name, isCurrent: true, ...rest, copies: page }
    })
  }

  /** The members that must stay, such as `a last-copy`. */
  async function findNeeded(options?: DepartureOptions): Promise<string> {
    const { members } = await check.check(options)
    return members.flatMap(({ name, verdict }) => (verdict === 'may-go' ? [] : `${name} ${verdict}`)).join(', ')
  }

  beforeEach(async () => {
    consensus = await startConsensus()
    consensus.members.push(...NAMES.map((name) => memberOf(name)))
    membershipIndex = 1_000_000
    const status = consensus.status.bind(consensus)
    const quorum = { size: 3, reachable: 5, tolerates: 2 }
    consensus.status = () => ({ ...status(), peerId: idOf('a'), membershipIndex, quorum })

    rpc = new FakeRpc()
    for (const name of NAMES) respond(name, () => ({}))
    const dialer = { connectionReports: () => new Map(NAMES.map((name) => [idOf(name), []])), dialProblem: () => null }
    check = new DepartureCheck({ ...withReports({ consensus, rpc }), dialer })
    return () => check.stop()
  })

  it.each<readonly [string, string, Partial<Record<Name, Partial<OpenCopies> | 'off'>>, string]>([
    ['two complete copies', 'ab', {}, ''],
    ['a single copy', 'b', {}, 'b last-copy'],
    ['a second copy on its way', 'ab', { b: lacks() }, 'a last-copy'],
    ['a third copy on its way', 'abc', { c: lacks() }, 'a few-copies, b few-copies'],
    ['a fifth copy on its way', '', { c: lacks() }, ''],
    ['a copy on a removed peer', 'abz', {}, 'a few-copies, b few-copies'],
    ['a holder that is off', 'ab', { b: 'off' }, 'a last-copy'],
    ['an only holder that is off', 'b', { b: 'off' }, 'b last-copy'],
    ['a holder that has not compared its pins', 'ab', { b: { isCurrent: false } }, 'a last-copy'],
    ['holders with one node', 'ab', { b: { node: 'a' } }, 'a last-copy, b last-copy'],
    ['a direct copy of a recursive pin', 'ab', { b: lacks({ has: 'direct' }) }, 'a last-copy'],
    ['an upload that is not pinned yet', 'a', { a: lacks(), c: lacks({ has: 'unknown' }) }, 'c last-copy'],
    ['a copy that is handed over', 'a', { b: lacks({ status: 'unpin_queued', has: 'recursive' }) }, 'a last-copy'],
    ['content that nobody has', 'a', { a: lacks() }, ''],
    ['content that a silent member may have', 'a', { a: lacks(), e: 'off' }, 'e last-copy'],
    ['two dead voters', '', { d: 'off', e: 'off' }, 'a votes, b votes, c votes'],
    ['a last copy on a needed voter', 'ad', { d: 'off', e: 'off' }, 'a last-copy, b votes, c votes'],
  ])('judges %s', async (_, allocations, responses, needed) => {
    await consensus.putAll([pinOn(allocations), { ...pinOn(allocations), owner: 'alice' }])
    for (const [name, response] of Object.entries(responses)) {
      respond(name, () => (response === 'off' ? Promise.reject(new Error('off')) : response))
    }
    expect(await findNeeded()).toBe(needed)
  })

  it('keeps each machine whose node may store all of a pin without a verified copy', async () => {
    await consensus.put(pinOn('ab'))
    for (const name of 'ab') respond(name, () => lacks({ mayHaveSource: true }))
    for (const name of NAMES) rpc.respondStat(idOf(name), () => ({ has: 'root' }))
    expect(await findNeeded()).toBe('')

    for (const name of 'ad') rpc.respondStat(idOf(name), () => ({ has: 'all' }))
    rpc.respond(idOf('e'), STAT, () => Promise.reject(new Error('late')))
    expect(await findNeeded()).toBe('a last-copy, d last-copy, e last-copy')
  })

  it('keeps the source of a pin that only one of its peers has found so far', async () => {
    await consensus.put(pinOf('x', { allocations: [idOf('a'), idOf('b')] }))
    respond('a', () => lacks({ mayHaveSource: true }))
    respond('b', () => lacks({ has: 'never-found' }))
    for (const name of NAMES) rpc.respondStat(idOf(name), () => ({ has: name === 'd' ? 'all' : 'nothing' }))
    expect(await findNeeded()).toBe('d last-copy')
  })

  it('allows a removal that leaves a copy, or the node with the copy', async () => {
    await consensus.putAll([pinOn('abd'), pinOn('b', 'y')])
    for (const name of 'de') respond(name, () => Promise.reject(new Error('off')))
    respond('c', () => ({ node: 'b' }))

    for (const name of 'ac') expect(await check.checkRemoval(idOf(name), {})).toBeUndefined()
  })

  it('does not deny unreachable pins after an incomplete survey', async () => {
    const copies = Array.from({ length: MAX_UNFINISHED }, (_, at) => lacks({ cid: cidOf(String(at)) }).copies).flat()
    const responses = [{ copies }]
    respond('a', () => responses.shift() ?? Promise.reject(new Error('off')))
    expect((await check.check()).hasUnreachablePins).toBeUndefined()
  })

  it('finds a last copy among more absent pins than fit into a page', async () => {
    const absent = Array.from({ length: MAX_UNFINISHED + 50 }, (_, at) => pinOn('a', String(at)))
    await consensus.putAll(absent)
    respond('a', () => ({ copies: absent.flatMap(({ cid }) => lacks({ cid }).copies) }))
    expect(await findNeeded()).toBe('')

    await consensus.put(pinOn('a'))
    expect(await findNeeded()).toBe('a last-copy')
  })

  it('waits for a lost third copy, but not for the third copy of a new pin', async () => {
    membershipIndex = 0
    await consensus.put(pinOn('abc'))
    respond('c', () => lacks())
    expect(await findNeeded()).toBe('')

    respond('c', () => lacks({ hadCopy: true }))
    expect(await findNeeded()).toBe('a few-copies, b few-copies')
  })

  it('waits only for earlier pins, if the newest pin always has one copy', async () => {
    let newest = 0
    await consensus.put(pinOn('ab', '0'))
    respond('b', async () => {
      newest += 1
      await consensus.put(pinOn('ab', String(newest)))
      return lacks({ cid: cidOf(String(newest - 1)) })
    })
    expect(await findNeeded()).toBe('a last-copy')
    expect(await findNeeded({ waitsFor: [idOf('a')] })).toBe('')
  })

  it('shares no survey that has begun before the call', async () => {
    const [asked, released] = [Promise.withResolvers<void>(), Promise.withResolvers<object>()]
    respond('b', () => {
      asked.resolve()
      return released.promise
    })
    const first = findNeeded()
    await asked.promise

    await consensus.put(pinOn('a'))
    const later = [findNeeded(), findNeeded()]
    released.resolve({})
    expect(await Promise.all([first, ...later])).toEqual(['', 'a last-copy', 'a last-copy'])
    expect(rpc.calls).toHaveLength(2 * NAMES.length)
  })

  it('lets nobody go if a pin moves during the survey', async () => {
    await consensus.put(pinOn('ab'))
    respond('b', () => consensus.put(pinOn('ac')).then(() => ({})))
    expect(await findNeeded()).toContain('a unknown')
  })

  it('lets nobody go if a snapshot brings such a move', async () => {
    await consensus.put(pinOn('ab'))
    respond('b', () => consensus.asSnapshot(() => consensus.put(pinOn('ac'))).then(() => ({})))
    expect(await findNeeded()).toContain('a unknown')
  })
})
