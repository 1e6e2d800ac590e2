/** Mutants of "an IPNS name never goes back, and shows nothing private". */
import type { Mutant } from './mutant.ts'

const test = { file: 'packages/sharing/src/versions/served-versions.test.ts', name: 'neither goes back nor forward' }

export const publicationMutants: readonly Mutant[] = [
  {
    id: 'content-ipns-takes-a-late-record',
    file: 'packages/sharing/src/ipns/publication-table.ts',
    find: 'present?.sequence === change.ifSequence',
    replace: 'present !== undefined',
    harm: 'A former leader replaces the newest record with an older one.',
    test: { file: 'packages/sharing/src/ipns/publication-table.test.ts', name: 'against a late signer' },
  },
  {
    id: 'content-ipns-goes-back',
    file: 'packages/sharing/src/ipns/publisher.ts',
    find: ' || cid.toString() === publication.cid)',
    replace: ')',
    harm: 'A new leader without a copy of the signed version publishes an older version.',
    test,
  },
  {
    id: 'content-ipns-renews-a-private-version',
    file: 'packages/sharing/src/versions/served-versions.ts',
    find: 'untilPrivate(await this.#listUsable(name))',
    replace: 'await this.#listUsable(name)',
    harm: 'The cluster keeps telling the CID of a version that has become private.',
    test,
  },
]
