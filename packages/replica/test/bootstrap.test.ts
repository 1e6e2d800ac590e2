import type { PeerId } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { type ProbeResult, chooseBootstrapStep } from '../src/start/founding-rule.ts'
import { ownListedAddress, parsePeerList } from '../src/start/peer-list.ts'
import { parsePreparedSecret } from '../src/start/prepared-secret.ts'

const empty = (address: string, peerId = address, storageId = peerId): ProbeResult => ({
  kind: 'empty',
  address,
  peerId: peerId as PeerId,
  storageId,
})

/** A machine of the model. A new volume has a new id. */
interface Machine {
  id: string
  isUp: boolean
  cluster: number | null
  round: ProbeResult[]
  before: ProbeResult[]
  /** It has decided to create a cluster, and has not done so yet. */
  founds: boolean
}

/**
 * Three machines ask each other one address at a time, while they crash and lose volumes.
 *
 * @returns the number of clusters that were created.
 */
function runModel(seed: number): number {
  let state = seed
  const below = (limit: number): number => {
    state = (state * 48_271) % 2_147_483_647
    return state % limit
  }
  let [volumes, clusters] = [0, 0]
  const fresh = (): Machine => ({
    id: `v${volumes++}`,
    isUp: true,
    cluster: null,
    round: [],
    before: [],
    founds: false,
  })
  const machines = [fresh(), fresh(), fresh()]
  const find = (at: number): ProbeResult => {
    const { id, isUp, cluster } = machines.at(at) as Machine
    if (!isUp) return { kind: 'unknown', address: `${at}`, problem: 'down' }
    return cluster === null ? empty(`${at}`, id) : { kind: 'in-cluster', address: `${at}`, peerId: id as PeerId }
  }
  for (let turn = 0; turn < 300; turn++) {
    const [at, event] = [below(3), below(16)]
    const self = machines.at(at) as Machine
    if (event === 0) {
      machines[at] = fresh()
    } else if (event === 1 || !self.isUp) {
      Object.assign(self, { isUp: !self.isUp, round: [], before: [], founds: false })
    } else if (self.cluster !== null) {
      continue
    } else if (self.founds) {
      self.cluster = ++clusters
    } else if (self.round.length < 3) {
      self.round.push(find(self.round.length))
    } else {
      const step = chooseBootstrapStep(self.id as PeerId, self.round, self.before)
      const member = step.kind === 'join' ? machines.find(({ id }) => step.addresses[0]?.endsWith(`/${id}`)) : undefined
      Object.assign(self, { before: self.round, round: [], founds: step.kind === 'found' })
      if (member?.isUp === true) self.cluster = member.cluster
    }
    if (new Set(machines.flatMap(({ cluster }) => cluster ?? [])).size > 1) {
      throw new Error(`two clusters, seed ${seed}`)
    }
  }
  return clusters
}

describe('the founding rule', () => {
  it('never leaves two clusters, whatever the order of responses, crashes and lost volumes', () => {
    let founded = 0
    for (let seed = 1; seed <= 1000; seed++) founded += runModel(seed)
    expect(founded).toBeGreaterThan(300)
  })

  it('asks again if a peer has the same id, but a new database', () => {
    const before = [empty('a'), empty('b')]
    expect(chooseBootstrapStep('a' as PeerId, [empty('a'), empty('b', 'b', 'new')], before).kind).toBe('wait')
  })

  it('lets only the first peer create the cluster, after two equal rounds', () => {
    const round = [empty('a'), empty('b')]
    const stepOf = (self: string, before: readonly ProbeResult[]): string =>
      chooseBootstrapStep(self as PeerId, round, before).kind
    expect(stepOf('a', round)).toBe('found')
    expect([stepOf('b', round), stepOf('a', []), stepOf('a', [empty('a'), empty('b', 'old')])]).toEqual([
      'wait',
      'wait',
      'wait',
    ])
  })

  it.each([
    [[empty('a')], 'one address'],
    [[empty('a'), empty('b', 'a')], 'same peer'],
  ])('creates no cluster if the list may hide a machine', (round, text) => {
    expect(chooseBootstrapStep('a' as PeerId, round, round)).toMatchObject({ message: expect.stringContaining(text) })
  })
})

describe('the list of peers', () => {
  it('has host names, IP addresses and multiaddrs in any order', () => {
    expect(parsePeerList(['bob:1', '10.0.0.1', '[::1]:2', '/dns4/c/tcp/3', 'alice', 'alice:9096'])).toEqual([
      '/dns/alice/tcp/9096',
      '/dns/bob/tcp/1',
      '/dns4/c/tcp/3',
      '/ip4/10.0.0.1/tcp/9096',
      '/ip6/::1/tcp/2',
    ])
    for (const wrong of [['0.0.0.0'], ['alice:0'], [], ['http://alice'], ['/dnsaddr/example.org'], ['alice:99999']]) {
      expect(() => parsePeerList(wrong), wrong.join()).toThrow(/list 1 to|address/u)
    }
  })

  it('gives a peer the DNS name that begins with its own name', () => {
    const peers = parsePeerList(['node-1.lan', 'node-10.lan', '10.0.0.1'])
    expect(ownListedAddress(peers, 'node-1')).toEqual(['/dns/node-1.lan/tcp/9096'])
    expect(ownListedAddress(peers, '10')).toEqual([])
  })
})

it('a copy of cluster.key does not work as the prepared secret', () => {
  const { secret, ticket } = parsePreparedSecret('ab'.repeat(32))
  expect(parsePreparedSecret(Buffer.from(secret).toString('hex')).ticket).not.toEqual(ticket)
})

it('says how to make a prepared secret if it has the wrong form', () => {
  expect(() => parsePreparedSecret('password')).toThrow('`openssl rand -hex 32 > secret`')
})
