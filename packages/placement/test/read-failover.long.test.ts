import { writeBlockStream } from '@pinset/dag'
import type { CID } from 'multiformats/cid'
import { describe, expect, it, vi } from 'vitest'

import { FakeRpc } from '../../members/test/support/fake-rpc.ts'
import { cidOf, memberOf, withReports } from '../../members/test/support/samples.ts'
import { startConsensus } from '../../members/test/support/solo-consensus.ts'
import { PoolContent, type PoolContentComponents } from '../src/pool/reading/pool-content.ts'

const [FIRST, SECOND] = [cidOf('first'), cidOf('second')]
const hang = (): Promise<never> => new Promise(() => {})
const read = async (cid: CID): Promise<Uint8Array> => Buffer.from(cid.equals(FIRST) ? 'first' : 'second')

/** The disk of this peer hangs on `FIRST`, and lacks `SECOND`. Two other members have both. */
async function createContent({ hangingMembers = 0, hidesPrivatePins = true } = {}): Promise<PoolContent> {
  const [consensus, rpc] = [await startConsensus(), new FakeRpc()]
  for (const member of [memberOf('b'), memberOf('c')]) {
    consensus.members.push(member)
    rpc.respondStat(member.peerId, () => ({ has: 'all' }))
  }

  const hanging = new Set<string>()
  const bulk: PoolContentComponents['bulk'] = {
    async *download(peerId, _, request) {
      if (hanging.size < hangingMembers) hanging.add(peerId)
      if (hanging.has(peerId)) await hang()
      yield* writeBlockStream((request as { readonly cids: readonly CID[] }).cids, read, { waitMs: 1000 })
    },
  }
  const ipfs: PoolContentComponents['ipfs'] = {
    blocks: () => ({ [Symbol.asyncIterator]: () => ({ next: hang }) }),
    policy: { hidesPrivatePins },
    has: async (cids) => cids.map((cid) => cid.equals(FIRST)),
    open: async () => ({ getBlock: hang, [Symbol.dispose]() {} }),
  }
  return new PoolContent({
    ...withReports({ consensus, rpc }),
    bulk,
    ipfs,
    watch: { error: null, writeError: undefined },
  })
}

describe('a path past a Kubo', () => {
  it.each([true, false])('uses a gateway at a private address only if this is allowed: %s', async (allowsPrivate) => {
    const content = await createContent({ hidesPrivatePins: false })
    const open = vi.spyOn(content, 'open')
    const origins = ['http://127.0.0.1:1']

    await content.resolvePastNode(`/ipfs/${FIRST.toString()}`, { origins, allowsPrivate })

    expect(open.mock.lastCall?.[1]?.origins).toEqual(allowsPrivate ? origins : [])
  })
})

describe('a late read', { timeout: 20_000 }, () => {
  it('goes on elsewhere although the node lacks a later block', async () => {
    const content = await createContent()
    const frames = Buffer.concat(await Array.fromAsync(content.blocks([FIRST, SECOND])))
    expect(frames.toString()).toMatch(/first.*second/su)
  })

  it('goes on at a second holder if the first one hangs', async () => {
    const content = await createContent({ hangingMembers: 1 })
    using reader = await content.openStored(FIRST)
    expect(Buffer.from(await reader.getBlock(FIRST)).toString()).toBe('first')
  })
})
