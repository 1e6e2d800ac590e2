/** Mutants of consensus: joining, promotion, removal, and comparing the states of members. */
import type { Mutant } from './mutant.ts'

const src = 'packages/consensus/src'

export const consensusMembershipMutants: readonly Mutant[] = [
  {
    id: 'c-p40-admission-by-peer-id-alone',
    breaks: 'P40',
    file: `${src}/membership/cluster-members.ts`,
    find: 'if (records.some((record) => record.storageId === storageId)) return null',
    replace: 'if (records.length > 0) return null',
    harm: 'A peer that has lost its disk still takes part as the voter that it was before.',
  },
  {
    id: 'c-stranger-is-let-in',
    breaks: 'P23',
    file: `${src}/membership/cluster-members.ts`,
    find: 'if (known === undefined) return `',
    replace: "if (known === undefined) return storageId !== '' ? null : `",
    harm: 'Anyone who knows the secret can become leader and remove acknowledged pins.',
  },
  {
    id: 'c-told-member-is-not-let-in',
    file: `${src}/membership/peerset.ts`,
    find: 'this.#told !== null && this.#told.index > this.#committedIndex',
    replace: 'this.#told?.appliedTerm === 0 && this.#told.index > this.#committedIndex',
    harm: 'A member that was away refuses connections from a new leader, which needs its vote.',
  },
  {
    id: 'c-p23-old-membership-tells-of-a-removal',
    breaks: 'P23',
    file: `${src}/membership/peerset.ts`,
    find: 'return appliedIndex >= this.newest.index || appliedTerm > this.#lastTerm()',
    replace: 'return appliedIndex + appliedTerm + this.#lastTerm() >= 0',
    harm: 'A member that lags behind makes a newer member believe that it was removed.',
  },
  {
    id: 'c-change-that-was-lost-holds-for-ever',
    file: `${src}/membership/peerset.ts`,
    find: 'return appliedIndex >= this.newest.index || appliedTerm > this.#lastTerm()',
    replace: 'return (this.#told?.index ?? appliedIndex) >= this.newest.index && appliedTerm + this.#lastTerm() >= 0',
    harm: 'A peer believes for ever that it is a member, because of a change that only its own log contains.',
  },
  {
    id: 'c-p39-learner-far-behind-is-promoted',
    breaks: 'P39',
    file: `${src}/membership/leader-tasks.ts`,
    find: 'match > 0 && match >= lastIndex - CAUGHT_UP_ENTRIES ?',
    replace: 'match + lastIndex >= 0 ?',
    harm: 'A quorum needs a peer that has not caught up yet, and writes wait for it.',
  },
  {
    id: 'c-checkpoints-compare-the-chain-alone',
    file: `${src}/membership/compare.ts`,
    find: 'return Buffer.concat([head, digest]).toString',
    replace: 'return Buffer.concat([head, digest.subarray(digest.length)]).toString',
    harm: 'A peer whose state differs from the majority still answers reads.',
  },
  {
    id: 'c-one-peer-halts-all-others',
    file: `${src}/membership/compare.ts`,
    find: 'if (text !== textOf(mine) && count > voters / 2) return mine.index',
    replace: 'if (text !== textOf(mine) && count > 0) return mine.index',
    harm: 'One peer with a wrong state makes all other peers halt.',
  },
  {
    id: 'c-promotion-waits-for-a-commit',
    breaks: 'P39',
    file: `${src}/membership/leader-tasks.ts`,
    find: 'return view.membershipCommitted ? this.#due(view) : null',
    replace: 'return view.membership.members.length > 0 ? this.#due(view) : null',
    harm: 'A learner is promoted although it stopped long ago, because it had caught up before its addition was committed.',
  },
  {
    id: 'c-needed-voter-is-removed',
    file: `${src}/membership/changes.ts`,
    find: 'if (why === null) return',
    replace: "if (why !== '') return",
    harm: 'While one of three voters is down, another voter is removed by mistake, and all writes stop.',
  },
  {
    id: 'c-word-about-an-earlier-database-binds',
    breaks: 'P40',
    file: `${src}/membership/joiner.ts`,
    find: 'if (!record.members.some((each) => each.peerId === peerId && each.storageId === storageId)) {',
    replace: 'if (!record.members.some((each) => each.peerId === peerId)) {',
    harm: 'A wiped peer accepts a membership that lists only its old database. It does not ask to join again, and never becomes a member.',
  },
  {
    id: 'c-later-epoch-is-ignored',
    file: `${src}/membership/cluster-members.ts`,
    find: 'response.epoch === epoch && peerset.learn(',
    replace: 'peerset.learn(',
    harm: 'After a recovery, a healthy majority believes that it was removed.',
  },
  {
    id: 'c-recovery-keeps-the-epoch',
    file: 'packages/storage/src/peer-storage.ts',
    find: 'const identity = { ...before, epoch: next, admission: EMPTY }',
    replace: 'const identity = { ...before, admission: EMPTY }',
    harm: 'After a recovery, the other peers still take part with logs that contradict the new one.',
  },
]
