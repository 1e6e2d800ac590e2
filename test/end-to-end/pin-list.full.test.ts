import { createClient } from '@pinset/client'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { cidOf, PinsetCluster, type SpawnedPeer } from '../support/processes/spawned-cluster.ts'

const CIDS = Array.from({ length: 30_000 }, (_, n) => cidOf(`listed ${n}`))
const LINES = Array.from({ length: 30 }, (_, n) => Buffer.from(`${CIDS.slice(n * 1000, (n + 1) * 1000).join('\n')}\n`))

/** Sends the list to the peer. Calls `inTheMiddle` when more than `count` pins are recorded. */
async function pinList(
  peer: SpawnedPeer,
  count: number,
  inTheMiddle: () => Promise<void>,
): Promise<{ recorded: number; error?: unknown }> {
  let recorded = 0
  let middle: Promise<void> | undefined
  try {
    for await (const progress of createClient({ url: peer.runFile.api }).pinMany(LINES)) {
      ;({ recorded } = progress)
      expect(progress.refused).toEqual([])
      if (recorded > count) middle ??= inTheMiddle()
    }
    return { recorded }
  } catch (error) {
    return { recorded, error }
  } finally {
    await middle
  }
}

describe('a list of 30,000 pins (N=3)', () => {
  let cluster: PinsetCluster

  beforeAll(async () => {
    cluster = await PinsetCluster.of(3)
  })
  afterAll(() => cluster[Symbol.asyncDispose]())

  it('is recorded as far as the response said when the peer that received it is killed', async () => {
    const peer = await cluster.follower()
    const { recorded, error } = await pinList(peer, CIDS.length / 3, () => peer.kill())

    expect(error).toBeInstanceOf(Error)
    await peer.start()
    const pins = await peer.pins()
    expect(CIDS.slice(0, recorded).filter((cid) => !pins.has(cid))).toEqual([])
  })

  it('can be repeated then, and is recorded completely although the leader is killed during the call', async () => {
    const leader = await cluster.leader()
    const result = await pinList(await cluster.follower(), CIDS.length * (2 / 3), () => leader.kill())

    expect(result).toEqual({ recorded: CIDS.length })
    await leader.start()
    await cluster.agree()
    for (const each of cluster.peers) expect([...(await each.pins())].sort()).toEqual([...CIDS].sort())
  })
})
