import {
  type Cluster,
  DEFAULT_PIN_OPTIONS,
  InvalidRequestError,
  NotAdmittedError,
  type PeerId,
  type PinListOptions,
  type PinRequest,
  type Rpc,
  type RpcMethod,
  silentLogger,
} from '@pinset/interface'
import { PrivateContent } from '@pinset/privacy'
import type { BulkRpc } from '@pinset/tunnel'
import { CID } from 'multiformats/cid'
import { describe, expect, it } from 'vitest'

import type { ClusterComponents } from '../../cluster/src/components.ts'
import { createCluster } from '../../cluster/src/create-cluster.ts'
import { IpfsConnections } from '../../members/src/ipfs/ipfs-connections.ts'
import { IpfsWatch } from '../../members/src/ipfs/ipfs-watch.ts'
import { FakeIpfs } from '../../members/test/support/fake-ipfs.ts'
import { cidOf, memberOf, toResponse, withReports } from '../../members/test/support/samples.ts'
import { startConsensus } from '../../members/test/support/solo-consensus.ts'
import { Allocator } from '../../placement/src/allocator/allocator.ts'
import { Pool } from '../../placement/src/pool/pool.ts'
import { PoolContent } from '../../placement/src/pool/reading/pool-content.ts'
import { DENY_EXTENSION } from '../../privacy/src/deny/deny-table.ts'
import { VisibilityGate } from '../../privacy/src/gate/visibility-gate.ts'
import { CopyReporter } from '../../privacy/src/provenance/copy-reporter.ts'
import { VirtualClock } from '../../replica/test/support/virtual-clock.ts'
import { PinTracker } from '../../tracker/src/pin-tracker.ts'
import { createInvitations } from '../src/auth/invitations.ts'
import { createToken } from '../src/auth/tokens.ts'
import { USER_EXTENSION } from '../src/auth/user-table.ts'
import { ClusterUsers } from '../src/auth/users.ts'
import { Counters } from '../src/metrics/counters.ts'

const SELF = '12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN' as PeerId
const NEWCOMER = '12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp' as PeerId
const ADDRESS = `/ip4/127.0.0.1/tcp/9096/p2p/${NEWCOMER}`
const ANSWER = toResponse({ name: 'fourth', addresses: [ADDRESS] })

/** A new peer that refuses some questions before it answers. */
async function peerWithNewcomer(
  refusals: number,
  newcomerWaitMs = 5_000,
): Promise<{ peer: Cluster; asked: () => number }> {
  let asked = 0
  const rpc: Rpc = {
    async call<Request, Response>(_peer: PeerId, _method: RpcMethod<Request, Response>): Promise<Response> {
      asked += 1
      if (asked <= refusals) throw new NotAdmittedError('cluster ids differ: (none yet), abcd')
      return ANSWER as Response
    },
    callAddress: () => Promise.reject(new Error('not asked')),
    handle: () => () => {},
  }
  const consensus = await startConsensus({ extensions: [DENY_EXTENSION, USER_EXTENSION] })
  consensus.addPeer = async () => {
    consensus.members.push({ ...memberOf('fourth'), peerId: NEWCOMER, addresses: [ADDRESS] })
    return { peerId: NEWCOMER, revision: consensus.revision }
  }

  const ipfs = new FakeIpfs()
  const watch = new IpfsWatch({ ipfs, logger: silentLogger })
  const tracker = new PinTracker(
    {
      consensus,
      ipfs,
      watch,
      rpc,
      logger: silentLogger,
      reporter: new CopyReporter({ consensus, ipfs, logger: silentLogger }),
    },
    { directory: 'never opened', concurrency: 1, isAllocatedHere: () => true },
  )
  const { reports } = withReports({ consensus, rpc })
  const allocator = new Allocator(
    { consensus, reports, rpc, clock: new VirtualClock(), logger: silentLogger },
    { repinAfterMs: 1 },
  )
  const secret = { renew: () => Promise.reject(new Error('not asked')), save: async () => {} }
  const users = new ClusterUsers(consensus, createToken(), await consensus.unapplied())
  const dialer = {
    listenAddresses: () => [],
    connectionReports: () => new Map(),
  } as unknown as ClusterComponents['dialer']
  const init = { peerId: SELF, name: 'first', tags: {}, version: '1', newcomerWaitMs }
  const privateContent = new PrivateContent({ consensus, reports, rpc }, { isKeptHere: false })
  const bulk = {} as BulkRpc
  const content = new PoolContent({ consensus, ipfs, reports, watch, rpc, bulk })
  const parts = { consensus, allocator, bulk, content, ipfs, privateContent, reports, rpc, tracker, watch }
  return {
    peer: createCluster(
      {
        consensus,
        users,
        invitations: createInvitations(consensus, () => []),
        secret,
        allocator,
        freeLogBytes: async () => 1e12,
        tracker,
        ipfs,
        content,
        pool: new Pool({ ...parts, logger: silentLogger }, SELF),
        privateContent,
        gate: new VisibilityGate({ consensus, pinLog: consensus, ipfs, rpc, privateContent, tracker }),
        publicContent: { parentOf: async () => undefined, search: async () => [] },
        watch,
        ipfsConnections: new IpfsConnections({ ipfs, dialer, logger: silentLogger }, init),
        reports,
        counters: new Counters(),
        metrics: async () => '',
        featureProblems: () => [],
        backups: { status: undefined, create: async function* () {} },
        rpc,
        logger: silentLogger,
        dialer,
      },
      init,
    ),
    asked: () => asked,
  }
}

