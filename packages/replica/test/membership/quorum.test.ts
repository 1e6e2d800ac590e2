import { describe, expect, it } from 'vitest'

import { whyNeeded, whyTooOld } from '../../src/membership/quorum.ts'
import { member, peer } from '../support/samples.ts'

/** Who can be removed while these do not answer. */
function removable(voters: string, silent: string): string {
  const members = [...voters.split('').map((name) => member(name)), member('x', { suffrage: 'learner' })]
  return members
    .map(({ peerId }) => peerId)
    .filter((peerId) => whyNeeded(members, peerId, (other) => ({ reachable: !silent.includes(other) })) === null)
    .join('')
}

describe('whyNeeded', () => {
  it('keeps the voters without which nothing could be written', () => {
    expect(removable('ab', '')).toBe('abx')
    expect(removable('abc', '')).toBe('abcx')
    expect(removable('abc', 'c')).toBe('cx')
    expect(removable('abcd', 'd')).toBe('abcdx')
    expect(removable('abcde', 'e')).toBe('abcdex')
    expect(removable('abcde', 'de')).toBe('dex')
  })

  it('names the voters to start or to remove first', () => {
    const members = ['a', 'b', 'c', 'd', 'e'].map((name) => member(name, { name: `peer-${name}` }))
    expect(whyNeeded(members, peer('b'), (other) => ({ reachable: other < 'd' }))).toBe(
      'without peer-b, only 2 of 4 voters could be reached and nothing could be written. ' +
        'Start peer-d or peer-e again, or remove it first if it is gone for good',
    )
  })
})

describe('versions', () => {
  it('whyTooOld() names the members that cannot apply a version', () => {
    const members = [member('a', { name: 'zoe' }), member('b', { name: 'bob' }), member('c', { supportedVersion: 2 })]
    expect(whyTooOld(members, 1)).toBeNull()
    expect(whyTooOld(members, 2)).toMatch(/newer release on bob and zoe;/)
  })
})
