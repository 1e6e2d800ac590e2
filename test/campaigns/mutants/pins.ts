/** Mutants of what the leader does with pins: it chooses allocated peers, repins, and removes expired pins. */
import type { Mutant } from './mutant.ts'

const replica = 'packages/replica/src'
const consensus = 'packages/consensus/src'

export const pinMutants: readonly Mutant[] = [
  {
    id: 'a-minimum-is-ignored',
    file: 'packages/placement/src/allocator/allocate.ts',
    find: 'if (eligible.length < min) {',
    replace: 'if (false) {',
    harm: 'A pin has fewer copies than its minimum, and nobody learns about it.',
    test: { file: 'packages/placement/test/allocate.test.ts' },
  },
  {
    id: 'a-removed-peer-is-chosen',
    file: 'packages/placement/src/allocator/allocate.ts',
    find: 'return chosen.map(({ peerId }) => peerId).sort()',
    replace: 'return [...new Set([...request.present, ...chosen.map(({ peerId }) => peerId)])].slice(0, max).sort()',
    harm: 'The pins of a peer that was removed never get another holder.',
  },
  {
    id: 'a-pins-of-a-removed-peer-stay',
    file: 'packages/placement/src/allocator/allocator.ts',
    find: 'leaves: !members.has(peerId) || this.#isLeaving(peerId)',
    replace: 'leaves: members.has(peerId) && this.#isLeaving(peerId)',
    harm: 'After a peer was removed with `--force`, its pins have too few copies for good.',
  },
  {
    id: 'a-repinning-undoes-changes',
    file: 'packages/placement/src/allocator/allocator.ts',
    find: '{ ifUnchangedSince: modifiedIndex, signal }',
    replace: '{ signal }',
    harm: 'A pin loses copies right after a user has asked for more.',
  },
  {
    id: 'a-expiry-undoes-changes',
    file: `${consensus}/expiry.ts`,
    find: ' ifModifiedIndex: modifiedIndex,',
    replace: '',
    harm: 'A pin is removed right after a user has given it more time.',
  },
  {
    id: 'a-expiry-by-one-clock',
    file: `${consensus}/expiry.ts`,
    find: 'Math.max(0, clocks.passedMs())',
    replace: 'Math.max(0, clock.wallMs())',
    harm: 'A leader with a wrong clock removes pins that have to stay.',
    test: { file: 'packages/consensus/test/expiry.test.ts' },
  },
  {
    id: 'a-duties-outlive-the-leadership',
    file: `${replica}/leader-tasks.ts`,
    find: 'this.#ending?.abort(NOT_LEADING)',
    replace: 'if (this.#leaderTasks.size === 0) this.#ending?.abort(NOT_LEADING)',
    test: { file: 'packages/replica/test/leader-tasks.test.ts' },
    harm: 'Several peers repin and expire at the same time, from different knowledge.',
  },
  {
    id: 'a-old-index-keys-stay',
    file: `${replica}/state/applied-state.ts`,
    find: 'for (const entry of obsolete.values()) index.deletes.push(entry)',
    replace: '',
    test: { file: 'packages/consensus/test/pin-index.test.ts' },
    harm: 'A pin is removed at its old time, although a user has given it more time.',
  },
  {
    id: 'a-pins-of-old-holders-are-counted',
    file: `${consensus}/machine/pin-table.ts`,
    find: '    if (before !== undefined) countPin(rows, before, -1)\n',
    replace: '',
    harm: 'A peer that leaves never seems to be free of pins, so `pinset peers rm` does not end.',
  },
  {
    id: 'a-options-of-another-pin',
    file: `${consensus}/codec/pin-codec.ts`,
    find: 'if (before !== undefined && haveSameRequestOptions(before, pin))',
    replace: 'if (before !== undefined)',
    harm: 'In a list of pins, a pin expires at the time of another one.',
  },
  {
    id: 'a-new-leader-uses-old-factors',
    file: 'packages/consensus/src/machine/complete-pin.ts',
    find: 'if (context.isAllCurrent) {',
    replace: 'if (true) {',
    harm: 'After an election, a pin gets replication factors that were already changed.',
    test: { file: 'packages/consensus/test/defaults.long.test.ts' },
  },
]
