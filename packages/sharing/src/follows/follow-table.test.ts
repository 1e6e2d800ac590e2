import { afterAll, describe, expect, it } from 'vitest'

import { ConsensusCluster } from '../../../consensus/test/support/consensus-cluster.ts'
import { FOLLOW_EXTENSION, FOLLOWS } from './follow-table.ts'

const SOURCE = { source: '/ipns/example.org', token: '', origins: [], isPublicList: false }
const OPTIONS = { everyMs: 1_000, keep: 1, keepRemovedMs: 0, maxBytes: 0, maxPins: 0 }

describe('a follow', async () => {
  const cluster = await ConsensusCluster.start(1, { extensions: [FOLLOW_EXTENSION] })
  afterAll(() => cluster.stop())
  const { consensus } = await cluster.leader()

  async function add(name: string): Promise<number> {
    await consensus.logChange(FOLLOW_EXTENSION, {
      kind: 'add',
      follow: { name, ...SOURCE, ...OPTIONS },
      isConfirmed: false,
    })
    return consensus.all(FOLLOWS).get(name)?.revision ?? 0
  }

  async function accept(name: string, revision: number, sequence: string): Promise<string> {
    const seen = {
      records: [{ name: 'k51', sequence, expiresMs: 1 }],
      values: [],
      history: '',
      mayHaveLostContent: false,
    }
    const { outcome } = await consensus.logChange(FOLLOW_EXTENSION, { kind: 'see', name, revision, seen })
    return outcome.kind
  }

  it('keeps its records when it changes, and refuses those of an earlier poll', async () => {
    const revision = await add('news')
    expect(await accept('news', revision, '7')).toBe('done')
    await add('news')

    expect(await accept('news', revision, '8')).toBe('refused')
    expect(consensus.all(FOLLOWS).get('news')?.seen.records).toMatchObject([{ sequence: '7' }])
  })

  it('does not come back through a late poll', async () => {
    const revision = await add('maps')
    await consensus.logChange(FOLLOW_EXTENSION, { kind: 'remove', name: 'maps' })

    expect(await accept('maps', revision, '1')).toBe('refused')
    expect(consensus.all(FOLLOWS).has('maps')).toBe(false)
  })
})
