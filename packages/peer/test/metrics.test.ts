import {
  CommitOutcomeUnknownError,
  type Committed,
  type Departures,
  type MemberStatus,
  NoLeaderError,
  OverloadedError,
  type PeerId,
  type PinOutcome,
  RefusedError,
  StoppedError,
} from '@pinset/interface'
import { tmpdir } from 'node:os'
import { describe, expect, it } from 'vitest'

import { memberOf, pinOf } from '../../members/test/support/samples.ts'
import { type SoloConsensus, startConsensus } from '../../members/test/support/solo-consensus.ts'
import { Counters } from '../src/metrics/counters.ts'
import { metricsText } from '../src/metrics/metrics-text.ts'
import { RecentDepartures } from '../src/metrics/recent-departures.ts'

const SELF = memberOf('alice').peerId

/** The values in a text for Prometheus, by name and labels. */
function valuesIn(text: string): Record<string, number> {
  const lines = text.split('\n').filter((line) => line !== '' && !line.startsWith('#'))
  return Object.fromEntries(lines.map((line) => [line.slice(0, line.lastIndexOf(' ')), Number(line.split(' ').at(-1))]))
}

describe('Counters', () => {
  it('counts writes by their result, and passes the result on', async () => {
    const counters = new Counters()
    const respond = (outcome: object): Promise<Committed<PinOutcome>> =>
      Promise.resolve({ outcome: outcome as PinOutcome, revision: 7 })
    await expect(counters.write(respond({ kind: 'pinned' }))).resolves.toMatchObject({ revision: 7 })
    await counters.write(respond({ kind: 'conflict' }))
    await counters.write(respond({ kind: 'expired' }))
    const errors = [
      new RefusedError('removed'),
      new NoLeaderError('none'),
      new OverloadedError('busy'),
      new CommitOutcomeUnknownError('late'),
      new DOMException('the client disconnected', 'AbortError'),
      new StoppedError('halted'),
    ]
    for (const error of errors) await expect(counters.write(Promise.reject(error))).rejects.toBe(error)

    expect(valuesIn(await counters.text())).toMatchObject({
      'pinset_writes_total{result="committed"}': 1,
      'pinset_writes_total{result="conflict"}': 1,
      'pinset_writes_total{result="refused"}': 2,
      'pinset_writes_total{result="no-leader"}': 1,
      'pinset_writes_total{result="overloaded"}': 1,
      'pinset_writes_total{result="unknown"}': 2,
      'pinset_writes_total{result="failed"}': 1,
      pinset_write_duration_seconds_count: 9,
    })
  })

  it('counts HTTP requests, and measures only those whose duration matters', async () => {
    const counters = new Counters()
    counters.responded('api', { endpoint: 'GET /id', status: 200, durationMs: 20 })
    counters.responded('api', { endpoint: 'GET /pins', status: 200, durationMs: null })
    counters.responded('pinningService', { endpoint: 'GET /pins', status: 200, durationMs: 30 })
    const values = valuesIn(await counters.text())
    expect(values).toMatchObject({
      'pinset_http_requests_total{api="rest",endpoint="GET /id",status="200"}': 1,
      'pinset_http_requests_total{api="rest",endpoint="GET /pins",status="200"}': 1,
      'pinset_http_requests_total{api="pinning-service",endpoint="GET /pins",status="200"}': 1,
      'pinset_http_request_duration_seconds_sum{api="rest",endpoint="GET /id"}': 0.02,
      'pinset_http_request_duration_seconds_sum{api="pinning-service",endpoint="GET /pins"}': 0.03,
    })
    expect(values).not.toHaveProperty(['pinset_http_request_duration_seconds_sum{api="rest",endpoint="GET /pins"}'])
  })

  it('counts a new leader, but not a new term of the same leader, and not its absence', async () => {
    const counters = new Counters()
    const consensus = await startConsensus()
    counters.watch(consensus)
    for (const leader of ['a', null, 'a', 'a', 'b', null] as (PeerId | null)[]) {
      consensus.emit('leader:change', { leader, term: 1 })
    }
    expect(valuesIn(await counters.text())).toMatchObject({ pinset_leader_changes_total: 2 })
  })
})

