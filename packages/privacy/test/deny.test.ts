import { hasherOf, parseDenyRule } from '@pinset/dag'
import { base58btc } from 'multiformats/bases/base58'
import { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'
import { describe, expect, it, onTestFinished, vi } from 'vitest'

import { toCommand } from '../../consensus/src/codec/command-codec.ts'
import { refusalOf } from '../../consensus/src/codec/refusals.ts'
import { toExtensionRequest } from '../../consensus/src/machine/extension.ts'
import { findUnapplied } from '../../consensus/src/unapplied.ts'
import { ConsensusCluster, requestOf } from '../../consensus/test/support/consensus-cluster.ts'
import { ANY_DENY_RULE, changeDenyRules, DENY_EXTENSION, readDenylist } from '../src/deny/deny-table.ts'

const [bad, good] = [await requestOf('bad'), await requestOf('good')]
const RULE = `/ipfs/${bad.cid.toString()}`
const modern = (text: string, name = 'sha2-256'): string =>
  `//${base58btc.baseEncode(hasherOf(name)(Buffer.from(text)).bytes)}`

async function startPeer() {
  const cluster = await ConsensusCluster.start(1, { extensions: [DENY_EXTENSION] })
  onTestFinished(() => cluster.stop())
  return (await cluster.leader()).consensus
}

describe('deny rules', () => {
  it('refuse new requests, but let the owner change a present one', async () => {
    const consensus = await startPeer()
    await consensus.logPin(bad)
    await changeDenyRules(consensus, { rules: [RULE] })
    const refusal = refusalOf('denied')
    expect((await consensus.logPin({ ...bad, name: 'new' })).outcome).toEqual({ kind: 'refused', ...refusal })
    const { outcome } = await consensus.logPins([good, { ...bad, owner: 'anna' }])
    expect(outcome).toEqual({ kind: 'pinned-many', refused: [{ cid: bad.cid, ...refusal }] })
    expect((await consensus.logPin({ ...bad, visibility: 'private' })).outcome).toMatchObject({ changed: true })
    await changeDenyRules(consensus, { rules: [RULE], remove: true })
    expect(readDenylist(consensus).rows.size).toBe(0)
    expect((await consensus.logPin({ ...bad, name: 'new' })).outcome.kind).toBe('pinned')
  })

  it('keep an exception when a list of hashes comes again, or its rule is removed', async () => {
    const consensus = await startPeer()
    const rules = [modern(base58btc.baseEncode(bad.cid.multihash.bytes))]
    await changeDenyRules(consensus, { rules })
    expect(readDenylist(consensus).denies(bad.cid)).toBe(true)
    await changeDenyRules(consensus, { rules: [`!${RULE}`, ...rules] })
    await expect(changeDenyRules(consensus, { rules: [RULE], remove: true })).rejects.toThrow('no such rule')
    expect(readDenylist(consensus).denies(bad.cid)).toBe(false)
  })

  it('write only the difference of a list that comes again', async () => {
    const consensus = await startPeer()
    const hashes = Array.from({ length: 2000 }, (_, at) => `//${hash('sha256', String(at))}`)
    const rules = [`${RULE}/a*`, ...hashes, `!${RULE}/a/open`]
    await changeDenyRules(consensus, { rules })

    const writes = vi.spyOn(consensus, 'logChange')
    await changeDenyRules(consensus, { rules })
    await changeDenyRules(consensus, { rules: [modern('new'), ...rules] })
    expect(writes.mock.calls.map(([, change]) => change)).toEqual([
      { rules: [parseDenyRule(modern('new'))], remove: false },
    ])
  })

  it('take the order of the last list, also if they are all present', async () => {
    const consensus = await startPeer()
    const [folder, file, exception] = [`${RULE}/a*`, `${RULE}/a/b`, `!${RULE}/a/b`]
    for (const rules of [
      [folder, exception],
      [folder],
      [exception],
      [exception, folder],
      [exception],
      [file, exception],
    ]) {
      await changeDenyRules(consensus, { rules })
      expect(readDenylist(consensus).denies(bad.cid, ['a', 'b']), rules.join()).toBe(rules.at(-1) !== exception)
    }
  })

  it('allow an exception inside of a denied folder', async () => {
    const consensus = await startPeer()
    await changeDenyRules(consensus, { rules: [`${RULE}/a*`, `!${RULE}/a/open`] })
    expect(['open', 'other'].map((name) => readDenylist(consensus).denies(bad.cid, ['a', name]))).toEqual([false, true])
  })

  it('match a name in every spelling, and never the empty folder', async () => {
    const consensus = await startPeer()
    const key = CID.createV1(0x72, good.cid.multihash)
    const empty = 'QmUNLLsPACCz1vLxQVkXqqLX5R1X345qqfHbsf67hvA3Nn'
    const hashed = [modern('/ipns/b.test'), `//${hash('sha256', 'c.test/')}`, modern(empty)]
    await changeDenyRules(consensus, { rules: [`/ipns/${key.toString()}`, '/ipns/A.test/x*', ...hashed] })
    const rules = readDenylist(consensus)
    const denied = [base58btc.baseEncode(key.multihash.bytes), 'a.test', 'b.test.', 'c.test']
    expect([...denied, 'd.test'].filter((name) => rules.deniesName(name, ['xy']))).toEqual(denied)
    expect([rules.deniesName('a.test'), rules.denies(good.cid), rules.denies(CID.parse(empty))]).not.toContain(true)
  })

  it('have limits, and a wrong rule changes nothing', async () => {
    const consensus = await startPeer()
    const add = (rules: readonly string[]) => changeDenyRules(consensus, { rules })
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
    expect([...readDenylist(consensus).rules()]).toEqual([])
    await expect(add(Array.from({ length: 2000 }, (_, at) => `${RULE}/${at}`))).rejects.toThrow('too many deny rules')
  })

  it('come with a snapshot, and are there after a crash without a quorum', async () => {
    const cluster = await ConsensusCluster.start(3, {
      extensions: [DENY_EXTENSION],
      limits: { compactAfterEntries: 30, trailingEntries: 5 },
    })
    onTestFinished(() => cluster.stop())
    const away = await cluster.follower()
    await away.stop()
    const rules = Array.from({ length: 25_000 }, (_, at) => `//${hash('sha256', String(at))}`)
    await changeDenyRules((await cluster.leader()).consensus, { rules })
    await away.start()
    await changeDenyRules(away.consensus, { rules: [RULE] })
    for (const peer of [away, ...cluster.peers.filter((other) => other !== away)]) await peer.crash()
    await away.start()
    expect([...readDenylist(away.consensus).rules()].sort()).toEqual([...rules, RULE].sort())
  })
})

it('reports a deny rule that is in the log, but not applied', async () => {
  const unapplied = await findUnapplied([DENY_EXTENSION], async (visit) => {
    visit(
      toCommand(toExtensionRequest(DENY_EXTENSION, { rules: [parseDenyRule('/ipns/example.org')], remove: false }), {}),
    )
    return { lastIndex: 1, isComplete: true, isDecided: () => false, isDataLost: () => false }
  })
  expect(unapplied.mayChange(ANY_DENY_RULE)).toBe(true)
})
