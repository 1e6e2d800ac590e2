/** Mutants of how a peer compares its IPFS node with the pinset, and of whose pins it removes. */
import type { Mutant } from './mutant.ts'

const cluster = 'packages/cluster/src'
const node = 'packages/ipfs-node/src'
const connector = 'packages/ipfs-connector/src'
const builtIn = 'packages/ipfs-connector/test/conformance/built-in.test.ts'
const kubo = 'packages/ipfs-connector/test/conformance/kubo.test.ts'
const tracker = { file: 'packages/cluster/test/pin-tracker.test.ts' }
const steadyUse = (name: string) => ({ file: 'packages/cluster/test/steady-use.test.ts', name })
const reconciliation = { file: 'packages/cluster/test/reconciliation.test.ts' }

export const reconciliationMutants: readonly Mutant[] = [
  {
    id: 'content-reconcile-unpins-with-an-old-pinset',
    file: `${cluster}/tracker/jobs.ts`,
    find: 'hasCaughtUp = false',
    replace: 'hasCaughtUp = true',
    harm: 'A peer that catches up unpins content that a later entry pins again.',
    test: tracker,
  },
  {
    id: 'content-reconcile-ignores-a-snapshot',
    file: `${cluster}/tracker/cursor.ts`,
    find: '({ revision }) => this.#miss(revision, { isReplaced: true })',
    replace: '() => {}',
    harm: 'The pins of a snapshot show `pinned`, and nobody fetches them.',
    test: tracker,
  },
  {
    id: 'content-cursor-passes-a-pin-in-memory',
    file: `${cluster}/tracker/cursor.ts`,
    find: 'Math.min(this.#missed?.after ?? this.#revision, this.newPins.settledRevision)',
    replace: 'this.#missed?.after ?? this.#revision',
    harm: 'After a crash, a pin that was never fetched counts as complete.',
    test: steadyUse('after a crash'),
  },
  {
    id: 'content-cursor-trusts-a-replaced-state',
    file: `${cluster}/tracker/cursor.ts`,
    find: 'isReplaced ? await this.#confirm(rowless) : rowless',
    replace: 'rowless',
    harm: 'A pin that a rollback brings back counts as complete.',
    test: steadyUse('a rollback'),
  },
  {
    id: 'content-reconcile-trusts-an-older-index',
    file: `${cluster}/tracker/reconciler.ts`,
    find: 'changes >= noted.changes',
    replace: 'true',
    harm: 'The newest pins are missing on a node whose folder was restored, and nobody fetches them.',
    test: steadyUse('an older index'),
  },
  {
    id: 'content-cursor-change-misses-its-row',
    file: `${cluster}/tracker/copy-table.ts`,
    find: 'const results = await this.#database',
    replace: 'const results = await this.#thread',
    harm: 'A pin whose content never came counts as complete, after it was removed and pinned again.',
    test: { file: 'packages/cluster/test/copy-table.test.ts', name: 'the gathered work' },
  },
  {
    id: 'content-reconcile-trusts-older-databases',
    file: `${node}/calls/node-calls.ts`,
    find: 'checkPeerStart(store.db, lastIndexAtStart)',
    replace: 'void checkPeerStart',
    harm: 'After an old copy of the databases was put back, private content is public, and removed pins count as complete.',
    test: { file: 'test/rules/old-copy.test.ts' },
  },
  {
    id: 'content-reconcile-restores-no-pins',
    file: `${cluster}/tracker/reconciler.ts`,
    find: 'await pinStored(ipfs, unpinned, { isThorough: true, signal })',
    replace: '',
    harm: 'After the node has lost its pins, garbage collection deletes the stored copies.',
    test: reconciliation,
  },
  {
    id: 'content-reconcile-allows-collection-with-an-old-pinset',
    file: `${cluster}/tracker/reconciler.ts`,
    find: 'isCurrent && ',
    replace: '',
    harm: 'A peer with an empty pinset lets its node delete all content.',
    test: reconciliation,
  },
  {
    id: 'content-reconcile-misses-a-restart-of-the-node',
    file: `${cluster}/tracker/reconciler.ts`,
    find: 'instance !== this.#node?.instance ||',
    replace: 'this.#node === null ||',
    harm: 'The node loses its pins between two health checks, and they still show `pinned`.',
    test: reconciliation,
  },
  {
    id: 'content-reconcile-ignores-damage',
    file: `${cluster}/tracker/reconciler.ts`,
    find: 'if (damagedPins.length === 0) return',
    replace: 'return',
    harm: 'A copy with known damage shows `pinned`, and nobody repairs it.',
    test: reconciliation,
  },
  {
    id: 'content-reconcile-counts-for-the-next-instance',
    file: `${node}/calls/node-calls.ts`,
    find: 'if (request.instance !== instance)',
    replace: 'if (false)',
    harm: 'A node that has lost its pins during the comparison collects garbage.',
    test: { file: builtIn, name: 'lost pins' },
  },
  {
    id: 'content-reconcile-drops-a-damaged-copy',
    file: `${node}/pins/pins.ts`,
    find: 'keepsIncomplete === true && (',
    replace: 'false && (',
    harm: 'A copy with one damaged block does not get its pin back, and its sound blocks are deleted.',
    test: { file: builtIn, name: 'lost pins' },
  },
  {
    id: 'content-reconcile-removes-foreign-pins',
    file: `${node}/calls/pin-calls.ts`,
    find: ': pin.owner === owner) pins.remove(cid)',
    replace: ': true) pins.remove(cid)',
    harm: 'A data directory that joins another cluster loses the content of its old one.',
    test: { file: builtIn, name: 'pins of another cluster' },
  },
  {
    id: 'content-reconcile-counts-foreign-pins',
    file: `${node}/calls/pin-calls.ts`,
    find: 'pin?.owner === owner ? pin : undefined',
    replace: 'pin',
    harm: 'A peer takes the pin of its old cluster for its own, and can never remove it.',
    test: { file: builtIn, name: 'pins of another cluster' },
  },
  {
    id: 'content-reconcile-removes-foreign-pins-of-kubo',
    file: `${connector}/kubo/kubo-pins.ts`,
    find: 'areAdopted[at] === true',
    replace: "name === ''",
    harm: 'A peer removes the unnamed pins of the owner of a Kubo.',
    test: { file: kubo, name: "does not change a user's pin" },
  },
  {
    id: 'content-table-accepts-an-old-result',
    file: `${cluster}/tracker/copy-table.ts`,
    find: ' AND serial = value ->> 1',
    replace: '',
    harm: 'The result of a step hides a later change of its pin.',
    test: { file: 'packages/cluster/test/copy-table.test.ts' },
  },
  {
    id: 'content-table-writes-after-a-failure',
    file: `${cluster}/tracker/sqlite-thread.ts`,
    find: "db.exec('PRAGMA query_only = ON')",
    replace: '',
    harm: 'The cursor passes changes whose rows a full disk has undone.',
    test: { file: 'packages/cluster/test/copy-table.test.ts' },
  },
  {
    id: 'content-reconcile-keeps-the-rows-of-removed-pins',
    file: `${cluster}/tracker/cursor.ts`,
    find: 'await this.#findMisplacedRows(signal)',
    replace: '',
    harm: 'A pin that a snapshot has removed or moved still counts as a copy.',
    test: tracker,
  },
]
