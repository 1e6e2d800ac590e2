/**
 * A model of the vouchers. It visits every state of four peers, with up to four changes of the membership. Any member
 * may lead. The voter c gets each entry and each commit at any later time, or never.
 *
 * The model has one log and no elections; the simulator adds those. A signature is the name of its signer.
 */
import type { PeerId } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { LOG_LIMITS } from '../../src/codec/limits.ts'
import type { Trust } from '../../src/driver/peerset.ts'
import { isTrusted, nextVouchers } from '../../src/membership/vouchers.ts'
import { peer } from '../support/samples.ts'

const MAX_CHANGES = 4
const VOTER = peer('c')
const OTHERS = ['a', 'b', 'd'].map(peer)

interface Voucher {
  readonly signer: PeerId
  readonly index: number
}

interface Rule {
  readonly isTrusted: typeof isTrusted
  readonly nextVouchers: typeof nextVouchers<Voucher>
}

interface State {
  /** The members at each index. */
  readonly log: readonly (readonly PeerId[])[]
  /** Those of the newest entry. A snapshot has no others. */
  readonly vouchers: readonly Voucher[]
  /** The highest index in a voucher that each peer has ever seen. */
  readonly seen: Readonly<Record<string, number>>
  /** The last index in the log of c. */
  readonly received: number
  /** The last index that c knows to be committed. */
  readonly committed: number
}

const RULE: Rule = { isTrusted, nextVouchers }
const START: State = { log: [['a', 'b', 'c'].map(peer)], vouchers: [], seen: {}, received: 0, committed: 0 }

/** The leader adds this peer, or removes it. A removed peer still gets the entry. */
function change(state: State, rule: Rule, leader: PeerId, changed: PeerId): State {
  const index = state.log.length - 1
  const before = state.log[index] ?? []
  const after = before.includes(changed) ? before.filter((each) => each !== changed) : [...before, changed].sort()
  const vouchers = rule.nextVouchers(state.vouchers, { signer: leader, index }, state.received < index)

  const highest = Math.max(-1, ...vouchers.map((each) => each.index))
  const seen = Object.fromEntries([...before, changed].map((each) => [each, highest]))
  return { ...state, log: [...state.log, after], vouchers, seen: { ...state.seen, ...seen } }
}

function* successors(state: State, rule: Rule): Generator<State> {
  const { log, received, committed } = state
  const newest = log.length - 1
  if (received < newest) yield { ...state, received: received + 1 }
  if (committed < received) yield { ...state, committed: committed + 1 }
  if (newest === MAX_CHANGES) return

  const leaders = (log[newest] ?? []).filter((each) => each !== VOTER || received === newest)
  for (const leader of leaders) {
    yield* OTHERS.map((changed) => change(state, rule, leader, changed))
  }
}

function violationIn({ log, vouchers, seen, received, committed }: State, rule: Rule): string | undefined {
  const known = log.slice(committed, received + 1)
  const trust: Trust = { index: committed, signers: known.slice(-2).flat() }
  const isAccepted = (voucher: Voucher): boolean => rule.isTrusted(voucher, trust)

  const hasUnknownMember = log.at(-1)?.some((each) => !known.flat().includes(each)) === true
  if (hasUnknownMember && !vouchers.some(isAccepted)) return 'a member stays out'

  // An outsider signs what it likes. In its favour, every peer has signed the highest index that it has seen.
  const outsiders = OTHERS.filter((each) => !log.slice(committed).flat().includes(each))
  const attempts = outsiders.flatMap((outsider) => [
    { signer: outsider, index: MAX_CHANGES },
    ...[VOTER, ...OTHERS].map((signer) => ({ signer, index: seen[outsider] ?? -1 })),
  ])
  return attempts.some(isAccepted) ? 'an outsider gets in' : undefined
}

function search(rule: Rule): { readonly states: number; readonly violation?: string; readonly state?: State } {
  const states = new Map([[JSON.stringify(START), START]])
  // The loop also visits the states that it adds.
  for (const state of states.values()) {
    const violation = violationIn(state, rule)
    if (violation !== undefined) return { states: states.size, violation, state }

    for (const next of successors(state, rule)) states.set(JSON.stringify(next), next)
  }
  return { states: states.size }
}

describe('the model of vouchers', () => {
  it('lets every member in, and keeps strangers and removed peers out', () => {
    expect(search(RULE)).toEqual({ states: 27_313 })
  })

  it.each<[string, Partial<Rule>]>([
    ['there are no vouchers', { nextVouchers: () => [] }],
    ['only the last leader vouches', { nextVouchers: (_, own) => [own] }],
    ['only the first leader vouches', { nextVouchers: (before, own, isBehind) => (isBehind ? before : [own]) }],
    ['the index must be higher', { isTrusted: (each, trust) => isTrusted(each, { ...trust, index: trust.index + 1 }) }],
  ])('keeps a member out if %s', (_, variant) => {
    expect(search({ ...RULE, ...variant }).violation).toBe('a member stays out')
  })

  it.each<[string, Partial<Rule>]>([
    ['old vouchers stay valid', { isTrusted: (each, trust) => isTrusted(each, { ...trust, index: 0 }) }],
    ['everybody may sign', { isTrusted: (each, trust) => each.index >= trust.index }],
    [
      'the leader signs the index of the new entry',
      { nextVouchers: (before, own, isBehind) => nextVouchers(before, { ...own, index: own.index + 1 }, isBehind) },
    ],
  ])('lets an outsider in if %s', (_, variant) => {
    expect(search({ ...RULE, ...variant }).violation).toBe('an outsider gets in')
  })
})

describe('nextVouchers', () => {
  it('keeps the first and the last leaders after any number of changes, until no member is behind', () => {
    const all = Array.from({ length: 1000 }, (_, index) => ({ signer: peer(`p${index}`), index }))
    const kept = all.reduce<readonly Voucher[]>((before, own) => nextVouchers(before, own, true), [])
    const half = LOG_LIMITS.maxVouchers / 2
    expect(kept).toEqual([...all.slice(0, half), ...all.slice(-half)])

    const again = { signer: peer('p0'), index: 1000 }
    expect(nextVouchers(kept, again, true)).toEqual([again, ...kept.slice(1)])
    expect(nextVouchers(kept, again, false)).toEqual([again])
  })
})
