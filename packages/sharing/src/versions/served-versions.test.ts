/** `test/end-to-end/domains.full.test.ts` has real peers. */
import { NO_SETTINGS, type PeerId, type Pin, type Rpc, silentLogger, type StoredRequest } from '@pinset/interface'
import { DENY_EXTENSION } from '@pinset/privacy'
import type { CID } from 'multiformats/cid'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import { FakeIpfs } from '../../../members/test/support/fake-ipfs.ts'
import { cidOf, memberOf, publicPinOf as pinOf, withReports } from '../../../members/test/support/samples.ts'
import { type SoloConsensus, startConsensus } from '../../../members/test/support/solo-consensus.ts'
import { createKey } from '../ipns/keys.ts'
import { PUBLICATION_EXTENSION, PUBLICATIONS } from '../ipns/publication-table.ts'
import { Publisher } from '../ipns/publisher.ts'
import { ServedVersions } from './served-versions.ts'

const idOf = (name: string): PeerId => memberOf(name).peerId

/** The name `site` on the peer `a` of the cluster `a b c`. The content of version N is `vN`. */
class Website {
  readonly consensus: SoloConsensus
  /** Such as `b v2`: the peer has verified this content. */
  readonly copies = new Set<string>()
  readonly unreachable = new Set<string>()
  /** These members are reachable, but their calls fail. */
  readonly failing = new Set<string>()
  readonly #served: ServedVersions
  calls = 0
  duringCall: (() => Promise<void>) | undefined

  static async start(): Promise<Website> {
    return new Website(await startConsensus({ extensions: [DENY_EXTENSION, PUBLICATION_EXTENSION] }))
  }

  constructor(consensus: SoloConsensus) {
    this.consensus = consensus
    consensus.members.push(...['a', 'b', 'c'].map((name) => memberOf(name)))
    const status = consensus.status.bind(consensus)
    consensus.status = () => ({
      ...status(),
      peerId: idOf('a'),
      members: status().members.map((each) => ({ ...each, reachable: !this.unreachable.has(each.name) })),
    })
    const call = async (peerId: PeerId, _method: unknown, { cids }: { cids: readonly CID[] }): Promise<unknown> => {
      const complete = await this.#complete(peerId.slice(-1), cids)
      return cids.map((cid) => ({ isComplete: complete.includes(cid) }))
    }
    const tracker = { complete: (cids: readonly CID[]) => this.#complete('a', cids) }
    this.#served = new ServedVersions(withReports({ consensus, tracker, rpc: { call: call as Rpc['call'] } }))
    void this.#served.start()
  }

  /**
   * @param allocated - such as `ab`.
   * @param holders - the peers that have the content.
   */
  async add(
    version: number,
    allocated: string,
    holders: string,
    more: Partial<Pin & StoredRequest> = {},
  ): Promise<void> {
    const allocations = Array.from(allocated, idOf)
    const factors = { replicationFactorMin: allocated.length, replicationFactorMax: allocated.length }
    const pin = pinOf(`v${version}`, { name: 'site', timestampMs: version, allocations, ...factors, ...more })
    for (const holder of holders) this.copies.add(`${holder} v${version}`)

    const names = [
      { owner: '', name: 'site', settings: { ...NO_SETTINGS, visibility: 'public' }, versions: 0 },
    ] as const
    const ifNameUnchangedSince = this.consensus.status().appliedIndex
    await this.consensus.put({ ...pin, version }, { names, ifNameUnchangedSince })
  }

  /**
   * The served version, or 0, and the problem.
   *
   * @param afterMs - the time that passes first.
   */
  async visit(afterMs = 0): Promise<string> {
    vi.advanceTimersByTime(afterMs)
    const { served, problem } = await this.#served.choose({ owner: '', name: 'site' })
    return `${served?.version ?? 0} ${problem}`.trim()
  }

  /** The values that a new leader signs, if the present record has this version. */
  async sign(version: number): Promise<string[]> {
    const { consensus } = this
    const ipnsName = 'key'
    const publication = { ipnsName, owner: '', name: 'site', isList: false, privateKey: await createKey() }
    const cid = cidOf(`v${version}`).toString()
    const record = { ipnsName, record: new Uint8Array(), cid, value: `/ipfs/${cid}`, sequence: '1', expiresMs: 0 }
    await consensus.logChange(PUBLICATION_EXTENSION, { kind: 'remove', ipnsName })
    await consensus.logChange(PUBLICATION_EXTENSION, { kind: 'add', epoch: 1, ...publication })
    await consensus.logChange(PUBLICATION_EXTENSION, { kind: 'sign', ifSequence: '0', ...record })

    const ipfs = new FakeIpfs()
    const components = {
      consensus,
      served: this.#served,
      ipfs,
      cluster: { content: ipfs },
      rpc: {} as Rpc,
      logger: silentLogger,
    }
    await new Publisher(
      { ...components, names: { find: () => undefined }, list: { problem: '', hasBuilt: () => false } },
      idOf('a'),
    ).sign(ipnsName, {})
    return [...consensus.all(PUBLICATIONS).values()].flatMap((each) => (each.sequence === '1' ? [] : each.value))
  }

  async #complete(peer: string, cids: readonly CID[]): Promise<readonly CID[]> {
    this.calls += 1
    await this.duringCall?.()
    if (this.failing.has(peer) || this.unreachable.has(peer)) throw new Error(`${peer} does not respond`)
    const held = [...this.copies].flatMap((copy) => (copy.startsWith(peer) ? cidOf(copy.slice(2)) : []))
    return cids.filter((cid) => held.some((each) => each.equals(cid)))
  }
}

