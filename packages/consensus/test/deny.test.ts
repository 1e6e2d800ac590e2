import { hasherOf } from '@pinset/dag'
import { base58btc } from 'multiformats/bases/base58'
import { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'
import { describe, expect, it, onTestFinished } from 'vitest'

import { REFUSALS } from '../src/machine/refusals.ts'
import { requestOf, TestCluster } from './support/test-cluster.ts'

const [bad, good] = [await requestOf('bad'), await requestOf('good')]
const RULE = `/ipfs/${bad.cid.toString()}`
const modern = (text: string, name = 'sha2-256'): string =>
  `//${base58btc.baseEncode(hasherOf(name)(Buffer.from(text)).bytes)}`

async function startPeer() {
  const cluster = await TestCluster.start(1)
  onTestFinished(() => cluster.stop())
  return (await cluster.leader()).consensus
}

describe('deny rules', () => {
  it('refuse new requests, but let the owner change a present one', async () => {
    const consensus = await startPeer()
    await consensus.logPin(bad)
    await consensus.logDenyChange({ rules: [RULE] })
    const reason = REFUSALS.denied
    expect((await consensus.logPin({ ...bad, name: 'new' })).outcome).toEqual({ kind: 'refused', reason })
    const { outcome } = await consensus.logPins([good, { ...bad, owner: 'anna' }])
    expect(outcome).toEqual({ kind: 'pinned-many', refused: [{ cid: bad.cid, reason }] })
    expect((await consensus.logPin({ ...bad, visibility: 'private' })).outcome).toMatchObject({ changed: true })
    await consensus.logDenyChange({ rules: [RULE], remove: true })
    expect(consensus.denylist().rows.size).toBe(0)
    expect((await consensus.logPin({ ...bad, name: 'new' })).outcome.kind).toBe('pinned')
  })

  it('keep an exception when a list of hashes comes again, or its rule is removed', async () => {
    const consensus = await startPeer()
    const rules = [modern(base58btc.baseEncode(bad.cid.multihash.bytes))]
    await consensus.logDenyChange({ rules })
    expect(consensus.denylist().denies(bad.cid)).toBe(true)
    await consensus.logDenyChange({ rules: [`!${RULE}`, ...rules] })
    await expect(consensus.logDenyChange({ rules: [RULE], remove: true })).rejects.toThrow('no such rule')
    expect(consensus.denylist().denies(bad.cid)).toBe(false)
  })

  it('allow an exception inside of a denied folder', async () => {
    const consensus = await startPeer()
    await consensus.logDenyChange({ rules: [`${RULE}/a*`, `!${RULE}/a/open`] })
    expect(['open', 'other'].map((name) => consensus.denylist().denies(bad.cid, ['a', name]))).toEqual([false, true])
  })

  it('match a name in every spelling, and never the empty folder', async () => {
    const consensus = await startPeer()
    const key = CID.createV1(0x72, good.cid.multihash)
    const empty = 'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn'
    const hashed = [modern('/ipns/b.test'), `//${hash('sha256', 'c.test/')}`, modern(empty)]
    await consensus.logDenyChange({ rules: [`/ipns/${key.toString()}`, '/ipns/A.test/x*', ...hashed] })
    const rules = consensus.denylist()
    const denied = [base58btc.baseEncode(key.multihash.bytes), 'a.test', 'b.test.', 'c.test']
    expect([...denied, 'd.test'].filter((name) => rules.deniesName(name, ['xy']))).toEqual(denied)
    expect([rules.deniesName('a.test'), rules.denies(good.cid), rules.denies(CID.parse(empty))]).not.toContain(true)
  })

  it('have limits, and a wrong rule changes nothing', async () => {
    const consensus = await startPeer()
    const add = (rules: readonly string[]) => consensus.logDenyChange({ rules })
    for (const wrong of [
      '/ipfs/x',
      '/ipns/x',
      '//abc',
      '/path',
      `${RULE}/%`,
      `${RULE}/a\nb`,
      `${RULE}/`.padEnd(3000, 'a'),
    ]) {
      await expect(add([RULE, wrong]), wrong).rejects.toMatchObject({ code: 'ERR_INVALID_REQUEST' })
    }
    const functions = ['sha2-256', 'sha2-512', 'sha3-256', 'sha3-512', 'blake3']
    await expect(add(functions.map((name) => modern('a', name)))).rejects.toThrow('only 4 hash functions')
    expect([...consensus.denylist().rules()]).toEqual([])
    await expect(add(Array.from({ length: 2000 }, (_, at) => `${RULE}/${at}`))).rejects.toThrow(REFUSALS.tooManyRules)
  })

  it('come with a snapshot, and are there after a crash without a quorum @long', async () => {
    const cluster = await TestCluster.start(3, { limits: { compactAfterEntries: 30, trailingEntries: 5 } })
    onTestFinished(() => cluster.stop())
    const away = await cluster.follower()
    await away.stop()
    const rules = Array.from({ length: 25_000 }, (_, at) => `//${hash('sha256', String(at))}`)
    await (await cluster.leader()).consensus.logDenyChange({ rules })
    await away.start()
    await away.consensus.logDenyChange({ rules: [RULE] })
    for (const peer of [away, ...cluster.peers.filter((other) => other !== away)]) await peer.crash()
    await away.start()
    expect([...away.consensus.denylist().rules()].sort()).toEqual([...rules, RULE].sort())
  })
})
