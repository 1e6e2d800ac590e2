import { describe, expect, it } from 'vitest'

import type { Checkpoint } from '../../src/driver/checkpoints.ts'
import { StateVerdict } from '../../src/membership/state-verdict.ts'
import { peer } from '../support/samples.ts'

function at(index: number, digest: number, head = 9): Checkpoint {
  return { index, head: new Uint8Array(32).fill(head), digest: new Uint8Array(32).fill(digest) }
}

/** Returns a function that judges the first of some voters, and remembers its earlier calls. */
function createJudge() {
  const verdict = new StateVerdict()
  return (...voters: readonly (readonly Checkpoint[])[]) =>
    verdict.update(voters[0] ?? [], new Map(voters.map((each, nth) => [peer('abc'.charAt(nth)), each])))?.kind
}

describe('StateVerdict', () => {
  it.each([
    ['confirmed', 'a sole voter', [[at(5, 1)]]],
    ['confirmed', 'two against one', [[at(5, 1)], [at(5, 2)], [at(5, 1)]]],
    ['outvoted', 'one against two', [[at(5, 1)], [at(5, 2)], [at(5, 2)]]],
    ['other-log', 'another hash chain', [[at(5, 1, 8)], [at(5, 1)], [at(5, 1)]]],
    ['disputed', 'two voters', [[at(5, 1)], [at(5, 2)]]],
    ['disputed', 'three states', [[at(5, 1)], [at(5, 2)], [at(5, 3)]]],
    ['disputed', 'a silent third voter', [[at(5, 1)], [at(5, 2)], []]],
    [undefined, 'different indexes', [[at(5, 1)], [at(6, 2)], [at(6, 2)]]],
  ])('is %s for %s', (kind, _, voters) => {
    expect(createJudge()(...voters)).toBe(kind)
  })

  it('keeps a dispute until a majority has reached its index', () => {
    const judge = createJudge()
    const own = [at(4, 1), at(5, 1)]
    expect(judge(own, [at(4, 1), at(5, 2)], [])).toBe('disputed')
    expect(judge(own, [], [at(4, 1)])).toBe('disputed')
    expect(judge(own, [], own)).toBe('confirmed')
  })

  it('keeps the decision of a majority when one of its voters stops', () => {
    const [right, wrong] = [createJudge(), createJudge()]
    right([at(5, 1)], [at(5, 2)], [at(5, 1)])
    wrong([at(5, 2)], [at(5, 1)], [at(5, 1)])
    expect(right([at(6, 1)], [at(6, 2)], [])).toBe('confirmed')
    expect(wrong([at(6, 2)], [at(6, 1)], [])).toBe('outvoted')
  })

  it('believes a repaired voter again', () => {
    const judge = createJudge()
    judge([at(5, 1)], [at(5, 2)], [at(5, 1)])
    judge([at(6, 1)], [at(6, 1)], [])
    expect(judge([at(7, 1)], [at(7, 2)], [])).toBe('disputed')
  })
})
