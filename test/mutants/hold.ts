/** Mutants of "a restored cluster signs, serves and deletes nothing until a person resumes it". */
import type { Mutant } from './mutant.ts'

const file = 'test/rules/hold.test.ts'
const restored = { file, name: 'a restored cluster' }
const eachEpoch = { file, name: 'covers a peer that joins' }

export const holdMutants: readonly Mutant[] = [
  {
    id: 'content-hold-is-missing',
    file: 'packages/consensus/src/machine/hold-table.ts',
    find: 'epoch <= FIRST_EPOCH',
    replace: 'epoch > 0',
    harm: 'A restored cluster serves content that was denied or made private after the backup.',
    test: eachEpoch,
  },
  {
    id: 'content-hold-ends-for-ever',
    file: 'packages/consensus/src/machine/hold-table.ts',
    find: 'resumed?.epoch !== epoch || resumed.clusterId !== clusterId',
    replace: 'resumed === undefined',
    harm: 'The second restore of a cluster is not on hold.',
    test: eachEpoch,
  },
  {
    id: 'content-hold-serves-visitors',
    file: 'packages/api/src/public-gateway/create-gateway.ts',
    find: 'checkNotOnHold(signedUrls)',
    replace: '',
    harm: 'The public gateway serves what was hidden after the backup.',
    test: eachEpoch,
  },
  {
    id: 'content-hold-serves-links',
    file: 'packages/api/src/gateway/signed-urls.ts',
    find: 'epoch !== cluster.clusterStatus().epoch',
    replace: 'false',
    harm: 'A revoked link works again.',
    test: restored,
  },
  {
    id: 'content-hold-serves-blocks',
    file: 'packages/ipfs-node/src/access.ts',
    find: 'if (this.#isOnHold) return false',
    replace: '',
    harm: 'Other IPFS nodes get what was hidden after the backup.',
    test: restored,
  },
  {
    id: 'content-hold-serves-followers',
    file: 'packages/api/src/server/routes.ts',
    find: 'checkNotOnHold(options.cluster)',
    replace: '{}',
    harm: 'Followers take the pins of a backup for the present ones.',
    test: restored,
  },
  {
    id: 'content-hold-runs-jobs',
    file: 'packages/sharing/src/leader-jobs.ts',
    find: ' && !consensus.isOnHold()',
    replace: '',
    harm: 'A follow that has ended after the backup removes pins.',
    test: restored,
  },
  {
    id: 'content-hold-expires-pins',
    file: 'packages/consensus/src/pinset-consensus.ts',
    find: '!runsOnHold && this.isOnHold()',
    replace: 'false',
    harm: 'A pin expires although its date was put off after the backup.',
    test: restored,
  },
  {
    id: 'content-hold-removes-versions',
    file: 'packages/peer/src/create-peer.ts',
    find: 'releaseOldVersions({ consensus, rpc, logger })',
    replace: 'releaseOldVersions({ consensus, rpc, logger }), { runsOnHold: true }',
    harm: 'An outdated retention removes versions.',
    test: restored,
  },
  {
    id: 'content-hold-collects-garbage',
    file: 'packages/cluster/src/tracker/pin-tracker.ts',
    find: 'checkNotOnHold(this.#parts.consensus)',
    replace: '',
    harm: 'The only copy of a lost pin is deleted.',
    test: restored,
  },
  {
    id: 'content-hold-replaces-a-newer-record',
    file: 'packages/sharing/src/ipns/publisher.ts',
    find: ' || this.mayBeOutdated(present)',
    replace: '',
    harm: 'After the hold, an IPNS name goes back to its value in the backup.',
    test: restored,
  },
  {
    id: 'content-hold-serves-an-old-record',
    file: 'packages/sharing/src/ipns/publications.ts',
    find: ' || this.#publisher.mayBeOutdated(found)',
    replace: '',
    harm: 'Followers miss a restore, and drop the last copies.',
    test: { file: 'test/rules/follows.test.ts', name: 'a record from the backup' },
  },
  {
    id: 'content-hold-signs-an-old-list',
    file: 'packages/sharing/src/ipns/publisher.ts',
    find: '!list.hasBuilt(version.cid)',
    replace: 'false',
    harm: 'A volunteer believes that a restored source has lost nothing.',
    test: { file: 'test/rules/follows.test.ts', name: 'a list from the backup' },
  },
]
