/** Mutants of "a source that fails removes nothing". */
import type { Mutant } from './mutant.ts'

const follows = 'packages/cluster/src/follows'
const file = 'test/end-to-end/follow.test.ts'

export const followMutants: readonly Mutant[] = [
  {
    id: 'content-follow-takes-an-older-record',
    file: `${follows}/poll-name.ts`,
    find: 'sequence > BigInt(known.sequence)',
    replace: 'sequence !== BigInt(known.sequence)',
    harm: 'A gateway repeats an old record, and retention removes the newest content.',
    test: { file, name: 'never back' },
  },
  {
    id: 'content-follow-ignores-missing-content',
    file: `${follows}/poll-list.ts`,
    find: ' && !incomplete.has(request.name)',
    replace: '',
    harm: 'The old version expires although the new one never arrives.',
    test: { file, name: 'keeps what has left' },
  },
]
