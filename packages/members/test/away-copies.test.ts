import { type Member, type PinRecord, silentLogger } from '@pinset/interface'
import { MemoryDisk } from '@pinset/storage/testing'
import { describe, expect, it, onTestFinished } from 'vitest'

import { INFO, type PeerResponse } from '../src/calls/methods.ts'
import { AwayCopies } from '../src/reports/away-copies.ts'
import { FakeRpc } from './support/fake-rpc.ts'
import { cidOf, memberOf, pinOf, toResponse, withReports } from './support/samples.ts'
import { type SoloConsensus, startConsensus } from './support/solo-consensus.ts'

const laptop: Member = { ...memberOf('laptop'), mayBeAway: true }
const ipfs = { id: 'node', addresses: [] }
const records: PinRecord[] = [
  { pin: pinOf('old', { name: 'old' }), requests: [], modifiedIndex: 10 },
  { pin: pinOf('lacking', { name: 'lacking' }), requests: [], modifiedIndex: 5 },
  { pin: pinOf('other', { name: 'other', allocations: [memberOf('nas').peerId] }), requests: [], modifiedIndex: 5 },
  { pin: pinOf('changed', { name: 'changed' }), requests: [], modifiedIndex: 11, createdIndex: 5 },
]

/** The laptop reports its copies at revision 10, and then sends these reports. Then the peer restarts. */
async function afterReports(
  ...later: Partial<PeerResponse>[]
): Promise<{ copies: AwayCopies; consensus: SoloConsensus }> {
  const components = { consensus: await startConsensus(), rpc: new FakeRpc(), environment: new MemoryDisk().mount() }
  components.consensus.members.push(laptop)
  const { reports, awayCopies } = withReports(components)
  await awayCopies.start()
  for (const changes of [{ hasOtherPins: true, lackingPins: [cidOf('lacking')], revision: 10 }, ...later]) {
    components.rpc.respond(laptop.peerId, INFO, () => toResponse({ ipfs, revision: 20, ...changes }))
    await reports.ask(laptop)
  }
  await awayCopies.stop()
  const copies = new AwayCopies({ ...components, reports, logger: silentLogger })
  onTestFinished(() => copies.stop())
  await copies.start()
  return { copies, consensus: components.consensus }
}

function claimed(copies: AwayCopies, member = laptop, revision = 20): readonly string[] {
  return records.flatMap((each) => (copies.describe(member, revision)(each).seenWithCopyMs ? each.pin.name : []))
}

describe('AwayCopies', () => {
  it('claims only pins that the member had, and that have not changed since', async () => {
    expect(claimed((await afterReports()).copies)).toEqual(['old'])
  })

  it.each([
    ['has too many pins to fetch', {}, ['old']],
    ['cannot reach its IPFS node', { ipfs: null }, ['old']],
    ['has caught up', { hasOtherPins: true }, ['old', 'lacking', 'changed']],
    ['has lost a copy', { hasOtherPins: true, lackingPins: [cidOf('old')] }, ['lacking', 'changed']],
    ['has lost many copies', { pins: { byStatus: {}, arrivingBytes: 0, missing: 500 } }, []],
    ['has another IPFS node', { ipfs: { id: 'new', addresses: [] } }, []],
  ])('follows a member that %s', async (_, report, expected) => {
    expect(claimed((await afterReports(report)).copies)).toEqual(expected)
  })

  it('claims nothing for another database of the member, on a peer that is behind it, or after a recovery', async () => {
    const { copies, consensus } = await afterReports()
    expect(claimed(copies, { ...laptop, storageId: 'new' })).toEqual([])
    expect(claimed(copies, laptop, 9)).toEqual([])
    const status = consensus.status()
    consensus.status = () => ({ ...status, epoch: status.epoch + 1 })
    expect(claimed(copies)).toEqual([])
  })
})
