/** A storage that fails in a write that no call waits for: the peer must not look healthy until its next one. */
import { describe, expect, it } from 'vitest'

import { ConsensusCluster, requestOf, until } from './support/consensus-cluster.ts'

const EIO = Object.assign(new Error('EIO: i/o error'), { code: 'EIO' })

describe('a storage that fails unasked', () => {
  it('when entries are deleted, the peer halts at once', async () => {
    const limits = { compactAfterEntries: 40, trailingEntries: 2 }
    const cluster = await ConsensusCluster.start(1, { limits })
    try {
      const peer = await cluster.leader()
      const failed = { times: 0 }
      peer.disk.intercept = ({ database, operations }) => {
        // The pins come one by one, so only a deletion has many operations.
        if (database === 'consensus/log' && operations > 30) {
          failed.times += 1
          throw EIO
        }
      }
      for (let at = 0; failed.times === 0; at += 1) {
        await peer.consensus.logPin(await requestOf(`pin ${at}`)).catch(() => {})
        await new Promise((resolve) => setImmediate(resolve))
      }
      await until(() => peer.status.haltedReason)
      expect(peer.status.haltedReason).toMatch(/cannot write the log/)
    } finally {
      await cluster.stop()
    }
  })
})
