import { type Pin, silentLogger } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { pinOf } from './fakes/samples.ts'
import {
  becomes,
  consensus,
  eventually,
  ipfs,
  startTracker,
  stopTracker,
  tracker,
  useTracker,
} from './tracker-fixture.ts'

useTracker()

/** A pin that somebody else has made on the IPFS node. */
function foreign(text: string, name = ''): Pin {
  const pin = pinOf(text)
  ipfs.pinned.set(pin.cid.toString(), { cid: pin.cid, mode: 'recursive', isOwn: false, isUpload: false })
  ipfs.names.set(pin.cid.toString(), name)
  return pin
}

async function adopt(...pins: readonly Pin[]): Promise<number> {
  const cids = pins.map(({ cid }) => cid)
  return (await tracker.adopt(cids, 0, new AbortController().signal)).length
}

async function record(...pins: readonly Pin[]): Promise<void> {
  for (const pin of pins) consensus.put(pin)
  for (const pin of pins) await becomes(pin, 'pinned')
}

async function remove(...pins: readonly Pin[]): Promise<void> {
  for (const { cid } of pins) consensus.remove(cid)
  for (const pin of pins) await becomes(pin, 'unpinned')
}

const isPinned = ({ cid }: Pin): boolean => ipfs.pinned.has(cid.toString())

describe('PinTracker: adopted pins', () => {
  it('removes an adopted pin, keeps all other pins, and logs that they keep content', async () => {
    const warnings: string[] = []
    await startTracker({}, { ...silentLogger, warn: (message) => void warnings.push(message) })
    const [listed, named, unlisted, unrecorded] = [foreign('a'), foreign('b', 'mine'), foreign('c'), foreign('d')]
    const deeper = { ...foreign('e'), mode: 'direct' as const }
    await record(listed, named, unlisted, deeper)
    expect(await adopt(listed, named, unrecorded, deeper)).toBe(1)
    await record(unrecorded)
    await remove(listed, named, unlisted, unrecorded, deeper)
    expect([listed, named, unlisted, unrecorded, deeper].map(isPinned)).toEqual([false, true, true, true, true])
    expect(warnings).toHaveLength(4)
    expect(warnings.join()).toContain(`ipfs pin rm ${named.cid.toString()}`)
  })

  it('keeps a pin that a user has named, or has made again after its removal', async () => {
    await startTracker()
    const [named, again] = [foreign('a'), foreign('b')]
    await record(named, again)
    await adopt(named, again)
    foreign('a', 'mine')
    await remove(named, again)
    await record(foreign('b'))
    await remove(again)
    expect([named, again].map(isPinned)).toEqual([true, true])
  })

  it('removes an adopted pin that has left the pinset while the peer was down', async () => {
    await startTracker()
    const [removed, kept] = [foreign('a'), foreign('b')]
    await record(removed, kept)
    await adopt(removed, kept)
    await stopTracker()
    consensus.remove(removed.cid)
    await startTracker()
    await eventually(() => expect(isPinned(removed)).toBe(false))
    expect(isPinned(kept)).toBe(true)
  })

  it.each(['Kubo', 'cluster'])('keeps the unnamed pins when the peer starts with another %s', async (other) => {
    await startTracker()
    const pin = foreign('a')
    await record(pin)
    await adopt(pin)
    await stopTracker()
    const status = consensus.status.bind(consensus)
    if (other === 'Kubo') ipfs.nodeId = 'other'
    else consensus.status = () => ({ ...status(), clusterId: 'other' })
    await startTracker()
    await remove(pin)
    expect(isPinned(pin)).toBe(true)
  })
})
