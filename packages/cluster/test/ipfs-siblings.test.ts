import { silentLogger, NO_MEMBERS } from '@pinset/interface'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import { followSiblings, type IpfsSiblings } from '../src/monitor/ipfs-siblings.ts'
import { INFO, type PeerResponse } from '../src/rpc/methods.ts'
import { FakeConsensus } from './fakes/fake-consensus.ts'
import { FakeIpfs } from './fakes/fake-ipfs.ts'
import { FakeRpc } from './fakes/fake-rpc.ts'
import { toResponse, memberOf } from './fakes/samples.ts'

const [a, b, c] = [memberOf('a'), memberOf('b'), memberOf('c')]
const SETTLED_MS = 10_000
const SEARCHING_MS = 1_000

function withIpfs(...addresses: string[]): PeerResponse {
  return toResponse({ ipfs: { id: 'ipfs', addresses } })
}

const WITHOUT_IPFS: PeerResponse = { ...withIpfs(), ipfs: null, ipfsError: 'it starts' }

describe('followSiblings', () => {
  let consensus: FakeConsensus
  let rpc: FakeRpc
  let ipfs: FakeIpfs
  let siblings: IpfsSiblings

  beforeEach(() => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    consensus = new FakeConsensus()
    consensus.members.push(a, b, c)
    rpc = new FakeRpc()
    ipfs = new FakeIpfs()
    rpc.respond(b.peerId, INFO, () => withIpfs('/b/1', '/b/2'))
    rpc.respond(c.peerId, INFO, () => withIpfs('/c/1'))
  })

  afterEach(async () => {
    await siblings.stop()
    vi.useRealTimers()
    expect(consensus.listenerCount(), 'every listener is gone').toBe(0)
  })

  function start(): void {
    const ipfsConnections = { check: async () => {} }
    siblings = followSiblings({ consensus, rpc, ipfs, ipfsConnections, logger: silentLogger }, { ownPeerId: a.peerId })
  }

  function changeMembers(...members: (typeof a)[]): void {
    consensus.members.splice(0, Infinity, ...members)
    consensus.emit('membership:change', { index: 2, membership: { ...NO_MEMBERS, members } })
  }

  /** Runs everything that needs no timer. */
  async function settle(): Promise<void> {
    await vi.advanceTimersByTimeAsync(0)
  }

  it('sends the addresses of all other peers to the IPFS node, and does not ask its own peer', async () => {
    start()
    await settle()

    expect(ipfs.siblings).toEqual(['/b/1', '/b/2', '/c/1'])
    expect(rpc.calls).toEqual([`${b.peerId} ${INFO.name}`, `${c.peerId} ${INFO.name}`])
  })

  it('a member that does not answer is asked again soon, and the addresses of the others are used meanwhile', async () => {
    rpc.respond(b.peerId, INFO, () => {
      throw new Error('peer-b cannot be reached')
    })
    start()
    await settle()
    const before = ipfs.siblings
    rpc.respond(b.peerId, INFO, () => withIpfs('/b/1'))
    await vi.advanceTimersByTimeAsync(SEARCHING_MS)

    expect(before).toEqual(['/c/1'])
    expect(ipfs.siblings.toSorted()).toEqual(['/b/1', '/c/1'])
  })

  it('a member whose IPFS node does not run yet is asked again soon', async () => {
    rpc.respond(c.peerId, INFO, () => WITHOUT_IPFS)
    start()
    await settle()
    const before = ipfs.siblings
    rpc.respond(c.peerId, INFO, () => withIpfs('/c/1'))
    await vi.advanceTimersByTimeAsync(SEARCHING_MS)

    expect(before).toEqual(['/b/1', '/b/2'])
    expect(ipfs.siblings).toContain('/c/1')
  })

  it('after all members have answered, they are asked again later, and new addresses are used', async () => {
    start()
    await settle()
    rpc.respond(c.peerId, INFO, () => withIpfs('/c/new'))
    await vi.advanceTimersByTimeAsync(SETTLED_MS - 1)
    const before = rpc.calls.length
    await vi.advanceTimersByTimeAsync(1)

    expect(before).toBe(2)
    expect(ipfs.siblings).toEqual(['/b/1', '/b/2', '/c/new'])
  })

  it('an IPFS node that has restarted gets the addresses at once', async () => {
    start()
    await settle()
    await ipfs.setSiblings([])
    siblings.refresh()
    await settle()

    expect(ipfs.siblings).toEqual(['/b/1', '/b/2', '/c/1'])
  })

  it('the addresses of a member stay known while it does not answer', async () => {
    start()
    await settle()
    rpc.respond(c.peerId, INFO, () => {
      throw new Error('peer-c restarts')
    })
    await vi.advanceTimersByTimeAsync(SETTLED_MS)

    expect(rpc.calls).toHaveLength(4)
    expect(ipfs.siblings).toContain('/c/1')
  })

  it('after a change of the membership, a new member is asked at once and a removed one is forgotten', async () => {
    const d = memberOf('d')
    rpc.respond(d.peerId, INFO, () => withIpfs('/d/1'))
    start()
    await settle()
    changeMembers(a, b, d)
    await settle()

    expect(ipfs.siblings).toEqual(['/b/1', '/b/2', '/d/1'])
  })

  it('a change of the membership during a round is not lost', async () => {
    const d = memberOf('d')
    rpc.respond(d.peerId, INFO, () => withIpfs('/d/1'))
    const slow = Promise.withResolvers<PeerResponse>()
    rpc.respond(c.peerId, INFO, async () => await slow.promise)
    start()
    await settle()
    changeMembers(a, b, c, d)
    slow.resolve(withIpfs('/c/1'))
    await settle()

    expect(ipfs.siblings).toEqual(['/b/1', '/b/2', '/c/1', '/d/1'])
  })

  it('stop() ends a round that waits for a response, and sends nothing to the IPFS node afterwards', async () => {
    rpc.respond(b.peerId, INFO, async () => await new Promise<never>(() => undefined))
    await ipfs.setSiblings(['/before'])
    start()
    await settle()
    await siblings.stop()

    expect(rpc.calls).toHaveLength(2)
    expect(ipfs.siblings).toEqual(['/before'])
  })
})
