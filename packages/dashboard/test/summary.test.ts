import type { ClusterStatus, CopyCounts, MemberStatus, PeerId, PeerInfo, PinCounts } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { othersText, summaryOf } from '../src/page/summary.ts'

interface Machine {
  readonly off?: boolean
  readonly mayBeAway?: boolean
  readonly allocatedPins?: number
  readonly respondedAtMs?: number
  /** The machine answers the others, but not the request what it has. */
  readonly silent?: boolean
  readonly ipfsError?: string
  readonly ipfsPeerId?: string
  readonly pins?: PinCounts['byStatus']
  readonly damaged?: number
  readonly arrivingBytes?: number
  readonly arrivingTotalBytes?: number
  /** Of 100 GB. */
  readonly freeBytes?: number
  readonly limit?: string
}

/** The sentences for a cluster of these machines, seen from the first one. */
function said(
  machines: Readonly<Record<string, Machine>>,
  lacking: Partial<CopyCounts> = {},
  more: Partial<ClusterStatus> = {},
  hasUnreachablePins = false,
): string[] {
  const entries = Object.entries(machines)
  const reachable = entries.filter(([, { off }]) => off !== true).length
  const size = Math.floor(entries.length / 2) + 1
  const status = {
    relation: 'member',
    secretIsChanging: false,
    haltedReason: null,
    leader: entries[0]?.[0],
    members: entries.map(
      ([name, { off = false, mayBeAway = false, respondedAtMs = null, allocatedPins = 0 }]) =>
        ({
          peerId: name,
          name,
          suffrage: mayBeAway ? 'learner' : 'voter',
          wanted: mayBeAway ? 'learner' : 'voter',
          mayBeAway,
          reachable: !off,
          respondedAtMs,
          allocatedPins,
        }) as unknown as MemberStatus,
    ),
    replication: { min: -1, max: -1 },
    quorum: { size, reachable, tolerates: Math.max(0, reachable - size) },
    ...more,
  } as unknown as ClusterStatus
  const peers = entries.map(([name, machine]) => {
    const { off = false, silent = off, ipfsError = '', pins = { pinned: 12 }, arrivingBytes = 0 } = machine
    const { arrivingTotalBytes: total, freeBytes = 5e10 } = machine
    const storage = { usedBytes: 1e11 - freeBytes, freeBytes, limit: machine.limit }
    const counts = {
      byStatus: pins,
      damaged: machine.damaged,
      arrivingBytes,
      ...(total === undefined ? {} : { arrivingTotalBytes: total }),
    }
    const info = {
      pins: silent ? null : counts,
      ipfs: ipfsError === '' ? { id: machine.ipfsPeerId } : null,
      ipfsError,
      storage,
      error: '',
    }
    return [name as PeerId, info as PeerInfo] as const
  })
  const ownPins = entries[0]?.[1].pins ?? { pinned: 12 }
  const copies = {
    total: Object.values(ownPins).reduce((sum, count) => sum + count, 0),
    incomplete: 0,
    silentPeers: [],
    unfinished: 0,
    failed: 0,
    withoutCopy: 0,
    unreachable: 0,
    isExact: true,
    ...lacking,
  }
  const tolerates = { votes: status.quorum.tolerates, copies: entries.length - 1 }
  const departures = { tolerates, hasUnreachablePins }
  const { tone, title, detail } = summaryOf({ status, peers: new Map(peers), copies, departures })
  return [tone, title, detail]
}

