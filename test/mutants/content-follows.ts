/** Mutants of "a source that fails removes nothing". */
import type { Mutant } from './mutant.ts'

const follows = 'packages/sharing/src/follows'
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
  {
    id: 'content-list-has-private-pins',
    file: 'packages/sharing/src/public-list/list-builder.ts',
    find: " || visibilityOf(pin) !== 'public'",
    replace: '',
    harm: 'Every volunteer learns the private CIDs.',
    test: { file: 'test/end-to-end/volunteers.test.ts', name: 'nothing else' },
  },
  {
    id: 'content-upload-inherits-from-a-list',
    file: 'packages/cluster/src/versions/decide-version.ts',
    find: ' || isGenerated(parent)',
    replace: '',
    harm: 'An upload with the name of a follow becomes public.',
    test: { file: 'test/end-to-end/volunteers.test.ts', name: 'does not publish an upload' },
  },
  {
    id: 'content-list-is-not-rebuilt',
    file: 'packages/sharing/src/public-list/list-versions.ts',
    find: 'root?.equals(block.cid) === false',
    replace: 'root === null',
    harm: 'A volunteer passes on a record whose list it cannot serve.',
    test: { file: 'test/end-to-end/volunteers.test.ts', name: 'changes nothing' },
  },
  {
    id: 'content-feature-routes-are-open-to-owners',
    file: 'packages/api/src/feature-routes.ts',
    find: 'isOpen(each) ? each : closeToOwners(each)',
    replace: 'isOpen(each) ? closeToOwners(each) : each',
    harm: 'A user sees the follows and the IPNS names of all owners.',
    test: { file: 'packages/peer/test/owners-routes.test.ts', name: 'follows tells nothing' },
  },
]