describe('metricsText()', () => {
  const member = (name: string, changes: Partial<MemberStatus> = {}): MemberStatus => ({
    ...memberOf(name),
    wanted: 'voter',
    reachable: true,
    matchIndex: null,
    appliedIndex: 5,
    respondedAtMs: null,
    allocatedPins: 0,
    ...changes,
  })

  /** A follower that has lost its leader. */
  async function startFollower(members: readonly MemberStatus[]): Promise<SoloConsensus> {
    const consensus = await startConsensus()
    const status = consensus.status()
    const quorum = { size: 2, reachable: 1, tolerates: 0 }
    consensus.status = () => ({ ...status, peerId: SELF, role: 'follower', leader: null, term: 3, members, quorum })
    return consensus
  }

  const tracker = {
    counts: async (held: number) => ({ byStatus: { pinned: held }, arrivingBytes: 0 }),
    oldestCheckMs: null,
  }
  const watch = {
    health: async () => ({ identity: null, error: 'no answer' }) as const,
    storage: null,
    damagedBlocks: 0,
    writeError: undefined,
  }
  const read = async (consensus: SoloConsensus): Promise<Record<string, number>> => {
    const allocator = { unplacedCopies: 0 }
    const components = {
      consensus,
      connections: {
        connectionReports: () => new Map([[SELF, [{ peerId: memberOf('bob').peerId, relay: null }]]]),
        dialProblem: () => null,
      },
      tracker,
      allocator,
      watch,
      ipfsConnections: { own: [] },
      recentDepartures: { read: async () => undefined },
      counters: new Counters(),
      backups: { status: undefined },
    }
    return valuesIn(await metricsText(components, { peerId: SELF, name: 'alice', directory: tmpdir() }))
  }

  it('shows the cluster as this peer sees it, and forgets members that have left', async () => {
    const members = [member('alice'), member('bob', { reachable: false, appliedIndex: null })]
    const consensus = await startFollower(members)
    await consensus.put(pinOf('photos'))
    const labels = (name: string): string => `{member="${name}",member_id="${memberOf(name).peerId}"}`
    const values = await read(consensus)
    expect(values).toMatchObject({
      pinset_has_leader: 0,
      pinset_is_member: 1,
      pinset_voters: 2,
      [`pinset_member_reachable${labels('alice')}`]: 1,
      [`pinset_member_reachable${labels('bob')}`]: 0,
      [`pinset_member_connection${labels('bob').replace('}', ',state="down"}')}`]: 1,
      [`pinset_member_connection${labels('bob').replace('}', ',state="direct"}')}`]: 0,
      pinset_failures_tolerated: 0,
      [`pinset_member_applied_index${labels('alice')}`]: 5,
      pinset_pins: 1,
      'pinset_peer_pins{status="pinned"}': 1,
      'pinset_peer_pins{status="pin_error"}': 0,
      pinset_ipfs_up: 0,
    })
    expect(values).not.toHaveProperty([`pinset_member_applied_index${labels('bob')}`])
    expect(values).not.toHaveProperty('pinset_ipfs_free_bytes')

    members.pop()
    expect(Object.keys(await read(consensus)).filter((name) => name.includes('bob'))).toEqual([])
  })

  it('shows everything else if the pinset cannot be read', async () => {
    const consensus = await startFollower([member('alice')])
    consensus.state = () => Promise.reject(new OverloadedError('too many views'))
    const values = await read(consensus)
    expect(values).toMatchObject({ pinset_term: 3 })
    expect(values).not.toHaveProperty('pinset_pins')
  })
})

describe('RecentDepartures', () => {
  it('gives the result of a slow survey to later scrapes of the same term', async () => {
    const slow = Promise.withResolvers<Departures>()
    const surveys = [slow.promise]
    const recent = new RecentDepartures(() => surveys.shift() ?? new Promise(() => {}))
    expect(await recent.read(1, 0)).toBeUndefined()

    const lost = { tolerates: { votes: 0 }, hasUnreachablePins: true, members: [] }
    slow.resolve(lost)
    expect([await recent.read(1, 0), await recent.read(1, 0), await recent.read(2, 0)]).toEqual([lost, lost, undefined])
  })
})