describe('createCluster', () => {
  it('setReplication() refuses factors with which nothing could be pinned', async () => {
    const { peer } = await peerWithNewcomer(0)
    await peer.addPeer(ADDRESS)
    await expect(peer.setReplication({ min: 1, max: 3 })).resolves.toHaveProperty('revision')
    await expect(peer.setReplication({ min: 2, max: 3 })).rejects.toThrow(/has only 1 peer,/)
    await expect(peer.setReplication({ min: 0, max: 1 })).rejects.toThrow(InvalidRequestError)
    await expect(peer.setReplication({ min: -1, max: 1 })).rejects.toThrow(InvalidRequestError)
  })

  it('checkPinOptions() refuses a pin that needs more peers than there are, so that nobody uploads in vain', async () => {
    const { peer } = await peerWithNewcomer(0)
    await peer.addPeer(ADDRESS)
    expect(() => peer.checkPinOptions({ ...DEFAULT_PIN_OPTIONS, replicationFactorMin: 1 })).not.toThrow()
    expect(() =>
      peer.checkPinOptions({ ...DEFAULT_PIN_OPTIONS, replicationFactorMin: 2, replicationFactorMax: 2 }),
    ).toThrow(/has only 1 peer,/)
  })

  it('status() and statusAll() with local do not ask the other members', async () => {
    const { peer, asked } = await peerWithNewcomer(0)
    await peer.addPeer(ADDRESS)
    const [before, cid] = [asked(), cidOf('one')]
    expect((await peer.status(cid, { local: true })).peers).toEqual([])
    expect(await Array.fromAsync(peer.statusAll({ cids: [cid], local: true }))).toMatchObject([{ peers: [] }])
    expect(asked()).toBe(before)
    expect((await peer.status(cid)).peers).toMatchObject([{ peerId: NEWCOMER }])
  })

  it('pinMany() compares the pinset with one list at a time', async () => {
    const { peer } = await peerWithNewcomer(0)
    const cid = CID.parse('bafkreigks6arfsq3xxfpvqrrwonchxcnu6do76auprhhfomao6c273sixm')
    const list = async function* (end: Promise<void> = Promise.resolve()): AsyncGenerator<PinRequest> {
      yield { ...DEFAULT_PIN_OPTIONS, cid }
      await end
    }
    const recorded = async (requests: AsyncIterable<PinRequest>, options?: PinListOptions): Promise<number> => {
      let last = 0
      for await (const progress of peer.pinMany(requests, options)) last = progress.recorded
      return last
    }
    const replace = (requests: AsyncIterable<PinRequest>): Promise<number> => recorded(requests, { replace: true })
    const { promise, resolve } = Promise.withResolvers<void>()
    const first = replace(list(promise))
    for (const options of [{ replace: true }, { dryRun: true }]) {
      await expect(recorded(list(), options)).rejects.toThrow(/^another list is compared/u)
    }
    expect(await recorded(list())).toBe(1)
    resolve()
    await first
    expect(await replace(list())).toBe(1)
  })

  it('addPeer() asks a new peer again that does not know its cluster yet', async () => {
    const { peer, asked } = await peerWithNewcomer(2)
    expect(await peer.addPeer(ADDRESS)).toMatchObject({ id: NEWCOMER, name: 'fourth', version: '1', error: '' })
    expect(asked()).toBe(3)
  })

  it('addPeer() returns the known data if the new peer does not answer in time, because it is a member anyway', async () => {
    const { peer } = await peerWithNewcomer(Number.POSITIVE_INFINITY, 20)
    expect(await peer.addPeer(ADDRESS)).toMatchObject({ id: NEWCOMER, name: 'fourth', addresses: [ADDRESS], error: '' })
  })

  it('addPeer() stops asking when the signal of the request is aborted', async () => {
    const { peer, asked } = await peerWithNewcomer(Number.POSITIVE_INFINITY)
    expect(await peer.addPeer(ADDRESS, { signal: AbortSignal.abort() })).toMatchObject({ id: NEWCOMER, error: '' })
    expect(asked()).toBe(1)
  })
})
