import type { ClusterStatus, IpfsContent } from '@pinset/interface'
import type { CID } from 'multiformats/cid'
import { setImmediate as turn } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'

import { PublicContent } from '../src/privacy/public-content.ts'
import { FakeConsensus } from './fakes/fake-consensus.ts'
import { cidOf, pinOf } from './fakes/samples.ts'

const ROOT = cidOf('root')
const INNER = cidOf('inner')
const PUBLIC = { ...pinOf('root'), cid: ROOT }
const PRIVATE = { ...PUBLIC, visibility: 'private' } as const
const REFUSED = { code: 'ERR_NOT_FOUND' }
const UNAVAILABLE = { code: 'ERR_NO_LEADER' }

/** The IPFS node never learns of a change: it always says that `ROOT` is public. */
async function start(consensus = new FakeConsensus()) {
  const access = { publicPins: async (cid: CID) => (cid.equals(INNER) ? [ROOT] : []) }
  const open: IpfsContent['open'] = async () => ({ getBlock: async ({ bytes }) => bytes, [Symbol.dispose]() {} })
  const content = new PublicContent({ consensus, access, content: { open } })
  await content.start()
  await turn()
  return { consensus, content }
}

describe('PublicContent', () => {
  it.each<[string, (consensus: FakeConsensus) => void]>([
    ['a change to private', (consensus) => consensus.put(PRIVATE)],
    ['a removal', (consensus) => consensus.remove(ROOT)],
    [
      'a snapshot',
      (consensus) => {
        consensus.putSilently(PRIVATE)
        consensus.emit('snapshot:install', { revision: 2 })
      },
    ],
  ])('refuses new and running reads after %s, before the IPFS node knows of it', async (_, change) => {
    const { consensus, content } = await start()
    consensus.put(PUBLIC)
    const readers = [await content.open(ROOT), await content.open(INNER)]
    for (const reader of readers) expect(await reader.getBlock(INNER)).toEqual(INNER.bytes)
    change(consensus)
    for (const cid of [ROOT, INNER]) await expect(content.open(cid)).rejects.toMatchObject(REFUSED)
    for (const reader of readers) await expect(reader.getBlock(INNER)).rejects.toMatchObject(REFUSED)
  })

  it('does not cache a result that a change has overtaken', async () => {
    const { consensus, content } = await start()
    consensus.put(PUBLIC)
    const opening = content.open(ROOT)
    consensus.put(PRIVATE)
    await expect((await opening).getBlock(ROOT)).rejects.toMatchObject(REFUSED)
    await expect(content.open(ROOT)).rejects.toMatchObject(REFUSED)
  })

  it('serves no site if the peer was removed before its start', async () => {
    const consensus = new FakeConsensus()
    const status = consensus.status()
    consensus.status = () => ({ ...status, relation: 'removed' })
    consensus.put(PUBLIC)
    const { content } = await start(consensus)
    await expect(content.open(ROOT, { isSite: true })).rejects.toMatchObject(UNAVAILABLE)
  })

  it('serves nothing before the peer has caught up, and nothing after its removal', async () => {
    const consensus = new FakeConsensus()
    const caughtUp = Promise.withResolvers<void>()
    consensus.caughtUp = caughtUp.promise
    consensus.put(PUBLIC)
    const { content } = await start(consensus)
    for (const cid of [ROOT, cidOf('unknown')]) await expect(content.open(cid)).rejects.toMatchObject(UNAVAILABLE)
    caughtUp.resolve()
    await turn()
    const reader = await content.open(ROOT)
    consensus.emit('status:change', { relation: 'removed' } as ClusterStatus)
    await expect(content.open(ROOT)).rejects.toMatchObject(UNAVAILABLE)
    await expect(reader.getBlock(ROOT)).rejects.toMatchObject(UNAVAILABLE)
  })
})
