import { EMPTY_STATE_META } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import type { RequestId } from '../../src/codec/fields.ts'
import { LOG_LIMITS, UpgradeRequiredError } from '../../src/codec/limits.ts'
import { checkStateVersion } from '../../src/state/apply-entry.ts'
import { highestSerial, submitterKey, SUBMITTERS } from '../../src/state/submitters.ts'
import { NotesBench } from '../support/notes-machine.ts'
import { entryOf, member, requestId } from '../support/samples.ts'

function setUp() {
  const bench = new NotesBench()
  bench.members([member('a'), member('b')])
  const run = (...ids: readonly RequestId[]): readonly string[] => {
    const [entry] = bench.run(...ids.map((id) => [id, { key: 'last', value: `${id.peerId}${id.serial}` }] as const))
    return entry?.groups.flatMap(([, results]) => results.map(({ kind }) => kind)) ?? []
  }
  const readSubmitter = () => {
    const key = Buffer.from(submitterKey(requestId(1)))
    return SUBMITTERS.decode(bench.store.get({ table: SUBMITTERS.name, key }) as Uint8Array, key)
  }
  return { bench, run, readSubmitter }
}

describe('applyEntry', () => {
  it('applies a command once, in any order, also within one entry', () => {
    const { bench, run } = setUp()
    expect(run(requestId(3), requestId(1), requestId(3))).toEqual(['applied', 'applied', 'repeated'])
    expect(run(requestId(2), requestId(1))).toEqual(['applied', 'repeated'])
    expect(bench.note('last')).toBe('a2')
  })

  it('forgets serials up to the low-water mark, and applies no late copy of them', () => {
    const { run, readSubmitter } = setUp()
    run(requestId(1), requestId(4))
    run(requestId(3, { lowWater: 2 }))
    expect(readSubmitter()).toEqual({ lowWater: 2, offsets: [2, 1] })
    expect(run(...[1, 2, 4, 6].map((serial) => requestId(serial)))).toEqual([...Array(3).fill('repeated'), 'applied'])
  })

  it('never takes the low-water mark back', () => {
    const { run, readSubmitter } = setUp()
    run(requestId(9, { lowWater: 8 }))
    run(requestId(10, { lowWater: 3 }))
    expect(run(requestId(7))).toEqual(['repeated'])
    expect(highestSerial(readSubmitter())).toBe(10)
  })

  it('remembers as many serials as a submitter may have open, and no entry can have more', () => {
    const { run, readSubmitter } = setUp()
    const { maxOpenRequests } = LOG_LIMITS
    for (let first = 1; first <= maxOpenRequests; first += 512) {
      run(...Array.from({ length: 512 }, (_, at) => requestId(first + at)))
    }
    expect(readSubmitter().offsets).toHaveLength(maxOpenRequests)
    expect(() => run(requestId(maxOpenRequests + 1))).toThrow('above the low-water mark')
    expect(run(requestId(maxOpenRequests + 1, { lowWater: 1 }))).toEqual(['applied'])
  })

  it('keeps submitters apart, by peer and by database', () => {
    const ids = [requestId(1), requestId(1, { peerId: 'b' }), requestId(2, { storageId: 's2' })]
    expect(setUp().run(...ids)).toEqual(['applied', 'applied', 'not-member'])
  })

  it('applies nothing of a submitter that was removed, and each command once after it is added again', () => {
    const { bench, run } = setUp()
    const ids = [1, 2].map((serial) => requestId(serial, { peerId: 'b' }))
    run(...ids.slice(1))
    bench.members([member('a')])
    expect(run(...ids)).toEqual(['not-member', 'not-member'])
    expect(bench.note('last')).toBe('b2')
    bench.members([member('a'), member('b')])
    expect(run(...ids)).toEqual(['applied', 'repeated'])
  })

  it('refuses an entry that does not follow the applied index', () => {
    expect(() => setUp().bench.apply([entryOf(3, 'noop')])).toThrow('entry 3 of term 1 follows 1')
  })

  it('checkStateVersion() refuses a state of a newer version', () => {
    const meta = { ...EMPTY_STATE_META, operationVersion: 2 }
    checkStateVersion(meta, { version: 2 })
    expect(() => checkStateVersion(meta, {})).toThrow(UpgradeRequiredError)
  })
})
