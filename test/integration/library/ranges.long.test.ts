import type { RangeOptions, ReplicaNode } from '@pinset/replica'
import { describe, expect, it } from 'vitest'

import { bankOn, createCluster, type Deposit, LINEARIZABLE, ONE, TAGGED } from './accounts.ts'

/** In the order of their bytes. */
const KEYS = ['', '\0', 'a', 'a\0', 'a\0\0b', 'ab', 'b', 'é']
const machine = bankOn(TAGGED)

async function readPages(node: ReplicaNode<Deposit, number>, options: RangeOptions): Promise<string[]> {
  const { rows, cursor } = await node.range(TAGGED, options)
  const later = cursor === undefined ? [] : await readPages(node, { ...options, cursor })
  return [...rows.map(({ key }) => key), ...later]
}

describe('range', () => {
  it('has decoded rows at one revision, also on a follower', async () => {
    const start = createCluster()
    const [a, b] = [await start('a', machine), await start('b', machine)]
    const { revision } = await a.propose(ONE)

    const page = await b.range(TAGGED, LINEARIZABLE)
    expect(page.rows).toEqual([{ key: 'ann', keyBytes: Uint8Array.of(97, 110, 110), value: { balance: 1 } }])
    expect(page.revision).toBeGreaterThanOrEqual(revision)
  })

  it('selects the same keys in a table and in an index, in both directions and in pages', async () => {
    const node = await createCluster()('a', machine)
    await Promise.all(KEYS.map((name) => node.propose({ name, amount: 1, tags: [name] })))

    const cases = KEYS.flatMap((bound): [RangeOptions, string[]][] => [
      [{ equals: bound }, [bound]],
      [{ prefix: bound }, KEYS.filter((key) => key.startsWith(bound))],
      [{ lt: bound }, KEYS.filter((key) => key < bound)],
      [{ prefix: 'a', gte: bound }, KEYS.filter((key) => key.startsWith('a') && key >= bound)],
    ])
    for (const [options, keys] of cases) {
      for (const index of [undefined, 'tag']) {
        expect(await readPages(node, { ...options, index, limit: 2 })).toEqual(keys)
        expect(await readPages(node, { ...options, index, limit: 2, reverse: true })).toEqual(keys.toReversed())
      }
    }
  })

  it('finds many rows by one index key, and follows their changes', async () => {
    const node = await createCluster()('a', machine)
    const find = (equals: string) => readPages(node, { index: 'tag', equals, limit: 1 })
    for (const name of ['bob', 'ann']) await node.propose({ name, amount: 1, tags: ['x', 'y', 'x'] })
    expect(await find('x')).toEqual(['ann', 'bob'])

    await node.propose({ ...ONE, tags: ['y'] })
    expect([await find('x'), await find('y')]).toEqual([['bob'], ['ann', 'bob']])
  })

  it('refuses wrong options, and leaves out no rows unless it has a limit', async () => {
    const node = await createCluster()('a', {
      ...machine,
      apply: (deposit, context) =>
        machine.apply({ ...deposit, tags: Array.from({ length: 10_001 }, (_, at) => `${at}`) }, context),
    })
    await node.propose(ONE)

    await expect(node.range(TAGGED, { index: 'tag' })).rejects.toThrow('read it with "limit" and "cursor"')
    await expect(node.range(TAGGED, { index: 'city' })).rejects.toThrow('has no index "city"')
    await expect(node.range(TAGGED, { limit: 0 })).rejects.toThrow('limit must be')
  })
})
