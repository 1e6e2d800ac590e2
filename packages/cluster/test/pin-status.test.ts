import type { GlobalPinInfo, Member, PeerId, PinStatus, StatusFilter } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'

import {
  INFO,
  MAX_CIDS_PER_REQUEST,
  MAX_UNFINISHED,
  type PinInfoResponse,
  STATUS,
  UNFINISHED,
} from '../../members/src/calls/methods.ts'
import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { cidOf, memberOf, pinOf, toResponse as infoOf, withReports } from '../../members/test/support/samples.ts'
import { type SoloConsensus, startConsensus } from '../../members/test/support/solo-consensus.ts'
import { listStatuses, type StatusComponents } from '../src/status/pin-status.ts'

type UnfinishedRequest = ReturnType<typeof UNFINISHED.request.decode>

const [a, b, c] = [memberOf('a'), memberOf('b'), memberOf('c')]

function toResponse(status: PinStatus): PinInfoResponse {
  return { status, timestampMs: 7, error: '', attemptCount: 0, ipfsPeerId: 'ipfs', ipfsAddresses: [] }
}

describe('listStatuses()', () => {
  let consensus: SoloConsensus
  let rpc: FakeRpc
  let components: StatusComponents

  async function all(filter: StatusFilter = {}, members?: readonly Member[]): Promise<GlobalPinInfo[]> {
    const infos: GlobalPinInfo[] = []
    for await (const info of listStatuses(components, filter, members)) infos.push(info)
    return infos
  }

  async function one(cid: CID, members?: readonly Member[]): Promise<GlobalPinInfo> {
    return (await all({ cids: [cid] }, members)).at(0) as GlobalPinInfo
  }

  /** The statuses of one pin, in the order of the members. */
  function statuses(info: GlobalPinInfo | undefined): readonly string[] {
    return info?.peers.map(({ status }) => status) ?? []
  }

  function texts(infos: readonly GlobalPinInfo[]): readonly string[] {
    return infos.map(({ cid }) => cid.toString())
  }

  beforeEach(async () => {
    consensus = await startConsensus()
    consensus.members.push(a, b, c)
    rpc = new FakeRpc()
    for (const { peerId } of consensus.members) {
      rpc.respond(peerId, STATUS, ({ cids }) => cids.map(() => toResponse('pinned')))
      rpc.respond(peerId, UNFINISHED, () => [])
      // This revision means that the member may have missed changes. So it is asked about all pins.
      rpc.respond(peerId, INFO, () => infoOf({ pins: { byStatus: { pin_queued: 1 }, arrivingBytes: 0 }, revision: 0 }))
    }
    components = withReports({ consensus, rpc })
  })

  afterEach(() => {
    expect(consensus.openViews, 'every view is closed').toBe(0)
  })

  it('one() combines the responses of all members with the data in the pinset', async () => {
    const pin = pinOf('one', { name: 'the name', metadata: { key: 'value' }, allocations: [b.peerId] })
    await consensus.put(pin)
    rpc.respond(b.peerId, STATUS, () => [{ ...toResponse('pinning'), progress: { blocks: 3, bytes: 99 } }])
    const info = await one(pin.cid)

    expect(info).toMatchObject({
      revision: consensus.revision,
      name: 'the name',
      createdMs: 1_000,
      metadata: { key: 'value' },
    })
    expect(info.allocations).toEqual([b.peerId])
    expect(info.peers.map(({ peerId, peerName, status }) => [peerId, peerName, status])).toEqual([
      [a.peerId, 'a', 'pinned'],
      [b.peerId, 'b', 'pinning'],
      [c.peerId, 'c', 'pinned'],
    ])
    expect(info.peers[1]?.progress).toEqual({ blocks: 3, bytes: 99 })
  })

  it('one() does not show a new pin as unpinned on members that do not know it yet', async () => {
    await consensus.put(pinOf('one', { allocations: [b.peerId] }))
    for (const { peerId } of [b, c]) rpc.respond(peerId, STATUS, () => [toResponse('unpinned')])

    expect(statuses(await one(cidOf('one')))).toEqual(['pinned', 'pin_queued', 'remote'])
  })

  it('one() also works for a CID that is not in the pinset', async () => {
    rpc.respond(c.peerId, STATUS, () => [toResponse('unpin_error')])
    const info = await one(cidOf('gone'))

    expect(info).toMatchObject({ name: '', allocations: [], metadata: {} })
    expect(statuses(info)).toEqual(['pinned', 'pinned', 'unpin_error'])
  })

  it('one() reports a member by its name if it does not answer, or does not answer for this CID', async () => {
    await consensus.put(pinOf('one'))
    rpc.respond(b.peerId, STATUS, () => {
      throw new Error('peer-b cannot be reached: nobody listens at /ip4/10.0.0.2/tcp/9096/p2p/peer-b')
    })
    rpc.respond(c.peerId, STATUS, () => [])
    const info = await one(cidOf('one'))

    expect(statuses(info)).toEqual(['pinned', 'cluster_error', 'cluster_error'])
    expect(info.peers.map(({ error }) => error)).toEqual([
      '',
      'b cannot be reached: nobody listens at /ip4/10.0.0.2/tcp/9096/p2p/peer-b',
      'the peer did not answer for this CID',
    ])
  })

  it('asks only the given members', async () => {
    await consensus.put(pinOf('one'))
    const info = await one(cidOf('one'), [a])
    const infos = await all({}, [a])

    expect(info.peers.map(({ peerId }) => peerId)).toEqual([a.peerId])
    expect(infos.map(({ peers }) => peers.length)).toEqual([1])
    expect(new Set(rpc.calls.map((call) => call.split(' ')[0]))).toEqual(new Set([a.peerId]))
  })

  it('all() reads the pinset page by page, and returns each pin once and in order, with its own answers', async () => {
    const count = 2 * MAX_CIDS_PER_REQUEST + 1
    const pins = Array.from({ length: count }, (_, position) => pinOf(`pin ${position}`))
    await consensus.putAll(pins)
    const marked = (cid: CID): PinInfoResponse => ({ ...toResponse('pinned'), error: cid.toString() })
    rpc.respond(b.peerId, STATUS, ({ cids }) => cids.map(marked))
    const infos = await all()

    const sorted = pins.map(({ cid }) => cid).toSorted((x, y) => Buffer.compare(x.bytes, y.bytes))
    expect(texts(infos)).toEqual(sorted.map((cid) => cid.toString()))
    expect(infos.map(({ peers }) => peers[1]?.error)).toEqual(texts(infos))
    expect(rpc.calls.filter((call) => call === `${b.peerId} ${STATUS.name}`)).toHaveLength(3)
  })

  it('all() ends after the last page if this page is full', async () => {
    for (let position = 0; position < MAX_CIDS_PER_REQUEST; position += 1) await consensus.put(pinOf(`${position}`))

    expect(await all()).toHaveLength(MAX_CIDS_PER_REQUEST)
    expect(rpc.calls.filter((call) => call.endsWith(STATUS.name))).toHaveLength(3)
  })

  it('all() does not ask a failed member again, and reports the reason for every pin', async () => {
    for (let position = 0; position < 4 * MAX_CIDS_PER_REQUEST + 1; position += 1) {
      await consensus.put(pinOf(`${position}`))
    }
    let asked = 0
    rpc.respond(b.peerId, STATUS, () => {
      asked += 1
      throw new Error('peer-b did not answer in time')
    })
    const infos = await all()

    // The four requests for the first page are sent together.
    expect(asked).toBe(4)
    expect(rpc.calls).not.toContain(`${b.peerId} ${UNFINISHED.name}`)
    expect(infos.every(({ peers }) => peers[1]?.error === 'b did not answer in time')).toBe(true)
    expect(new Set(infos.flatMap(({ peers }) => [peers[0]?.status, peers[2]?.status]))).toEqual(new Set(['pinned']))
  })

  it('does not list a peer that may be away and does not answer', async () => {
    consensus.members[1] = { ...b, suffrage: 'learner', mayBeAway: true }
    await consensus.put(pinOf('one'))
    expect(statuses(await one(cidOf('one')))).toEqual(['pinned', 'pinned', 'pinned'])
    rpc.respond(b.peerId, STATUS, () => {
      throw new Error('peer-b is off')
    })
    expect(statuses(await one(cidOf('one')))).toEqual(['pinned', 'pinned'])
  })

  it('all() asks a failed member again in the next listing', async () => {
    await consensus.put(pinOf('one'))
    rpc.respond(b.peerId, STATUS, () => {
      throw new Error('not now')
    })
    const [before] = await all()
    rpc.respond(b.peerId, STATUS, () => [toResponse('pinned')])
    const [after] = await all()

    expect(statuses(before)).toEqual(['pinned', 'cluster_error', 'pinned'])
    expect(statuses(after)).toEqual(['pinned', 'pinned', 'pinned'])
  })

  it('all() ends with CIDs that are unpinned but still on a member, each once, and without those that were pinned again', async () => {
    await consensus.put(pinOf('again'))
    rpc.respond(b.peerId, UNFINISHED, () => [cidOf('left'), cidOf('again')])
    rpc.respond(c.peerId, UNFINISHED, () => [cidOf('left')])
    rpc.respond(b.peerId, STATUS, ({ cids }) =>
      cids.map((cid) => toResponse(cid.equals(cidOf('left')) ? 'unpin_queued' : 'pinned')),
    )
    const infos = await all()

    expect(texts(infos)).toEqual([cidOf('again').toString(), cidOf('left').toString()])
    expect(statuses(infos[1])).toEqual(['pinned', 'unpin_queued', 'pinned'])
  })

  it('all() with statuses returns the pins that have one of them on any peer, with the statuses of all peers', async () => {
    for (const text of ['good', 'bad', 'worse']) await consensus.put(pinOf(text))
    rpc.respond(c.peerId, UNFINISHED, () => [cidOf('bad'), cidOf('worse')])
    rpc.respond(c.peerId, STATUS, ({ cids }) =>
      cids.map((cid) =>
        toResponse(cid.equals(cidOf('bad')) ? 'pin_error' : cid.equals(cidOf('worse')) ? 'unpin_error' : 'pinned'),
      ),
    )
    const infos = await all({ statuses: ['pin_error', 'unpin_error'] })

    expect(new Set(texts(infos))).toEqual(new Set([cidOf('bad').toString(), cidOf('worse').toString()]))
    expect(infos.map(({ peers }) => peers.length)).toEqual([3, 3])
  })

  it('all() with unfinished statuses reads only these pins, even if there are many others', async () => {
    const cids = Array.from({ length: MAX_UNFINISHED + 2 }, (_, at) => cidOf(`failed ${at}`))
    const sorted = cids.toSorted((x, y) => Buffer.compare(x.bytes, y.bytes))
    await consensus.put(pinOf('good'))
    const list = (every: number) => (request: UnfinishedRequest) => {
      const from = sorted.filter((_, at) => at % every === 0)
      const { after } = request
      const rest = from.filter((cid) => after === null || Buffer.compare(cid.bytes, after.bytes) > 0)
      return rest.slice(0, MAX_UNFINISHED)
    }
    rpc.respond(b.peerId, UNFINISHED, list(1))
    rpc.respond(c.peerId, UNFINISHED, list(3))
    rpc.respond(b.peerId, STATUS, ({ cids: asked }) => asked.map(() => toResponse('pin_error')))

    expect(texts(await all({ statuses: ['pin_error'] }))).toEqual(sorted.map(String))
  })

  it('all() asks a member only about unfinished pins, and about pins that it may not know yet', async () => {
    const alone = pinOf('alone', { allocations: [a.peerId] })
    for (const pin of [alone, pinOf('waiting'), pinOf('new')]) await consensus.put(pin)
    for (const { peerId } of [a, b]) rpc.respond(peerId, INFO, () => infoOf({ revision: consensus.revision - 1 }))
    rpc.respond(c.peerId, INFO, () => infoOf({ revision: consensus.revision, ipfs: null, ipfsError: 'off' }))
    rpc.respond(b.peerId, UNFINISHED, () => [cidOf('waiting')])
    const asked = new Map<PeerId, readonly string[]>()
    for (const { peerId } of consensus.members) {
      rpc.respond(peerId, STATUS, ({ cids }) => {
        asked.set(peerId, cids.map(String).toSorted())
        return cids.map(() => toResponse('pinning'))
      })
    }
    const found = new Map((await all()).map((info) => [info.cid.toString(), statuses(info)]))

    const of = (...names: readonly string[]): readonly string[] => names.map((name) => cidOf(name).toString()).sort()
    expect(Object.fromEntries(asked)).toEqual({
      [a.peerId]: of('new'),
      [b.peerId]: of('new', 'waiting'),
      [c.peerId]: of('alone', 'new', 'waiting'),
    })
    expect(found.get(alone.cid.toString())).toEqual(['pinned', 'remote', 'pinning'])
    expect(found.get(cidOf('waiting').toString())).toEqual(['pinned', 'pinning', 'pinning'])
  })

  it('all() does not read the whole pinset for a status that no pin has', async () => {
    for (const text of ['good', 'bad']) await consensus.put(pinOf(text))
    rpc.respond(c.peerId, INFO, () => infoOf({ pins: { byStatus: { pinned: 1, pin_error: 1 }, arrivingBytes: 0 } }))
    rpc.respond(c.peerId, UNFINISHED, () => [cidOf('bad')])
    rpc.respond(c.peerId, STATUS, ({ cids }) => cids.map(() => toResponse('pin_error')))

    const views = vi.spyOn(consensus, 'state')
    expect(await all({ statuses: ['pin_error', 'unexpectedly_unpinned', 'cluster_error'] })).toHaveLength(1)
    // This view only names the allocated peers. Each page of pins would open another.
    expect(views).toHaveBeenCalledOnce()
  })

  it('all() with "pinned" reads no pins if no member has one, even if there are many', async () => {
    await consensus.put(pinOf('one'))
    expect(await all({ statuses: ['pinned'] })).toEqual([])
    expect(rpc.calls.filter((call) => call.endsWith(STATUS.name))).toEqual([])

    rpc.respond(b.peerId, INFO, () => infoOf({ pins: { byStatus: { pinned: 1 }, arrivingBytes: 0 } }))
    expect(await all({ statuses: ['pinned'] })).toHaveLength(1)
  })

  it('all() with cluster_error returns every pin if a member does not answer', async () => {
    for (const text of ['one', 'two']) await consensus.put(pinOf(text))
    rpc.respond(b.peerId, INFO, () => {
      throw new Error('peer-b has stopped')
    })
    expect(await all({ statuses: ['pin_error', 'cluster_error'] })).toHaveLength(2)
    expect(await all({ statuses: ['pin_error'] })).toHaveLength(0)
  })

  it('all() with CIDs returns only these, in their order, and limits the size of each request', async () => {
    const cids = Array.from({ length: MAX_CIDS_PER_REQUEST + 2 }, (_, position) => cidOf(`asked ${position}`))
    await consensus.put(pinOf('asked 0', { name: 'known' }))
    await consensus.put(pinOf('not asked'))
    const infos = await all({ cids })

    expect(texts(infos)).toEqual(cids.map((cid) => cid.toString()))
    expect(infos.map(({ name }) => name).filter((name) => name !== '')).toEqual(['known'])
    expect(rpc.requests.map((request) => (request as { cids: CID[] }).cids.length).toSorted((x, y) => x - y)).toEqual([
      2, 2, 2, 128, 128, 128,
    ])
  })

  it('all() of an empty pinset returns nothing, and asks no member about pins', async () => {
    expect(await all()).toEqual([])
    expect(rpc.calls.filter((call) => call.endsWith(STATUS.name))).toEqual([])
  })

  it('all() does not ask about unfinished CIDs that are all pinned again', async () => {
    const pin = pinOf('again')
    await consensus.put(pin)
    rpc.respond(b.peerId, UNFINISHED, () => [pin.cid])
    await all()

    expect(rpc.calls.filter((call) => call === `${b.peerId} ${STATUS.name}`)).toHaveLength(1)
  })
})
