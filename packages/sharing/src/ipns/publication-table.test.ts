import { describe, expect, it } from 'vitest'

import { ConsensusCluster } from '../../../consensus/test/support/consensus-cluster.ts'
import { PUBLICATION_EXTENSION, PUBLICATIONS } from './publication-table.ts'

describe('a publication', () => {
  it('keeps its record against a late signer, and when it is added again', async ({ onTestFinished }) => {
    const cluster = await ConsensusCluster.start(1, { extensions: [PUBLICATION_EXTENSION] })
    onTestFinished(() => cluster.stop())
    const { consensus } = await cluster.leader()
    const add = {
      kind: 'add',
      ipnsName: 'k51',
      owner: '',
      name: 'site',
      isList: false,
      privateKey: 'key',
      epoch: 1,
    } as const
    const sign = {
      kind: 'sign',
      cid: '',
      ipnsName: 'k51',
      ifSequence: '0',
      record: Uint8Array.of(1),
      expiresMs: 1,
    } as const
    for (const change of [
      add,
      { ...sign, value: 'new', sequence: '9' },
      { ...sign, value: 'late', sequence: '8' },
      add,
    ]) {
      await consensus.logChange(PUBLICATION_EXTENSION, change)
    }
    expect(consensus.all(PUBLICATIONS).get('k51')).toMatchObject({ value: 'new', sequence: '9' })
  })
})
