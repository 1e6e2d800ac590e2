import { describe, expect, it } from 'vitest'

import type { Checkpoint } from '../../src/driver/checkpoints.ts'
import { findDifference, indexOfMajorityAgainst } from '../../src/peers/compare.ts'
import { peer } from '../support/samples.ts'

function at(index: number, digest: number): Checkpoint {
  return { index, head: new Uint8Array(32).fill(9), digest: new Uint8Array(32).fill(digest) }
}

function told(name: string, checkpoints: readonly Checkpoint[], isVoter = true) {
  return { peerId: peer(name), isVoter, checkpoints }
}

describe('findDifference', () => {
  it('compares at equal indices only, head and digest', () => {
    expect(findDifference([at(1024, 1), at(1030, 2)], [at(1024, 1), at(1040, 9)])).toBeNull()
    expect(findDifference([at(1024, 1), at(2048, 2)], [at(1024, 1), at(2048, 3)])).toBe(2048)
    const otherHead = { ...at(1024, 1), head: new Uint8Array(32) }
    expect(findDifference([at(1024, 1)], [otherHead])).toBe(1024)
  })
})

describe('indexOfMajorityAgainst', () => {
  const own = [at(1024, 1), at(2048, 2)]

  it('finds an index at which a majority of the voters agree on another state', () => {
    expect(indexOfMajorityAgainst(own, [told('b', [at(2048, 7)]), told('c', [at(2048, 7)])], 3)).toBe(2048)
  })

  it('finds nothing without a majority: one other peer, two that differ, learners, or agreement', () => {
    expect(indexOfMajorityAgainst(own, [told('b', [at(2048, 7)])], 3)).toBeNull()
    expect(indexOfMajorityAgainst(own, [told('b', [at(2048, 7)]), told('c', [at(2048, 8)])], 3)).toBeNull()
    expect(indexOfMajorityAgainst(own, [told('b', [at(2048, 7)]), told('c', [at(2048, 7)], false)], 3)).toBeNull()
    expect(indexOfMajorityAgainst(own, [told('b', [at(2048, 7)])], 2)).toBeNull()
    expect(indexOfMajorityAgainst(own, [told('b', own), told('c', own)], 3)).toBeNull()
  })
})
