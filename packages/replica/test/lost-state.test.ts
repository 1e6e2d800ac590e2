import { diskError } from '@pinset/storage/testing'
import { describe, expect, it } from 'vitest'

import { NOTES, notes } from './support/notes-machine.ts'
import { TestReplica } from './support/test-replicas.ts'

const LIMITS = { compactAfterEntries: 4, trailingEntries: 1, revisionWaitMs: 50 }

function findState({ disk }: TestReplica): string {
  return disk.databases().findLast((name) => name.startsWith('consensus/state-')) ?? ''
}

/** The only voter and a learner, with compacted logs. Both are stopped. */
async function stoppedPair(): Promise<readonly [TestReplica, TestReplica]> {
  const voter = await TestReplica.found(notes, LIMITS)
  const learner = await voter.invite('b')
  for (let count = 0; count < 10; count++) await learner.replica.propose({ key: 'a', value: String(count) })
  await Promise.all([voter.stop(), learner.stop()])
  return [voter, learner]
}

describe('a replica with a damaged state', () => {
  it('serves no read, and ends its start only after a snapshot', async () => {
    const [voter, learner] = await stoppedPair()
    learner.disk.setDamage(findState(learner), 'a bad sector')
    const firstValue = learner.start().then(() => learner.replica.get(NOTES, ['a']))
    await expect
      .poll(() => learner.replica.get(NOTES, ['a']).catch(String), { timeout: 15_000 })
      .toContain('waits for a snapshot')
    expect(learner.replica.status().members.map(({ obstacle }) => obstacle?.kind)).toContain('no-state')

    await voter.start()
    await voter.replica.leadAlone()
    await firstValue
    await learner.replica.ready()
    expect((await learner.replica.get(NOTES, ['a'])).values).toEqual(['9'])
  })

  it('does not start if it halts before it has a state', async () => {
    const [, learner] = await stoppedPair()
    learner.disk.setDamage(findState(learner), 'a bad sector')
    learner.disk.intercept = ({ database }) => {
      if (database === 'consensus/log') throw diskError('EIO')
    }
    await expect(learner.start()).rejects.toThrow('EIO')
  })

  it('does not wait as the only voter, and says what to do', async () => {
    const [voter] = await stoppedPair()
    voter.disk.setDamage(findState(voter), 'a bad sector')
    await expect(voter.start()).rejects.toHaveProperty('diagnosis.code', 'no-snapshot')
  })
})
