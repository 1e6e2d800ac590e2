import { type Membership, NO_MEMBERS } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { nextSettings } from '../../src/membership/next-settings.ts'
import { member, START_MS } from '../support/samples.ts'

const one: Membership = { ...NO_MEMBERS, members: [member('a')] }

describe('nextSettings', () => {
  const two: Membership = { ...one, members: [member('a'), member('b')] }

  it('keeps the old secret until it is removed, and refuses a third one', () => {
    const [first, second, third] = [1, 2, 3].map((value) => new Uint8Array(32).fill(value)) as [
      Uint8Array,
      Uint8Array,
      Uint8Array,
    ]
    const renew = (current: Membership, secret: Uint8Array): ReturnType<typeof nextSettings> =>
      nextSettings(current, { kind: 'new-secret', secret }, START_MS)
    const changing = { ...two, secrets: [second, first] }
    expect(renew({ ...two, secrets: [first] }, second)).toEqual({ kind: 'changed', next: changing })
    expect(renew(changing, second)).toEqual({ kind: 'unchanged' })
    expect(renew(changing, third)).toMatchObject({ why: 'unfinished' })
    const changed = { ...two, secrets: [second] }
    expect(nextSettings(changing, { kind: 'rm-old-secret' }, START_MS)).toEqual({ kind: 'changed', next: changed })
    expect(nextSettings(changed, { kind: 'rm-old-secret' }, START_MS)).toEqual({ kind: 'unchanged' })
    expect(renew(changed, third)).toEqual({ kind: 'changed', next: { ...two, secrets: [third, second] } })
  })
})
