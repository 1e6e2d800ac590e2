import type { Pin } from '@pinset/interface'
import { allocationsOf, toPlacement } from '@pinset/model'
import * as fc from 'fast-check'
import { describe, expect, it } from 'vitest'

import { Rebalancer } from '../src/allocator/rebalance.ts'
import { pinOf } from './fakes/samples.ts'

const PIN_BYTES = 1e9
const CAPACITY_BYTES = 50 * PIN_BYTES

function countPins(pins: readonly Pin[], peerId: string): number {
  return pins.filter((pin) => allocationsOf(pin).includes(peerId)).length
}

/** Places equal pins on these holders, and rebalances them over equal disks. Returns the number of pins on each disk. */
async function rebalance(peerIds: readonly string[], holders: readonly (readonly string[])[]): Promise<number[]> {
  const pins = holders.map((allocations, at) =>
    pinOf(`${at}`, {
      bytes: PIN_BYTES,
      replicationFactorMin: allocations.length,
      replicationFactorMax: allocations.length,
      placement: toPlacement({ allocations }),
    }),
  )
  const candidates = peerIds.map((peerId) => {
    const loadBytes = countPins(pins, peerId) * PIN_BYTES
    const space = { capacityBytes: CAPACITY_BYTES, loadBytes, freeBytes: CAPACITY_BYTES - loadBytes }
    return { peerId, name: peerId, tags: {}, problem: null, isLost: false, ...space }
  })

  const rebalancer = new Rebalancer(candidates)
  for (const pin of pins) rebalancer.add(pin)
  await rebalancer.plan()

  const moved = pins.map((pin) => {
    const allocations = rebalancer.allocationsOf(pin) ?? allocationsOf(pin)
    return { ...pin, placement: toPlacement({ allocations }) }
  })
  return peerIds.map((peerId) => countPins(moved, peerId))
}

describe('Rebalancer', () => {
  it('fills two peers that join together', async () => {
    const holders = Array.from({ length: 10 }, () => ['a', 'b'])

    expect(await rebalance(['a', 'b', 'c', 'd'], holders)).toEqual([5, 5, 5, 5])
  })

  it('leaves equal disks at most one pin apart, wherever the pins were', async () => {
    const peerIds = ['a', 'b', 'c', 'd', 'e', 'f']
    const placements = fc.array(fc.subarray(peerIds, { minLength: 1, maxLength: 3 }), { maxLength: 18 })

    await fc.assert(
      fc.asyncProperty(placements, async (holders) => {
        const counts = await rebalance(peerIds, holders)

        expect(Math.max(...counts) - Math.min(...counts)).toBeLessThanOrEqual(1)
        expect(counts.reduce((sum, count) => sum + count)).toBe(holders.flat().length)
      }),
    )
  })

  it('balances six names whose fullest disks share most of them', async () => {
    const holders = ['ab', 'ac', 'bc', 'bc', 'bc', 'bc'].map((peers) => peers.split(''))

    expect(await rebalance(['a', 'b', 'c', 'd'], holders)).toEqual([3, 3, 3, 3])
  })
})
