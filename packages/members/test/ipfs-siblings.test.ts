import { type IpfsSibling, NO_MEMBERS, type PeerId, silentLogger, type Startable } from '@pinset/interface'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import { INFO, type PeerResponse } from '../src/calls/methods.ts'
import { watchSiblings } from '../src/ipfs/ipfs-siblings.ts'
import type { IpfsWatch } from '../src/ipfs/ipfs-watch.ts'
import { watchMembers } from '../src/reports/watch-members.ts'
import { FakeIpfs } from './support/fake-ipfs.ts'
import { FakeRpc } from './support/fake-rpc.ts'
import { memberOf, toResponse, withReports } from './support/samples.ts'
import { type SoloConsensus, startConsensus } from './support/solo-consensus.ts'

const [a, b, c] = [memberOf('a'), memberOf('b'), memberOf('c')]
const SETTLED_MS = 10_000
const SEARCHING_MS = 1_000

function withIpfs(id: string): PeerResponse {
  return toResponse({ ipfs: { id, addresses: [`/own/p2p/${id}`] } })
}

const WITHOUT_IPFS: PeerResponse = toResponse({ ipfs: null, ipfsError: 'it starts' })

/** Nodes with their tunnels. The id of a node begins with the name of its member. */
function tunnelsTo(...ids: string[]): IpfsSibling[] {
  return ids.map((id) => ({ id, addresses: [`/own/p2p/${id}`], tunnel: `/tunnel/${memberOf(id.slice(0, 1)).peerId}` }))
}

