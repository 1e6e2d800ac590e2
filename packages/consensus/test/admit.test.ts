import { RefusedError } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { ConsensusCluster, namesIn, requestOf } from './support/consensus-cluster.ts'

describe("a program's own rule", () => {
  it('refuses a pin with its reason on every peer, and a list with such a pin as a whole', async ({
    onTestFinished,
  }) => {
    const cluster = await ConsensusCluster.start(3, {
      admit: ({ name }) => (name === 'bad' ? 'not this one' : undefined),
    })
    onTestFinished(() => cluster.stop())
    const [good, bad, other] = [await requestOf('good'), await requestOf('bad'), await requestOf('other')]
    for (const { consensus } of cluster.peers) {
      await expect(consensus.logPin(bad)).rejects.toThrow(new RefusedError('not this one'))
      await expect(consensus.logPins([other, bad])).rejects.toThrow(`${bad.cid.toString()}: not this one`)
      await consensus.logPin(good)
      expect(await namesIn(await consensus.state())).toEqual(['good'])
    }
  })

  it('must not be async', async ({ onTestFinished }) => {
    const cluster = await ConsensusCluster.start(1, { admit: (async () => {}) as never })
    onTestFinished(() => cluster.stop())
    await expect(cluster.peers[0]?.consensus.logPin(await requestOf('good'))).rejects.toThrow('cannot be async')
  })
})