describe('the sentence at the top', () => {
  it('says that everything is safe', () => {
    expect(said({ nas: {}, attic: {}, office: {} })).toEqual([
      'good',
      'Everything is on 3 of 3 machines',
      '12 pins, counting all versions. You can lose any machine and go on working.',
    ])
  })

  it('counts a sharded pin once', () => {
    expect(said({ nas: { pins: { pinned: 56 } } }, { total: 1 })[2]).toMatch(/^1 pin\./u)
  })

  it('names a relay on which the other machines depend', () => {
    const connections = [{ peerIds: ['attic', 'office'], state: 'relayed', relay: 'nas' }]
    const more = { connections, quorum: { size: 2, reachable: 3, tolerates: 0 } } as unknown as ClusterStatus
    const [, , detail] = said({ nas: {}, attic: {}, office: {} }, {}, more)
    expect(detail).toContain('some machines reach each other only through nas, and adding can stop without it')
    const empty = { pins: {} }
    expect(said({ nas: empty, attic: empty, office: empty }, {}, more)[2]).toContain('only through nas')
    const spread = { pins: { pinned: 1, remote: 1 } }
    expect(said({ nas: spread, attic: spread, office: spread }, {}, more)[2]).toContain('only through nas')
  })

  it('says how many machines must come back', () => {
    const off = { off: true }
    expect(said({ a: {}, b: off, c: off, d: off, e: off })[2]).toContain('Start 2 of b, c, d, and e again.')
  })

  it('does not wait for a machine that may be away and is off', () => {
    expect(said({ nas: {}, attic: {}, office: {}, laptop: { off: true, mayBeAway: true } })[1]).toBe(
      'Everything is on 3 of 3 machines',
    )
  })

  const spread = { pins: { pinned: 11, remote: 1 } }

  it('counts the same pins without a copy as its list and the command', () => {
    const attic = { off: true, mayBeAway: true, allocatedPins: 1 }
    expect(said({ nas: spread, office: spread, attic }, { withoutCopy: 2, unreachable: 1 })).toEqual([
      'problem',
      '2 pins have no reachable copy',
      '1 is kept only on machines that do not answer. Start attic again.',
    ])
  })

  it.each([true, false])('is red while a pin is only on a machine that is off (may be away: %s)', (mayBeAway) => {
    const attic = { off: true, mayBeAway, allocatedPins: 1 }
    expect(said({ nas: spread, office: spread, attic }, { withoutCopy: 1, unreachable: 1 })).toEqual([
      'problem',
      '1 pin has no reachable copy',
      'It is kept only on machines that do not answer. Start attic again.',
    ])
  })

  it('warns about a machine that may be away if one of the copies of a pin is allocated to it', () => {
    const attic = { off: true, mayBeAway: true, allocatedPins: 1 }
    expect(said({ nas: {}, office: spread, attic }).slice(0, 2)).toEqual(['warning', 'attic does not answer'])
  })

  it('names the machine that is away when no other machine has the content', () => {
    const searching = { pins: { pinned: 11, pinning: 1 } }
    const machines = { nas: searching, office: searching, laptop: { off: true, mayBeAway: true } }
    expect(said(machines, { withoutCopy: 1 })).toEqual([
      'warning',
      'Looking for the content of 1 pin',
      'No machine that answers has it yet. It may be on laptop. Open the pin to see what you can do.',
    ])
  })

  it('counts pins, not machines, when each machine lacks another pin', () => {
    const lacksOne = { pins: { pinned: 11, pinning: 1 } }
    expect(said({ nas: lacksOne, attic: lacksOne }, { unfinished: 2 })[1]).toBe('Copying 2 pins to all machines')
  })

  it('says where new files are kept when nothing is pinned', () => {
    expect(said({ nas: { pins: {} }, attic: { pins: {} } })).toEqual([
      'good',
      'Both machines are ready',
      'New files and folders are kept on 2 machines.',
    ])
  })

  it('does not promise a copy on each machine when the pins are spread over them', () => {
    const pins = { pinned: 8, remote: 4 }
    expect(said({ nas: { pins }, attic: { pins }, office: { pins } })).toEqual([
      'good',
      'Everything has all of its copies',
      '12 pins, counting all versions. Some are not on all machines. Open a pin to see where it is. 2 machines may fail without the loss of a file.',
    ])
  })

  it('names the machine that does not answer, and says what is left and what to do', () => {
    expect(said({ nas: {}, attic: {}, office: { off: true } })).toEqual([
      'warning',
      'office does not answer',
      'Everything is still on 2 machines. Start office again, and it catches up by itself. If Pinset is running there, its log says what is wrong. If another machine stops before that, nothing can be added or removed.',
    ])
  })

  it('counts the machines that are left as one if they use the same IPFS node', () => {
    const shared = { ipfsPeerId: 'kubo' }
    expect(said({ nas: shared, attic: shared, office: { off: true } })[2]).toMatch(
      /^Everything is still on 1 machine\./u,
    )
  })

  it('says since when it does not answer', () => {
    const respondedAtMs = new Date().setHours(0, 0, 0)
    expect(said({ nas: {}, attic: {}, office: { off: true, respondedAtMs } })[1]).toMatch(
      /^office has not answered since (00|12):00/u,
    )
  })

  it('says when nothing can be written, and which machines would change that', () => {
    expect(said({ nas: {}, attic: { off: true }, office: { off: true } })).toEqual([
      'problem',
      'Nothing can be added or removed now',
      'Only 1 of 3 machines answers, and 2 are needed. Start attic or office again. You can still open what this machine has. ' +
        'A machine that runs may be cut off, for example without its relay: `pinset cluster status` shows the connections. ' +
        'If the others are lost for good, see `pinset cluster recover --help`.',
    ])
  })

  it('never says that everything is safe if a machine does not say what it has', () => {
    expect(said({ nas: {}, attic: {}, office: { silent: true } })[1]).toBe('Waiting for office')
    expect(said({ nas: {}, attic: { off: true }, office: { silent: true } })[2]).not.toContain('Everything')
    expect(said({ nas: {}, attic: {}, office: { ipfsError: 'refused' } })).toEqual([
      'warning',
      'The IPFS node of office does not answer',
      'refused',
    ])
  })

  it('shows how much of the content has arrived', () => {
    const arriving = { pins: { pinned: 10, pinning: 2 }, arrivingBytes: 1_200_000_000, arrivingTotalBytes: 4e9 }
    expect(said({ nas: {}, attic: {}, office: arriving })).toEqual([
      'busy',
      'Copying 2 pins to office',
      'You can go on working. 1.2 GB of 4.0 GB has arrived.',
    ])
  })

  it('says the same before and after each attempt while no machine has found the content', () => {
    const searching = { pins: { pinned: 11, pinning: 1 } }
    const failed = { pins: { pinned: 11, pin_error: 1 } }
    const expected = [
      'busy',
      'Looking for the content of 1 pin',
      'No machine has it yet. Open the pin to see what you can do.',
    ]
    expect(said({ nas: searching, attic: searching, office: searching }, { withoutCopy: 1 })).toEqual(expected)
    expect(said({ nas: searching, attic: failed, office: searching }, { withoutCopy: 1 })).toEqual(expected)
    expect(said({ nas: failed, attic: failed, office: failed }, { withoutCopy: 1 })).toEqual(expected)
  })

  it('does not look for the content of a pin that has no room', () => {
    const failed = { pins: { pinned: 11, pin_error: 1 } }
    expect(said({ nas: failed }, { withoutCopy: 1, lacksRoom: true })[1]).toBe('nas cannot get 1 pin')
  })

  it('warns before the first pin if two machines cannot exchange content', () => {
    const ipfsDisconnections = [{ peerIds: [], message: 'the IPFS nodes of nas and attic cannot connect' }]
    expect(said({ nas: { pins: {} }, attic: { pins: {} } }, {}, { ipfsDisconnections })).toEqual([
      'warning',
      'Some machines cannot exchange files',
      'The IPFS nodes of nas and attic cannot connect.',
    ])
  })

  it('names the machine with damaged copies', () => {
    const [tone, title] = said({ nas: {}, attic: { pins: { pinned: 10, pin_error: 2 }, damaged: 2 } })
    expect([tone, title]).toEqual(['problem', 'attic has 2 copies to repair'])
    const rotten = { pins: { pinned: 11, pin_error: 1 }, damaged: 1 }
    expect(said({ nas: rotten, attic: rotten })).toEqual([
      'problem',
      'attic and nas have copies to repair',
      expect.stringContaining('add the same files again'),
    ])
  })

  it('warns before a disk is full', () => {
    expect(said({ nas: { freeBytes: 4e9 }, attic: {}, office: {} })).toEqual([
      'warning',
      'nas is almost full',
      'Remove what you no longer need, and then see `pinset ipfs gc --help`. Or use a larger disk. If another machine has room, `pinset rebalance` moves the files that are not on all machines.',
    ])
    expect(said({ nas: { freeBytes: 4e9, limit: 'the limit' } })[2]).toContain('Or raise the limit.')
    expect(said({ nas: { freeBytes: 4e9 }, attic: { freeBytes: 4e9 } })[2]).toContain('Or give them more space.')
  })

  it('reports lost content before a full disk, although the machines still search for it', () => {
    const machines = { nas: { freeBytes: 4e9, pins: { pinned: 11, pinning: 1 } }, office: {} }

    const [tone, title] = said(machines, { incomplete: 1, unfinished: 1, withoutCopy: 1 }, {}, true)

    expect([tone, title]).toEqual(['problem', 'Some pins have no reachable copy'])
  })

  it('warns while the copies of a removed machine are missing', () => {
    const [tone, title] = said({ nas: {}, office: {} }, { incomplete: 1, hasRemovedHolder: true })
    expect([tone, title]).toEqual(['warning', 'The copies of a removed machine are not replaced yet'])
  })

  it('counts a machine that has not heard of the newest pin yet as incomplete', () => {
    expect(said({ nas: {}, attic: {}, office: { pins: { pinned: 11 } } })[1]).toBe('Copying 1 pin to office')
  })

  it('names the machine on which pins have failed', () => {
    expect(said({ nas: {}, attic: {}, office: { pins: { pinned: 9, pin_error: 3 } } })[1]).toBe(
      'office cannot get 3 pins',
    )
  })
})

describe('othersText()', () => {
  it.each([
    [[], 1, /^$/u],
    [[true], 2, /cannot add or remove/u],
    [[true, true], 2, /go on without it/u],
    [[true, false], 2, /cannot add or remove/u],
  ])('tells whether the other voters have a quorum: %j', (others, size, expected) => {
    const members = [true, ...others].map((reachable, at) => ({ peerId: `p${at}`, suffrage: 'voter', reachable }))
    expect(othersText({ peerId: 'p0', members, quorum: { size } } as unknown as ClusterStatus)).toMatch(expected)
  })
})