describe('watchSiblings', () => {
  let consensus: SoloConsensus
  let rpc: FakeRpc
  let ipfs: FakeIpfs
  let parts: readonly Startable[]
  let restartNode: () => void
  let absent: Set<PeerId>
  let onRouteChange: (peer: PeerId) => void
  let onTunnelClose: (peer: PeerId) => void

  beforeEach(async () => {
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'performance'] })
    consensus = await startConsensus()
    consensus.members.push(a, b, c)
    rpc = new FakeRpc()
    ipfs = new FakeIpfs()
    absent = new Set()
    rpc.respond(a.peerId, INFO, () => withIpfs('a'))
    rpc.respond(b.peerId, INFO, () => withIpfs('b'))
    rpc.respond(c.peerId, INFO, () => withIpfs('c'))
  })

  afterEach(async () => {
    await stop()
    vi.useRealTimers()
    expect(consensus.listenerCount, 'every listener is gone').toBe(0)
  })

  function start(): void {
    const listeners = { route: [] as (typeof onRouteChange)[], tunnel: [] as (typeof onTunnelClose)[] }
    onRouteChange = (peer) => listeners.route.forEach((listener) => listener(peer))
    onTunnelClose = (peer) => listeners.tunnel.forEach((listener) => listener(peer))
    const store = { instance: '' } as { instance: string } & NonNullable<IpfsWatch['store']>
    const checkListeners = new Set<() => void>()
    const onCheck = (listener: () => void): (() => void) => {
      checkListeners.add(listener)
      return () => checkListeners.delete(listener)
    }
    restartNode = () => {
      store.instance += '+'
      for (const listener of checkListeners) listener()
    }
    const components = withReports({
      consensus,
      rpc,
      ipfs,
      connections: {
        route: (peer: PeerId) => (absent.has(peer) ? null : ({ kind: 'relayed', relay: a.peerId } as const)),
        onRouteChange: (listener: typeof onRouteChange) => void listeners.route.push(listener),
      },
      tunnels: {
        entrance: async (peer: PeerId) => `/tunnel/${peer}`,
        onClose: (listener: typeof onTunnelClose) => void listeners.tunnel.push(listener),
      },
      watch: { store, onCheck, health: async () => ({ identity: await ipfs.id() }) },
      ipfsConnections: { check: async () => {} },
      logger: silentLogger,
    })
    parts = [watchSiblings(components, a.peerId), watchMembers(components, a.peerId)]
    for (const part of parts) void part.start()
  }

  async function stop(): Promise<void> {
    await Promise.all(parts.map((part) => part.stop()))
  }

  function changeMembers(...members: (typeof a)[]): void {
    consensus.members.splice(0, Infinity, ...members)
    consensus.emit('membership:change', { index: 2, membership: { ...NO_MEMBERS, members } })
  }

  /** Runs everything that needs no timer. */
  async function settle(): Promise<void> {
    await vi.advanceTimersByTimeAsync(0)
  }

  it('sends the tunnels to all other peers to the IPFS node, and asks each member once', async () => {
    start()
    await settle()

    expect(ipfs.siblings).toEqual(tunnelsTo('b', 'c'))
    expect(rpc.calls).toEqual([a, b, c].map(({ peerId }) => `${peerId} ${INFO.name}`))
  })

  it('lets the members ask for its report after its start, and when it has another IPFS node', async () => {
    start()
    await vi.advanceTimersByTimeAsync(SETTLED_MS)
    ipfs.id = async () => ({ id: 'new', addresses: [] })
    await vi.advanceTimersByTimeAsync(SEARCHING_MS)

    expect(rpc.requests).toMatchObject(
      [false, true, true, false, false, false, true, true].map((askBack) => ({ askBack })),
    )
  })

  it('an absent member causes no further requests, and is asked at once when it has a connection', async () => {
    absent.add(c.peerId)
    rpc.respond(c.peerId, INFO, () => Promise.reject(new Error('peer-c is off')))
    start()
    await vi.advanceTimersByTimeAsync(SETTLED_MS - 1)
    const before = rpc.calls.length
    rpc.respond(c.peerId, INFO, () => withIpfs('c'))
    onRouteChange(c.peerId)
    await settle()

    expect([before, rpc.calls.length]).toEqual([3, 4])
    expect(ipfs.siblings).toEqual(tunnelsTo('b', 'c'))
  })

  it('after the end of a tunnel, the IPFS node gets the addresses at once, even while another member is slow', async () => {
    rpc.respond(c.peerId, INFO, async () => await new Promise<never>(() => undefined))
    start()
    await settle()
    await ipfs.setSiblings([])
    onTunnelClose(b.peerId)
    await settle()

    expect(ipfs.siblings).toEqual(tunnelsTo('b'))
  })

  it('a member that does not answer is asked again soon, and the addresses of the others are used meanwhile', async () => {
    rpc.respond(b.peerId, INFO, () => {
      throw new Error('peer-b cannot be reached')
    })
    start()
    await settle()
    const before = ipfs.siblings
    rpc.respond(b.peerId, INFO, () => withIpfs('b'))
    await vi.advanceTimersByTimeAsync(SEARCHING_MS)

    expect(before).toEqual(tunnelsTo('c'))
    expect(ipfs.siblings).toEqual(tunnelsTo('b', 'c'))
  })

  it('a member whose IPFS node does not run yet is asked again soon', async () => {
    rpc.respond(c.peerId, INFO, () => WITHOUT_IPFS)
    start()
    await settle()
    const before = ipfs.siblings
    rpc.respond(c.peerId, INFO, () => withIpfs('c'))
    await vi.advanceTimersByTimeAsync(SEARCHING_MS)

    expect(before).toEqual(tunnelsTo('b'))
    expect(ipfs.siblings).toEqual(tunnelsTo('b', 'c'))
  })

  it('after all members have answered, they are asked again later, and new addresses are used', async () => {
    start()
    await settle()
    rpc.respond(c.peerId, INFO, () => withIpfs('c2'))
    await vi.advanceTimersByTimeAsync(SETTLED_MS - 1)
    const before = rpc.calls.length
    await vi.advanceTimersByTimeAsync(1)

    expect(before).toBe(3)
    expect(ipfs.siblings).toEqual(tunnelsTo('b', 'c2'))
  })

  it('an IPFS node that has restarted gets the addresses at once', async () => {
    start()
    await settle()
    await ipfs.setSiblings([])
    restartNode()
    await settle()

    expect(ipfs.siblings).toEqual(tunnelsTo('b', 'c'))
  })

  it('the addresses of a member stay known while it does not answer', async () => {
    start()
    await settle()
    rpc.respond(c.peerId, INFO, () => {
      throw new Error('peer-c restarts')
    })
    await vi.advanceTimersByTimeAsync(SETTLED_MS)

    expect(rpc.calls).toHaveLength(6)
    expect(ipfs.siblings).toEqual(tunnelsTo('b', 'c'))
  })

  it('after a change of the membership, a new member is asked at once and a removed one is forgotten', async () => {
    const d = memberOf('d')
    rpc.respond(d.peerId, INFO, () => withIpfs('d'))
    start()
    await settle()
    changeMembers(a, b, d)
    await settle()

    expect(ipfs.siblings).toEqual(tunnelsTo('b', 'd'))
  })

  it('a change of the membership during a round is not lost', async () => {
    const d = memberOf('d')
    rpc.respond(d.peerId, INFO, () => withIpfs('d'))
    const slow = Promise.withResolvers<PeerResponse>()
    rpc.respond(c.peerId, INFO, async () => await slow.promise)
    start()
    await settle()
    changeMembers(a, b, c, d)
    slow.resolve(withIpfs('c'))
    await settle()

    expect(ipfs.siblings).toEqual(tunnelsTo('b', 'c', 'd'))
  })

  it('stop() ends a round that waits for a response, and sends nothing to the IPFS node afterwards', async () => {
    rpc.respond(b.peerId, INFO, async () => await new Promise<never>(() => undefined))
    start()
    await settle()
    await stop()
    await ipfs.setSiblings(tunnelsTo('before'))
    await vi.advanceTimersByTimeAsync(SETTLED_MS)

    expect(rpc.calls).toHaveLength(3)
    expect(ipfs.siblings).toEqual(tunnelsTo('before'))
  })
})
