/** Mutants of "a new or differing member starts from a snapshot, and nobody relies on a state that differs". */
import type { Edit, Mutant } from './mutant.ts'

const replica = 'packages/replica/src'
const compare = `${replica}/membership/compare.ts`
const verdict = `${replica}/membership/state-verdict.ts`

const file = 'packages/replica/test/different-states.long.test.ts'
const gateTest = { file: 'test/integration/library/gate.long.test.ts', name: 'state diverged' }
const verdictTest = { file: 'packages/replica/test/membership/state-verdict.test.ts' }

/** The comparison also keeps out a learner that has stopped, or is far behind. */
export const promoteUncompared: Edit = {
  file: `${replica}/membership/promotions.ts`,
  find: "if (change.kind === 'promote-peer') {",
  replace: "if (change.kind === 'promote-peer' && signal.aborted) {",
}

export const differentStateMutants: readonly Mutant[] = [
  {
    id: 'c-states-new-member-replays-the-log',
    file: `${replica}/raft-runtime.ts`,
    find: 'startFromSnapshot: true',
    replace: 'startFromSnapshot: false',
    harm: 'A new member applies old entries with a newer release, and gets another state.',
    test: { file, name: 'although the log is complete' },
  },
  {
    id: 'c-states-write-before-the-first-snapshot',
    file: `${replica}/writes/requests.ts`,
    find: "this.#runtime.peerset.relation === 'joining' ? null : ",
    replace: '',
    harm: 'The first write of a new member has an unknown outcome.',
    test: { file, name: 'before its snapshot' },
  },
  {
    id: 'c-states-differing-learner-is-promoted',
    ...promoteUncompared,
    harm: 'Peers with a wrong state can become the majority.',
    test: { file, name: 'only after the repair' },
  },
  {
    id: 'c-states-no-checkpoints-by-time',
    file: `${replica}/driver/checkpoints.ts`,
    find: "if (content.kind === 'noop') return false",
    replace: "if (content.kind !== 'membership') return false",
    harm: 'Under a steady load, a distant learner waits a thousand entries for its vote.',
    test: { file, name: 'always behind' },
  },
  {
    id: 'c-states-differing-peer-is-read',
    file: `${replica}/reads.ts`,
    find: "'innerLinearizable' : 'inner'",
    replace: "'inner' : 'inner'",
    harm: 'Linearizable reads on two peers give different values.',
    test: { file, name: 'two voters' },
  },
  {
    id: 'c-states-differing-leader-sends-snapshots',
    file: `${replica}/raft-runtime.ts`,
    find: 'if (this.#difference !== undefined) throw divergedError(this.#difference)',
    replace: '',
    harm: 'A wrong state spreads to other members.',
    test: { file, name: 'two voters' },
  },
  {
    id: 'c-states-garbage-is-collected',
    file: 'packages/tracker/src/workers/wanted-roots.ts',
    find: 'consensus.isDiverged()',
    replace: 'consensus.isDiverged() && Date.now() < 0',
    harm: 'A peer deletes the content of pins that its wrong state lacks.',
    test: { file: 'test/end-to-end/different-states.full.test.ts', name: 'two voters' },
  },
  {
    id: 'c-states-restart-forgets',
    file: 'packages/replica/src/raft-runtime.ts',
    find: 'markDiverged(isDiverged)',
    replace: 'markDiverged(false)',
    harm: 'After a restart, a peer deletes the content that its wrong state lacks.',
    test: { file: 'test/end-to-end/different-states.full.test.ts', name: 'two voters' },
  },
  {
    id: 'c-states-gateway-publishes',
    file: 'packages/privacy/src/serving/public-content.ts',
    find: 'if (this.#components.consensus.isDiverged()) throw notUpToDate()',
    replace: '',
    harm: 'The gateway serves content that the other voters have denied.',
    test: { file: 'packages/privacy/test/public-content.test.ts', name: 'differs' },
  },
  {
    id: 'c-states-node-publishes',
    file: 'packages/privacy/src/serving/node-access.ts',
    find: 'if (consensus.isDiverged())',
    replace: 'if (false)',
    and: [{ file: 'packages/privacy/src/serving/node-access.ts', find: ' || consensus.isDiverged()', replace: '' }],
    harm: 'The IPFS node serves content that the other voters have denied.',
    test: { file: 'packages/privacy/test/node-access.test.ts', name: 'differs' },
  },
  {
    id: 'c-states-backups-are-replaced',
    file: `${replica}/membership/gate.ts`,
    find: "backup: ['stopped', 'removed', 'not-joined', 'diverged']",
    replace: "backup: ['stopped', 'removed', 'not-joined']",
    harm: 'Backups of a wrong state replace the good ones.',
    test: gateTest,
  },
  {
    id: 'c-states-differing-peer-takes-writes',
    file: `${replica}/membership/gate.ts`,
    find: "write: ['stopped', 'removed', 'halted', 'diverged']",
    replace: "write: ['stopped', 'removed', 'halted']",
    harm: 'A peer writes what it has decided from a wrong state.',
    test: gateTest,
  },
  {
    id: 'c-states-snapshot-before-comparison',
    file: 'packages/replica/src/raft-runtime.ts',
    find: 'await handler.beforeSnapshot(to as PeerId)',
    replace: '',
    harm: 'A wrong leader makes its own majority.',
    test: { file, name: 'before they have noticed' },
  },
  {
    id: 'c-states-outvoted-is-not-saved',
    file: 'packages/replica/src/membership/compare.ts',
    find: 'await this.#saveOutvoted',
    replace: 'if (signal.aborted) await this.#saveOutvoted',
    harm: 'A wrong majority erases the only right state.',
    test: { file: 'test/end-to-end/different-states.full.test.ts', name: 'one of three' },
  },
  {
    id: 'c-states-tokens-are-accepted',
    file: 'packages/peer/src/auth/users.ts',
    find: 'consensus.isDiverged()',
    replace: 'consensus.isDiverged() && Date.now() < 0',
    harm: 'A removed user still reads private content.',
    test: { file: 'test/end-to-end/different-states.full.test.ts', name: 'two voters' },
  },
  {
    id: 'c-states-dispute-cannot-be-ended',
    file: `${replica}/membership/quorum.ts`,
    find: 'working + diverged',
    replace: 'working + 0 * diverged',
    harm: 'The operator cannot take the vote from one of two differing voters.',
    test: { file, name: 'two voters' },
  },
  {
    id: 'c-states-repair-without-a-majority',
    file: compare,
    find: '!this.#verdict.isOutvoted || ',
    replace: '',
    harm: 'Both voters of a dispute can give up their states.',
    test: { file, name: 'two voters' },
  },
  {
    id: 'c-states-outvoted-leader-stays',
    file: compare,
    find: 'if (runtime.isLeader) this.#handOver(voters)',
    replace: '',
    harm: 'A leader with a wrong state holds up all writes.',
    test: { file, name: 'does not lead meanwhile' },
  },
  {
    id: 'c-states-compare-the-chain-alone',
    file: verdict,
    find: ' && bytesEqual(one.digest, other.digest)',
    replace: '',
    harm: 'A peer whose state differs from the majority still answers reads.',
    test: verdictTest,
  },
  {
    id: 'c-states-half-is-a-majority',
    file: verdict,
    find: '> ofVoters.size / 2',
    replace: '>= ofVoters.size / 2',
    harm: 'One of two voters gives up its state, which may be the right one.',
    test: verdictTest,
  },
  {
    id: 'c-states-old-checkpoint-ends-a-dispute',
    file: verdict,
    find: 'if (mine.index < this.index) continue',
    replace: '',
    harm: 'A peer forgets a difference when the other voter stops.',
    test: verdictTest,
  },
  {
    id: 'c-states-other-log-is-kept',
    file: verdict,
    find: "return { kind: 'other-log', index, voters }",
    replace: "return { kind: 'outvoted', index, voters }",
    harm: 'A peer votes with a log that has other committed entries.',
    test: verdictTest,
  },
]
