import { MAX_CIDS_ASKED } from '@pinset/interface'
import { beforeEach, describe, expect, it } from 'vitest'

import { VERIFY_COPIES, type CopyStatus, STAT, STATUS } from '../src/calls/methods.ts'
import { askStat, askStatus, askVerify, hasContent } from '../src/copies/member-copies.ts'
import { FakeRpc } from './support/fake-rpc.ts'
import { cidOf, memberOf } from './support/samples.ts'

const BOB = memberOf('bob').peerId
const CIDS = Array.from({ length: MAX_CIDS_ASKED + 1 }, (_, at) => cidOf(`pin ${at}`))
const PINNED: CopyStatus = {
  status: 'pinned',
  timestampMs: 1,
  error: '',
  attemptCount: 0,
  ipfsPeerId: '',
  ipfsAddresses: [],
}

describe('the client for the copies of members', () => {
  let rpc: FakeRpc

  beforeEach(() => {
    rpc = new FakeRpc()
  })

  it('asks in pages, and returns the results in order', async () => {
    rpc.respond(BOB, STATUS, ({ cids }) => cids.map((cid) => ({ ...PINNED, error: cid.toString() })))
    const { results } = await askStatus(rpc, BOB, CIDS)
    expect(results.map(({ error }) => error)).toEqual(CIDS.map(String))
    expect(rpc.calls).toHaveLength(5)
  })

  it('makes smaller pages of checks with many bases', async () => {
    rpc.respond(BOB, VERIFY_COPIES, (checks) => checks.map(() => PINNED))
    const checks = CIDS.slice(0, 9).map((cid) => ({ cid, releaseId: 1, maxAgeMs: 0, bases: CIDS.slice(0, 256) }))
    expect((await askVerify(rpc, BOB, checks)).results).toHaveLength(9)
    expect(rpc.calls).toHaveLength(2)
  })

  it('keeps the pages before a failure, and asks no further', async () => {
    rpc.respond(BOB, STATUS, ({ cids }) =>
      rpc.calls.length === 2 ? Promise.reject(new Error('busy')) : cids.map(() => PINNED),
    )
    expect(await askStatus(rpc, BOB, CIDS)).toMatchObject({ results: { length: 128 }, error: { message: 'busy' } })
    expect(rpc.calls).toHaveLength(2)
  })

  it('counts no result of a response with the wrong length', async () => {
    rpc.respond(BOB, STATUS, () => [PINNED])
    expect(await askStatus(rpc, BOB, CIDS)).toMatchObject({ results: [], error: expect.any(Error) as Error })
  })

  it('reports neither a copy nor its absence for a silent member', async () => {
    const { results, node, error } = await askStat(rpc, BOB, CIDS)
    expect([results, node, error]).toEqual([[], undefined, expect.any(Error)])
    expect(hasContent(results[0], 'direct')).toBe(false)
  })

  it('names the IPFS node, also without CIDs', async () => {
    rpc.respondStat(BOB, () => ({ has: 'nothing' }))
    expect(await askStat(rpc, BOB, [])).toMatchObject({ node: { id: 'bob' }, results: [] })
    expect((await askStat(rpc, BOB, CIDS)).results).toHaveLength(CIDS.length)
  })

  it('leaves out an impossible estimate', async () => {
    rpc.respondStat(BOB, () => ({ has: 'root', estimatedBytes: 2 ** 60 }))
    expect((await askStat(rpc, BOB, [cidOf('a')])).results).toEqual([{ has: 'root' }])
  })

  it('throws when the caller gives up', async () => {
    const caller = new AbortController()
    rpc.respond(BOB, STAT, () => new Promise(() => {}))
    const asking = askStat(rpc, BOB, CIDS, { needs: 'size', signal: caller.signal })
    caller.abort(new Error('enough'))
    await expect(asking).rejects.toThrow('enough')
  })
})
