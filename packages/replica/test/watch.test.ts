import { describe, expect, it } from 'vitest'

import { findSkipped, RING_SIZE, skippedKey } from '../src/state/skipped-commands.ts'
import { TestReplica } from './support/test-replicas.ts'

const POLL = { interval: 10, timeout: 30_000 }

async function listKeys({ replica }: TestReplica, fromRevision: number): Promise<string[]> {
  const keys: string[] = []
  for await (const { commands } of replica.watch({ after: { revision: fromRevision - 1 } })) {
    keys.push(...commands.map(({ key }) => key))
    if (keys.includes('last')) break
  }
  return keys
}

describe('watch', () => {
  it('gives a request once although the log has it twice, also after a crash', { timeout: 60_000 }, async () => {
    const a = await TestReplica.found()
    const b = await a.invite('b')
    await expect.poll(() => b.replica.status().quorum.size, POLL).toBe(2)
    const { revision } = await a.replica.propose({ key: 'first', value: '' })

    // Both logs get the entry, but the leader gets no response. So it sends the request again in the next term.
    b.disk.intercept = () => {
      if (b.replica.lastIndex() <= revision) return
      b.disk.intercept = null
      b.network.isolate(b.peerId)
    }
    const write = a.replica.propose({ key: 'twice', value: '' })
    await expect.poll(() => a.replica.leader(), POLL).toBeNull()
    b.network.heal()
    await write
    await a.replica.propose({ key: 'last', value: '' })

    await using view = await a.replica.view()
    expect(await Array.fromAsync(view.rows({ table: 'replica-skipped' }))).not.toEqual([])
    await b.crash()
    await b.start()
    for (const peer of [a, b]) expect(await listKeys(peer, revision)).toEqual(['first', 'twice', 'last'])
  })

  it('tells the entries apart that share a row of skipped commands', () => {
    const indexes = [5, 5 + RING_SIZE, 5 + 2 * RING_SIZE]
    const row = { index: 5 + RING_SIZE, positions: [3] }

    expect(new Set(indexes.map(skippedKey)).size).toBe(1)
    expect(indexes.map((index) => findSkipped(row, index))).toEqual([undefined, [3], []])
  })
})
