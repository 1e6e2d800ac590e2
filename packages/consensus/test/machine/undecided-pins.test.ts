import { DEFAULT_PIN_OPTIONS, type PinVisibility } from '@pinset/interface'
import { visibilityOf } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { describe, expect, it } from 'vitest'

import { toLoggedRequest } from '../../src/codec/pin-codec.ts'
import { type PinRow, recordOfRow, requestToStore, withDecision, withRequest } from '../../src/machine/pin-row.ts'
import { countPrivatePin } from '../../src/machine/totals.ts'

function addRequest(row: PinRow | undefined, visibility: PinVisibility | undefined): PinRow {
  const given = toLoggedRequest({ ...DEFAULT_PIN_OPTIONS, cid: CID.parse('bafkqaaa'), visibility })
  return { ...withRequest(row, requestToStore(given, 1, row, undefined), undefined, given), modifiedIndex: 1 }
}

describe('an undecided request', () => {
  const undecided = addRequest(undefined, 'undecided')

  it('is treated as private, also after a request without a visibility', () => {
    const { pin } = recordOfRow(addRequest(undecided, undefined))
    expect([pin.visibility, visibilityOf(pin)]).toEqual(['undecided', 'private'])
  })

  it.each(['private', 'public'] as const)('gives way to an earlier or later %s request', (visibility) => {
    expect(recordOfRow(addRequest(undecided, visibility)).pin.visibility).toBe(visibility)
    expect(addRequest(addRequest(undefined, visibility), 'undecided').requests[1]?.visibility).toBe(visibility)
  })

  it('is the only kind of request that a decision changes', () => {
    const { requests } = withDecision(addRequest(undecided, 'private'), 'public')
    expect(requests.map(({ visibility }) => visibility)).toEqual([undefined, 'private'])
  })
})

describe('countPrivatePin()', () => {
  it('depends only on the pins that are left', () => {
    const one = countPrivatePin([], ['a', 'b'], 1)
    const two = countPrivatePin(one, ['b'], 1)
    expect(countPrivatePin(countPrivatePin([], ['b'], 1), ['b', 'a'], 1)).toEqual(two)
    expect(countPrivatePin(two, ['b'], -1)).toEqual(one)
    expect(countPrivatePin(one, ['a', 'b'], -1)).toEqual([])
  })
})
