import { type GlobalPinInfo, type PeerId, PeerUnreachableError, type RemovalProgress } from '@pinset/interface'
import { Readable } from 'node:stream'
import { beforeEach, describe, expect, it, vi } from 'vitest'

import {
  INFO,
  OPEN_COPIES,
  type OpenCopy,
  type PinInfoResponse,
  STATUS,
  UNFINISHED,
  VERIFY_COPIES,
} from '../../members/src/calls/methods.ts'
import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { cidOf, memberOf, pinOf, toResponse, withReports } from '../../members/test/support/samples.ts'
import { type SoloConsensus, startConsensus } from '../../members/test/support/solo-consensus.ts'
import { LEAVE } from '../src/allocator/calls.ts'
import { movePinsAway } from '../src/departure/move-pins-away.ts'

const [leader, leaving] = [memberOf('leader'), memberOf('leaving')]

describe('movePinsAway', () => {
  let consensus: SoloConsensus
  let rpc: FakeRpc
  let failedPins: GlobalPinInfo[]
  const nothing = { pins: 0, revision: 1, problem: '' }

  beforeEach(async () => {
    consensus = await startConsensus()
    consensus.members.push(leader, leaving)
    rpc = new FakeRpc()
    failedPins = []
    rpc.respond(leader.peerId, LEAVE, () => nothing)
    rpc.respond(leaving.peerId, INFO, () => toResponse())
    rpc.respond(leader.peerId, VERIFY_COPIES, () => statusOf('pinned'))
  })

  async function move(): Promise<readonly Partial<RemovalProgress>[]> {
    const progress: RemovalProgress[] = []
    const departures = { checkRemoval: async () => undefined }
    const listFailedPins = (): Readable => Readable.from(failedPins)
    const components = { consensus, departures, listFailedPins, reports: withReports({ consensus, rpc }).reports, rpc }
    for await (const left of movePinsAway(components, leaving.peerId, { pauseMs: 5 })) progress.push(left)
    return progress.map(({ checkedBytes: _checked, queuedBytes: _queued, ...counts }) => counts)
  }

  it('waits for the next leader when there is none, or when the leader fails', async () => {
    vi.spyOn(consensus, 'leader').mockReturnValueOnce(null)
    const responses = [() => Promise.reject(new PeerUnreachableError('gone')), () => nothing]
    rpc.respond(leader.peerId, LEAVE, () => responses.shift()?.() ?? nothing)
    await move()
    expect(rpc.calls.filter((call) => call.includes(LEAVE.name))).toHaveLength(2)
  })

  function statusOf(status: PinInfoResponse['status'], attemptCount = 0, ipfsPeerId = ''): PinInfoResponse[] {
    return [{ status, timestampMs: 1, error: '', attemptCount, ipfsPeerId, ipfsAddresses: [] }]
  }

  it('waits for the copies of a peer that misses one answer', async () => {
    const keeps = toResponse({ pins: { byStatus: { unpin_queued: 1 }, arrivingBytes: 0 } })
    const responses = [null, keeps, toResponse()]
    rpc.respond(leaving.peerId, INFO, () => responses.shift() ?? Promise.reject(new Error('busy')))
    expect(await move()).toEqual([
      { pins: 0, copies: 0 },
      { pins: 0, copies: 1 },
    ])
  })

  describe('a dead peer', () => {
    let here: PinInfoResponse['status']
    let has: OpenCopy['has']

    beforeEach(() => {
      has = 'nothing'
      rpc.respond(leaving.peerId, INFO, () => Promise.reject(new Error('off')))
      rpc.respond(leader.peerId, INFO, () => toResponse(here === 'pin_error' ? { ipfs: null, ipfsError: 'off' } : {}))
      rpc.respond(leader.peerId, OPEN_COPIES, () => ({
        ...(here !== 'pin_error' && { node: 'node' }),
        isCurrent: here !== 'pin_error',
        copies:
          here === 'pinning' || here === 'unpin_queued'
            ? [{ cid: cidOf('films'), status: here, has, hadCopy: false }]
            : [],
      }))
      rpc.respond(leader.peerId, STATUS, ({ cids }) => cids.flatMap(() => statusOf(here)))
      // Nobody else can hold the pins of the dead peer.
      rpc.respond(leader.peerId, LEAVE, () => ({ pins: 1, revision: 1, problem: 'there are too few peers' }))
    })

    it('leaves at once if another peer has the content of its pins', async () => {
      await consensus.put(pinOf('films', { allocations: [leader.peerId, leaving.peerId] }))
      here = 'pinned'
      await expect(move()).resolves.toHaveLength(2)
    })

    it.each<readonly [string, readonly PeerId[]]>([
      ['all peers hold', []],
      ['it also held', [leader.peerId, leaving.peerId]],
      ['only another peer holds', [leader.peerId]],
    ])('leaves if nobody ever had the content of a pin that %s', async (_, allocations) => {
      await consensus.put(pinOf('films', { allocations }))
      here = 'pinning'
      has = 'never-found'
      await expect(move()).resolves.toHaveLength(2)
    })

    it('stays if a pin has a size, although another peer has never found its content', async () => {
      await consensus.put(pinOf('films', { bytes: 5 }))
      here = 'pinning'
      has = 'never-found'
      await expect(move()).rejects.toThrow('only copy')
    })

    it('stays if the other peer gives up its download during the survey', async () => {
      await consensus.put(pinOf('films', { allocations: [leader.peerId, leaving.peerId] }))
      here = 'pinning'
      rpc.respond(leader.peerId, OPEN_COPIES, async () => {
        await consensus.put(pinOf('films', { allocations: [leaving.peerId] }))
        return { node: 'node', isCurrent: true, copies: [] }
      })
      await expect(move()).rejects.toThrow('only copy')
    })

    it('leaves if a former holder still has the content', async () => {
      await consensus.put(pinOf('films', { allocations: [leaving.peerId] }))
      here = 'unpin_queued'
      await expect(move()).rejects.toThrow('only copy')
      has = 'recursive'
      await expect(move()).resolves.toHaveLength(2)
    })

    it.each<readonly [string, PinInfoResponse['status'], readonly PeerId[]]>([
      ['all peers hold', 'pinning', []],
      ['another peer was copying', 'pinning', [leader.peerId]],
      ['all peers hold, while no other IPFS node works', 'pin_error', []],
      ['only the dead peer held', 'remote', [leaving.peerId]],
      ['a peer without a working IPFS node also held', 'pin_error', [leader.peerId, leaving.peerId]],
    ])(
      'stays if it may have the only copy of a pin that %s, and the message names the pin',
      async (_, status, allocations) => {
        await consensus.put(pinOf('films', { name: 'films', allocations }))
        here = status
        await expect(move()).rejects.toThrow(
          /leaving was not removed: it does not answer, and it may have the only copy of this pin: films\. Start leaving again.*--force/,
        )
      },
    )

    it('stays, and the message names each pin of the content, with its owner', async () => {
      const pin = pinOf('films', { name: 'films', allocations: [leaving.peerId] })
      await consensus.putAll([pin, { ...pin, name: 'copy', owner: 'alice' }])
      here = 'remote'
      await expect(move()).rejects.toThrow('these 2 pins: films, copy of alice.')
    })
  })

  describe('a running peer, and a pin that has failed on all peers', () => {
    beforeEach(async () => {
      await consensus.put(pinOf('films', { name: 'films' }))
      for (const { peerId } of [leader, leaving]) {
        rpc.respond(peerId, UNFINISHED, () => [cidOf('films')])
        rpc.respond(peerId, STATUS, () => statusOf('pin_error'))
      }
    })

    it('leaves if it does not have the content', async () => {
      expect(await move()).toEqual([])
    })

    it('waits if it keeps a copy of a pin that is unfinished', async () => {
      rpc.respond(leaving.peerId, STATUS, () =>
        statusOf('pin_error').map((info) => ({ ...info, keepsCopy: true as const })),
      )
      const others = [statusOf('pinning')]
      rpc.respond(leader.peerId, STATUS, () => others.shift() ?? statusOf('pinned'))
      expect(await move()).toEqual([{ pins: 0, copies: 1 }])
    })

    it('waits if it had completed the pin before its IPFS node failed', async () => {
      rpc.respond(leaving.peerId, UNFINISHED, () => [])
      const others = [statusOf('pinning')]
      rpc.respond(leader.peerId, STATUS, () => others.shift() ?? statusOf('pinned'))
      expect(await move()).toEqual([{ pins: 0, copies: 1 }])
    })
  })

  it.each([
    [{ ipfs: null, ipfsError: 'off' }, /IPFS node.*--force/u],
    [{ trackerError: 'free some disk space' }, /free some disk space.*--force/u],
  ])('says why it waits for a peer that cannot list its copies, and reports %j', async (changes, expected) => {
    const responses = [toResponse({ revision: 0, ...changes })]
    rpc.respond(leaving.peerId, INFO, () => responses.shift() ?? toResponse())
    expect((await move())[0]?.problem).toMatch(expected)
  })

  it.each([
    ['gives up if a copy that replaces the peer fails for minutes', 'unpin_queued', /run the command again.*no room/u],
    ['goes on if only a further copy fails', 'pinned', /^removed$/u],
  ] as const)('%s', async (_, ownStatus, expected) => {
    const [pin, holders] = [pinOf('film'), [memberOf('one'), memberOf('two')]]
    consensus.members.push(...holders)
    await consensus.put(pin)
    for (const { peerId } of consensus.members) {
      rpc.respond(peerId, UNFINISHED, () => (peerId === leader.peerId ? [pin.cid] : []))
      rpc.respond(peerId, STATUS, () => statusOf(peerId === leaving.peerId ? ownStatus : 'pinned', 1, peerId))
      rpc.respond(peerId, VERIFY_COPIES, () => statusOf('pinned', 1, peerId))
    }
    rpc.respond(leader.peerId, STATUS, () => statusOf('pin_error').map((info) => ({ ...info, error: 'no room' })))
    const peers = consensus.members.flatMap(({ peerId, name }) => {
      const status = peerId === leader.peerId ? 'pin_error' : peerId === leaving.peerId ? ownStatus : 'pinned'
      const error = status === 'pin_error' ? 'no room' : ''
      return statusOf(status, 1, peerId).map((info) => ({ ...info, peerId, peerName: name, error, priorityPin: false }))
    })
    failedPins.push({ cid: pin.cid, name: '', allocations: [], origins: [], createdMs: 1, metadata: {}, peers })

    let minutes = 0
    const nowMs = performance.now.bind(performance)
    using clock = vi.spyOn(performance, 'now')
    clock.mockImplementation(() => nowMs() + minutes * 60_000)
    rpc.respond(leaving.peerId, INFO, () => {
      minutes += 2
      return toResponse({ addedPins: Number(minutes < 12), revision: consensus.position().revision })
    })

    expect(await move().then(() => 'removed', String)).toMatch(expected)
  })

  it('waits until a peer has pinned what was added there', async () => {
    const responses = [toResponse({ addedPins: 1 }), toResponse()]
    rpc.respond(leaving.peerId, INFO, () => responses.shift() ?? toResponse())
    expect(await move()).toEqual([{ pins: 0, copies: 1 }])
  })

  it('does not count the copy of the leaving peer', async () => {
    await consensus.put(pinOf('films', { allocations: [leader.peerId, leaving.peerId], replicationFactorMin: 1 }))
    rpc.respond(leaving.peerId, UNFINISHED, () => [])
    rpc.respond(leaving.peerId, STATUS, () => statusOf('pinned'))
    rpc.respond(leaving.peerId, VERIFY_COPIES, () => statusOf('pinned'))
    const reported = [statusOf('pinning')]
    rpc.respond(leader.peerId, STATUS, () => reported.shift() ?? statusOf('pinned'))
    expect(await move()).toEqual([{ pins: 0, copies: 1 }])
  })

  it('waits until another peer has verified each pin that all peers hold', async () => {
    const pin = pinOf('everywhere')
    await consensus.put(pin)
    rpc.respond(leaving.peerId, UNFINISHED, () => [])
    rpc.respond(leaving.peerId, STATUS, () => statusOf('pinned'))
    const [reported, checked] = [[statusOf('pinning')], [statusOf('pin_queued')]]
    rpc.respond(leader.peerId, STATUS, () => reported.shift() ?? statusOf('pinned'))
    rpc.respond(leader.peerId, VERIFY_COPIES, () => checked.shift() ?? statusOf('pinned'))
    expect(await move()).toEqual([
      { pins: 0, copies: 1 },
      { pins: 0, copies: 0 },
    ])
  })
})
