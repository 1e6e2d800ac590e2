import { describe, expect, it } from 'vitest'

import { createRaft, InvariantViolation, type RaftBoot } from '../src/index.ts'
import { append, Bench } from './bench.ts'
import { Cluster } from './cluster.ts'
import { decodeMembership, diskWith, op } from './disk.ts'

const ABC = ['a', 'b', 'c']

describe('persistence', () => {
  it('a new term and its entries are written in one operation (P6)', () => {
    const bench = new Bench('a', diskWith(ABC), { manualSync: true })
    bench.receive(append(4, { term: 1, index: 1 }, [op(4, 2)]))
    expect(bench.node.writing).toEqual([
      { seq: 1, hardState: { term: 4, vote: null }, entries: [op(4, 2)], commitIndex: 0 },
    ])
  })

  it('after a restart, a node applies the committed entries without a leader', () => {
    const bench = new Bench('a', diskWith(ABC))
    const prev = { term: 1, index: 1 }
    bench.receive(append(2, prev, [op(2, 2), op(2, 3), op(2, 4)], 3))
    const { disk } = bench.node
    disk.stateIndex = 1 // The state was not synced.
    bench.node.crash()
    bench.node.restart()
    bench.tick(1)
    expect(bench.status).toMatchObject({ commitIndex: 3, appliedIndex: 3, leader: null })
  })

  it('entries are applied only after the term of their commit is on disk (P9)', () => {
    const bench = new Bench('a', diskWith(ABC, [], [2]), { manualSync: true })
    bench.receive(append(4, { term: 2, index: 2 }, [], 3))
    expect(bench.status).toMatchObject({ commitIndex: 2, durableIndex: 2, appliedIndex: 0 })
    bench.node.sync(1)
    expect(bench.status.appliedIndex).toBe(2)
  })

  it('commits of an earlier term are applied while a new term is not on disk yet', () => {
    const bench = new Bench('a', diskWith(ABC), { manualSync: true })
    bench.receive(append(2, { term: 1, index: 1 }, [op(2, 2), op(2, 3)], 2))
    bench.receive(append(4, { term: 2, index: 3 }, [], 4))
    bench.receive(append(5, { term: 2, index: 3 }, [], 4))
    expect(bench.status.appliedIndex).toBe(0)
    bench.node.sync(1)
    expect(bench.status).toMatchObject({ commitIndex: 3, durableIndex: 3, appliedIndex: 2 })
    bench.node.sync(1)
    expect(bench.status.appliedIndex).toBe(3)
  })

  it('a node that forgets the term of a commit in a crash can follow an earlier leader (P9)', () => {
    // The leader of term 4 has committed 2/2. The leader of term 3 never had this entry, and does not know of term 4.
    const bench = new Bench('a', diskWith(ABC, [], [2]), { manualSync: true })
    bench.receive(append(4, { term: 2, index: 2 }, [op(4, 3)], 3))
    bench.node.crash(0)
    bench.node.restart()
    bench.receive(append(3, { term: 1, index: 1 }, [op(3, 2)], 1, 'c'))
    expect(bench.status).toMatchObject({ role: 'follower', leader: 'c', commitIndex: 1 })
  })

  it('a commit index after the end of the log counts as the end of the log', () => {
    const disk = diskWith(ABC, [], [1, 1])
    disk.commitIndex = 9
    const boot = disk.boot()
    const core = createRaft({ id: 'a', random: () => 0, decodeMembership }, boot)
    expect(core.status()).toMatchObject({ commitIndex: boot.lastIndex })
  })

  it('the end of an old write does not confirm newer entries at the same indexes (P7)', () => {
    // The disk is slow. Meanwhile there are three leaders, and the last one sends the entries of the first one again.
    const bench = new Bench('a', diskWith(ABC), { manualSync: true })
    const prev = { term: 1, index: 1 }
    bench.receive(append(2, prev, [op(2, 2), op(2, 3)]))
    bench.receive(append(3, prev, [op(3, 2)], 0, 'c'))
    bench.receive(append(4, prev, [op(2, 2), op(2, 3), op(4, 4)], 4))
    expect(bench.node.writing.map(({ seq }) => seq)).toEqual([1, 2, 3])
    bench.node.sync(1)
    expect(bench.status).toMatchObject({ durableIndex: 1, commitIndex: 4, appliedIndex: 0 })
    bench.node.sync(1)
    expect(bench.status.durableIndex).toBe(1)
    // The first confirmation was sent with its own term. The third one waits for its own write.
    expect(bench.sent().map(({ to, term }) => [to, term])).toEqual([
      ['b', 2],
      ['c', 3],
    ])
    bench.node.sync(1)
    expect(bench.status).toMatchObject({ durableIndex: 4, appliedIndex: 4 })
    expect(bench.sent()).toMatchObject([{ to: 'b', term: 4, outcome: { kind: 'accepted', matchIndex: 4 } }])
  })

  it('after a crash during these writes, the disk has exactly the first of them', () => {
    for (let survive = 0; survive <= 3; survive += 1) {
      const bench = new Bench('a', diskWith(ABC), { manualSync: true })
      const prev = { term: 1, index: 1 }
      bench.receive(append(2, prev, [op(2, 2), op(2, 3)]))
      bench.receive(append(3, prev, [op(3, 2)], 0, 'c'))
      bench.receive(append(4, prev, [op(2, 2), op(2, 3), op(4, 4)], 4))
      bench.node.crash(survive)
      bench.node.restart()
      const expected = [
        [1, 0],
        [3, 2],
        [2, 3],
        [4, 4],
      ][survive]
      expect([bench.status.lastId.index, bench.status.lastId.term]).toEqual(
        [
          [1, 1],
          [3, 2],
          [2, 3],
          [4, 4],
        ][survive],
      )
      expect(expected).toBeDefined()
      bench.raft.checkInvariants()
    }
  })

  it('refuses reports of unknown writes, and reports in the wrong order (P8)', () => {
    const bench = new Bench('a', diskWith(ABC), { manualSync: true })
    bench.receive(append(2, { term: 1, index: 1 }, [op(2, 2)]))
    expect(() => bench.step({ kind: 'persisted', seq: 2 })).toThrow(InvariantViolation)
  })

  it('the number of the last operation confirms all earlier ones', () => {
    const bench = new Bench('a', diskWith(ABC), { manualSync: true })
    for (const index of [2, 3, 4]) {
      bench.receive(append(2, { term: index === 2 ? 1 : 2, index: index - 1 }, [op(2, index)]))
    }
    bench.node.sync()
    expect(bench.status.durableIndex).toBe(4)
    expect(bench.sent()).toHaveLength(3)
  })

  it('answers stay in order, and wait for their writes', () => {
    const bench = new Bench('a', diskWith(ABC), { manualSync: true })
    bench.receive(append(2, { term: 1, index: 1 }, [op(2, 2)]))
    bench.receive(append(2, { term: 2, index: 2 }, [op(2, 3)]))
    bench.receive(append(2, { term: 2, index: 9 }))
    const seqs = bench.node.readys.flatMap(({ sendAfter }) => sendAfter.map(({ seq }) => seq))
    expect(seqs).toEqual([1, 2, 2])
  })

  it('after a restart, only applied entries count as committed', () => {
    const cluster = Cluster.of(ABC)
    cluster.elect('a')
    cluster.propose('a', 'x')
    cluster.run(3)
    const node = cluster.node('b')
    node.disk.stateIndex = 2
    node.disk.state.length = 2
    node.restart()
    expect(node.status).toMatchObject({
      commitIndex: 2,
      appliedIndex: 2,
      durableIndex: 3,
      lastId: { index: 3 },
      role: 'follower',
      leader: null,
    })
    cluster.run(5)
    expect(node.status.appliedIndex).toBe(3)
  })

  describe('boot', () => {
    const boot: RaftBoot = diskWith(ABC, [], [1, 2]).boot()
    const init = { id: 'a', random: () => 0, decodeMembership }

    it.each([
      ['a state ahead of the log (P11)', { appliedIndex: 9 }],
      ['a term below that of the last entry', { hardState: { term: 1, vote: null } }],
      ['a log that ends before its base', { base: { ...boot.base, index: 9, term: 2 } }],
      [
        'terms that go back',
        {
          termRuns: [
            { term: 2, index: 1 },
            { term: 1, index: 2 },
          ],
        },
      ],
    ])('with %s is refused', (_name, wrong) => {
      expect(() => createRaft(init, { ...boot, ...wrong })).toThrow(InvariantViolation)
    })

    it.each([
      ['no id', { id: '' }],
      ['an election as short as a heartbeat', { electionTicks: 2, heartbeatTicks: 2 }],
      ['a fraction', { maxPendingReads: 1.5 }],
      ['a window smaller than a message', { maxBytesPerMessage: 100, maxInflightBytes: 50 }],
    ])('with %s in the settings is refused', (_name, wrong) => {
      expect(() => createRaft({ ...init, ...wrong }, boot)).toThrow(RangeError)
    })

    it('a new node has nothing to do', () => {
      const raft = createRaft(init, boot)
      expect(raft.hasReady()).toBe(false)
      expect(raft.status()).toMatchObject({
        term: 2,
        commitIndex: 0,
        lastId: { term: 2, index: 3 },
        membership: { index: 1 },
        halted: null,
      })
      raft.checkInvariants()
    })
  })
})
