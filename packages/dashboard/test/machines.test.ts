import type { ClusterStatus, MemberConnection, MemberStatus, PeerId, PeerInfo } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { conditionsOf } from '../src/page/machines/conditions.ts'
import { edgesOf, connectionProblems } from '../src/page/machines/connection-graph.ts'

const OFF = { reachable: false }
const AWAY = { reachable: false, mayBeAway: true, suffrage: 'learner', wanted: 'learner' } as const

/**
 * The connections of a machine that is off are down.
 *
 * @param states - other connections, such as `{ 'a b': 'relayed' }`.
 */
function statusOf(
  machines: Readonly<Record<string, Partial<MemberStatus>>>,
  states: Readonly<Record<string, MemberConnection['state']>> = {},
): ClusterStatus {
  const plain = { reachable: true, suffrage: 'voter', wanted: 'voter', respondedAtMs: null, allocatedPins: 0 }
  const members = Object.entries(machines).map(([name, more]) => ({ ...plain, peerId: name, name, ...more }))
  const connections = members.flatMap((one, at) =>
    members.slice(at + 1).map((other) => ({
      peerIds: [one.name, other.name],
      state: states[`${one.name} ${other.name}`] ?? (one.reachable && other.reachable ? 'direct' : 'down'),
    })),
  )
  return {
    members,
    connections,
    commitIndex: 0,
    haltedReason: null,
    quorum: { size: 2, reachable: 2 },
  } as unknown as ClusterStatus
}

function problemEdges(status: ClusterStatus): string[] {
  return edgesOf(status).flatMap(({ kind, peerIds }) => (kind === 'direct' ? [] : `${peerIds.join(' ')} ${kind}`))
}

describe('conditionsOf', () => {
  it('puts failed machines first, and machines that may be away last', () => {
    const status = statusOf({ a: AWAY, b10: {}, b2: {}, full: {}, kubo: {}, off: OFF, rotten: {}, worn: {} })
    const healthy = { ipfs: {}, storage: null, pins: { byStatus: { pinned: 2 } } }
    const infos = {
      b2: healthy,
      full: { ...healthy, storage: { usedBytes: 99, freeBytes: 1 } },
      kubo: { ...healthy, ipfs: null, ipfsError: 'start Kubo' },
      rotten: { ...healthy, pins: { byStatus: { pinned: 1, pin_error: 1 }, damaged: 1 } },
      worn: { ...healthy, writeError: 'the disk is read-only' },
    }
    const peers = new Map(Object.entries(infos)) as unknown as Map<PeerId, PeerInfo>
    expect(conditionsOf({ status, peers }).map(({ member, level, text }) => [member.name, level, text])).toEqual([
      ['kubo', 'failed', 'Its IPFS node does not answer'],
      ['off', 'failed', 'No answer'],
      ['rotten', 'failed', '1 copy to repair'],
      ['worn', 'failed', 'Cannot store files'],
      ['full', 'warning', 'Almost full'],
      ['b2', 'running', 'All 2 pins'],
      ['b10', 'running', 'Running'],
      ['a', 'away', 'Away'],
    ])
  })

  it('blames no other machine on a peer that has halted or was removed', () => {
    const status = { ...statusOf({ a: OFF, b: OFF }), peerId: 'a' as PeerId }
    const listTexts = (own: Partial<ClusterStatus>): string[] =>
      conditionsOf({ status: { ...status, ...own }, peers: new Map() }).map(({ text }) => text)

    expect(listTexts({ haltedReason: 'it is a copy' })).toEqual(['Halted', 'Not known here'])
    expect(listTexts({ relation: 'removed' })).toEqual(['Not known here', 'Not known here'])
  })

  it('suggests to remove a machine only while the cluster can do that', () => {
    const status = statusOf({ a: {}, b: {}, c: OFF })
    const advice = (reachable: number): string | undefined =>
      conditionsOf({ status: { ...status, quorum: { size: 2, reachable, tolerates: 0 } }, peers: new Map() })[0]?.advice
    expect(advice(2)).toContain('can remove it')
    expect(advice(1)).not.toContain('remove')
  })
})

describe('the connections of the picture', () => {
  const many = Object.fromEntries(Array.from({ length: 18 }, (_, at) => [`m${at}`, {}]))

  it('include the missing connections of a failed machine only in a small cluster', () => {
    expect(problemEdges(statusOf({ a: {}, b: {}, c: OFF, laptop: AWAY }))).toEqual(['a c down', 'b c down'])
    expect(problemEdges(statusOf({ ...many, c: OFF }))).toEqual([])
  })

  it('include the missing connections of a machine that another machine still reaches', () => {
    expect(problemEdges(statusOf({ ...many, c: OFF }, { 'm1 c': 'direct' }))).toContain('m0 c down')
  })

  it('count as problems if they are down between running machines', () => {
    const status = statusOf({ a: {}, b: {}, c: {}, d: OFF }, { 'a b': 'down', 'a c': 'relayed' })
    const ipfsDisconnections = [{ peerIds: ['b', 'c'] as PeerId[], message: '' }]
    expect(connectionProblems({ ...status, ipfsDisconnections })).toEqual([
      '1 connection is missing',
      '1 IPFS connection is down',
    ])
  })
})
