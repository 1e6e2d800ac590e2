import { describe, expect, it, onTestFinished } from 'vitest'

import { ConsensusCluster, requestOf } from './support/consensus-cluster.ts'

async function startPeer(): ReturnType<ConsensusCluster['leader']> {
  const cluster = await ConsensusCluster.start(1, { limits: { compactAfterEntries: 30, trailingEntries: 5 } })
  onTestFinished(() => cluster.stop())
  return await cluster.leader()
}

describe('the pins that have changed after a position', () => {
  it('are the new and the removed ones, each once, also after a restart', async () => {
    const peer = await startPeer()
    const [old, removed, added] = await Promise.all([requestOf('old'), requestOf('removed'), requestOf('added')])
    await peer.consensus.logPins([old, removed])
    const position = peer.consensus.position()
    expect(await peer.consensus.changedPins(position)).toEqual([])

    await peer.consensus.logUnpin(removed.cid)
    await peer.consensus.logPin(added)
    await peer.consensus.logPin({ ...added, name: 'again' })
    await peer.crash()
    await peer.start()
    await peer.consensus.ready()

    expect((await peer.consensus.changedPins(position))?.map(String)).toEqual([removed.cid, added.cid].map(String))
  })

  it('have another history after the state was replaced', async () => {
    const { consensus } = await startPeer()
    const { history } = consensus.position()
    await consensus.rollback(Buffer.concat(await Array.fromAsync(consensus.backup())))
    expect(consensus.position().history).not.toBe(history)
  })

  it('are not known for another history, for the future, or after a compaction', async () => {
    const { consensus } = await startPeer()
    const position = consensus.position()
    expect(await consensus.changedPins({ ...position, history: 'another' })).toBeNull()
    expect(await consensus.changedPins({ ...position, revision: position.revision + 1 })).toBeNull()

    for (let n = 0; n < 100; n += 1) await consensus.logPin(await requestOf(`${n}`))
    await expect.poll(() => consensus.changedPins(position)).toBeNull()
  })
})