describe('the version that a peer serves', () => {
  beforeEach(() => void vi.useFakeTimers({ toFake: ['Date', 'performance'] }))
  afterEach(() => void vi.useRealTimers())
  const WAITS = '1 version 2 does not have enough verified copies yet'

  it.each([
    ['ab', 'a'],
    ['bc', 'c'],
    ['abc', 'c'],
  ])('is the old one while only the uploader has the new one, allocated to %s', async (allocated, second) => {
    const site = await Website.start()
    await site.add(1, allocated, allocated)
    await site.add(2, allocated, 'b')
    expect(await site.visit()).toBe(WAITS)
    site.copies.add(`${second} v2`)
    expect(await site.visit(100)).toBe('2')
  })

  it('is the new one with a single copy if retention has removed the old one', async () => {
    const site = await Website.start()
    await site.add(2, 'ab', '')
    expect(await site.visit()).toMatch(/^0 version 2 does not have/u)
    site.copies.add('b v2')
    expect(await site.visit(100)).toBe('2')
  })

  it('stays while a holder is slow, lost or replaced, and goes back when no holder is left', async () => {
    const site = await Website.start()
    await site.add(1, 'ab', 'ab')
    await site.add(2, 'bc', 'bc')
    expect(await site.visit()).toBe('2')
    site.failing.add('b').add('c')
    expect(await site.visit(1000)).toBe('2')
    site.failing.clear()
    site.unreachable.add('b')
    expect(await site.visit(1000)).toBe('2')
    await site.add(2, 'ac', '')
    expect(await site.visit()).toBe('2')
    site.unreachable.add('c')
    expect(await site.visit(1000)).toBe(WAITS)
  })

  it('is never partial, direct or expired, and no older version replaces a private one', async () => {
    const site = await Website.start()
    await site.add(1, 'a', 'a')
    await site.add(2, 'a', 'a', { expireAtMs: Date.now() + 10 })
    expect(await site.visit(9)).toBe('2')
    expect(await site.visit(1)).toMatch(/^1 version 2 has expired/u)
    await site.add(3, 'a', 'a', { isPartial: true })
    expect(await site.visit()).toMatch(/^1 version 3 lacks files/u)
    await site.add(4, 'a', 'a', { mode: 'direct' })
    expect(await site.visit()).toMatch(/^1 version 4 has only its first block/u)
    await site.add(5, 'a', 'a', { visibility: 'private' })
    expect(await site.visit()).toMatch(/^0 version 5 is private/u)
    await site.add(6, 'bc', '')
    site.copies.delete('a v5')
    expect(await site.visit(), 'also without a copy').toMatch(/^0 /u)
  })

  it('is chosen once for many visitors, and again after a change during the choice, or a snapshot', async () => {
    const site = await Website.start()
    await site.add(1, 'a', 'a')
    const views = vi.spyOn(site.consensus, 'state')
    await Promise.all(Array.from({ length: 50 }, () => site.visit()))
    await site.consensus.put(pinOf('other', { name: 'other' }))
    expect([await site.visit(999), site.calls, views.mock.calls.length]).toEqual(['1', 1, 1])

    site.duringCall = () => site.add(1, 'a', 'a', { visibility: 'private' })
    await site.visit(1)
    site.duringCall = undefined
    expect(await site.visit()).toMatch(/^0 version 1 is private/u)

    await site.consensus.asSnapshot(() => site.consensus.logUnpin(cidOf('v1')))
    expect(await site.visit()).toMatch(/^0 the name has no version/u)
    expect(site.consensus.openViews).toBe(0)
  })
})

describe('the version in an IPNS record', () => {
  it('neither goes back nor forward for a lack of copies, and is never private', async () => {
    const site = await Website.start()
    await site.add(1, 'a', 'a')
    await site.add(2, 'bc', 'b')
    await site.add(3, 'bc', '')
    for (const version of [1, 2]) expect(await site.sign(version)).toEqual([`/ipfs/${cidOf(`v${version}`).toString()}`])
    await site.add(2, 'bc', 'bc', { visibility: 'private' })
    expect(await site.sign(2)).toEqual([])
  })
})
