/** Mutants of which blocks an IPFS node deletes, and of which blocks count as stored. */
import type { Mutant } from './mutant.ts'

const node = 'packages/ipfs-node/src'
const connector = 'packages/ipfs-connector/src'
const builtIn = 'packages/ipfs-connector/test/conformance/built-in.test.ts'
const kubo = 'packages/ipfs-connector/test/conformance/kubo.test.ts'
const leases = { file: 'packages/ipfs-node/test/leases.test.ts' }
const wantedRoots = 'packages/cluster/src/tracker/wanted-roots.ts'
const collections = 'packages/cluster/test/collections.test.ts'
const faults = { file: 'packages/ipfs-node/test/store-faults.test.ts' }

export const garbageMutants: readonly Mutant[] = [
  {
    id: 'content-gc-deletes-shared-blocks',
    file: `${node}/blockstore/collect-garbage.ts`,
    find: 'NOT EXISTS (SELECT 1 FROM links WHERE child = blocks.id)\n  AND ',
    replace: '',
    harm: 'The removal of one version deletes the files that other versions have too.',
    test: { file: builtIn, name: 'keeps shared blocks' },
  },
  {
    id: 'content-gc-deletes-a-direct-pin',
    file: `${node}/blockstore/collect-garbage.ts`,
    find: 'isPinned || !index.delete(row)',
    replace: '!index.delete(row)',
    harm: 'The block of a direct pin is deleted.',
    test: { file: builtIn, name: 'first block of a direct pin' },
  },
  {
    id: 'content-gc-deletes-a-running-upload',
    file: `${node}/blockstore/collect-garbage.ts`,
    find: ' || store.isHeld(row)',
    replace: '',
    harm: 'The first blocks of an upload are deleted before its root arrives.',
    test: { file: builtIn, name: 'during their upload' },
  },
  {
    id: 'content-gc-deletes-an-incomplete-pin',
    file: `${node}/blockstore/collect-garbage.ts`,
    find: "mode !== 'recursive'",
    replace: 'true',
    harm: 'The sound files of an incomplete pin are deleted.',
    test: { file: builtIn, name: 'stored blocks of wanted roots' },
  },
  {
    id: 'content-gc-of-kubo-deletes-an-incomplete-pin',
    file: `${connector}/kubo/kubo-wanted.ts`,
    find: 'if (found.length > 0) yield found',
    replace: '',
    harm: 'Kubo deletes the sound files of an incomplete pin.',
    test: { file: kubo, name: 'stored blocks of wanted roots' },
  },
  {
    id: 'content-gc-misses-the-newest-pin',
    file: wantedRoots,
    find: "if (change.kind === 'pin') keep(change.pin)",
    replace: '',
    harm: 'Content is deleted just after its pin was acknowledged.',
    test: { file: collections, name: 'while the peer looks it up' },
  },
  {
    id: 'content-gc-trusts-an-allocation',
    file: wantedRoots,
    find: "responses[at]?.status === 'pinned'",
    replace: 'true',
    harm: 'The only copy is deleted before the allocated peer has fetched it.',
    test: { file: 'test/end-to-end/incomplete-pins.test.ts', name: 'for another peer' },
  },
  {
    id: 'content-gc-gives-up-a-waiting-fetch',
    file: `${node}/blockstore/block-store.ts`,
    find: '.filter(({ hasRoot }) => !hasRoot)',
    replace: '',
    harm: 'An upload that does not fit deletes the sound files of an incomplete pin.',
    test: { file: 'packages/ipfs-node/test/garbage.test.ts', name: 'only waits for a lost block' },
  },
  {
    id: 'content-gc-before-the-pins-are-back',
    file: `${node}/pins/garbage-collector.ts`,
    find: '#isAllowed = false',
    replace: '#isAllowed = true',
    harm: 'A node with a rebuilt index deletes all content.',
    test: { file: builtIn, name: 'lost pins' },
  },
  {
    id: 'content-gc-trusts-a-damaged-index',
    file: `${node}/blockstore/collect-garbage.ts`,
    find: '  await checkReferences(store, signal)\n',
    replace: '',
    harm: 'One flipped bit in the index turns a pinned DAG into garbage.',
    test: faults,
  },
  {
    id: 'content-gc-moves-a-wrong-read',
    file: `${node}/blockstore/block-disk.ts`,
    find: 'if (damaged.length > 0) return false',
    replace: '',
    harm: 'A compaction replaces a sound block with the result of one wrong read.',
    test: faults,
  },
  {
    id: 'content-gc-cuts-a-pack-before-the-index-is-written',
    file: `${node}/blockstore/block-disk.ts`,
    find: 'await this.#db.sync()',
    replace: '',
    harm: 'After a crash, the index has blocks in a pack that is gone, and blames the disk.',
    test: faults,
  },
  {
    id: 'content-gc-counts-from-the-upload',
    file: `${node}/pins/pin-table.ts`,
    find: 'if (id !== undefined) index.renewLease(id)',
    replace: '',
    harm: 'An old file that was removed by mistake is deleted at once.',
    test: leases,
  },
  {
    id: 'content-gc-takes-more-than-it-needs',
    file: `${node}/blockstore/collect-garbage.ts`,
    find: ' && stepBytes < bytes',
    replace: '',
    harm: 'A file that was just removed is deleted together with old garbage.',
    test: leases,
  },
  {
    id: 'content-store-pins-before-the-sync',
    file: `${node}/pins/pins.ts`,
    find: 'await store.sync()\n        signal.throwIfAborted()',
    replace: 'signal.throwIfAborted()',
    harm: 'A copy counts although its blocks are not safely on disk.',
    test: faults,
  },
  {
    id: 'content-store-trusts-a-member',
    file: `${node}/dag-transfer/dag-transfer.ts`,
    find: '!isBlockOf(block.cid, bytes)',
    replace: 'bytes.length === 0',
    harm: 'Wrong bytes from a member count as a verified copy.',
    test: { file: 'packages/ipfs-node/test/block-channel.test.ts', name: 'wrong bytes' },
  },
  {
    id: 'content-store-does-not-check-a-read',
    file: `${node}/blockstore/block-store.ts`,
    find: 'return isBlockOf(cid, bytes) ? bytes : undefined',
    replace: 'return bytes',
    harm: 'A damaged copy on the built-in node counts as verified.',
    test: { file: builtIn, name: 'verify() finds' },
  },
  {
    id: 'content-store-trusts-kubo',
    file: `${connector}/kubo/kubo-blocks.ts`,
    find: "isBlockOf(cid, bytes) || !canHash(cid) ? bytes : 'corrupt'",
    replace: 'bytes',
    harm: 'A damaged copy on a Kubo counts as verified.',
    test: { file: kubo, name: 'verify() finds' },
  },
  {
    id: 'content-store-ignores-a-dead-disk',
    file: `${node}/calls/node-calls.ts`,
    find: 'await store.diskCheck.check()',
    replace: '',
    harm: 'The copies on a dead disk show `pinned`, so no other peer gets a copy.',
    test: { file: 'packages/ipfs-node/test/verify.test.ts', name: 'fails the health check' },
  },
  {
    id: 'content-store-on-the-wrong-disk',
    file: `${node}/store-marker.ts`,
    find: '(isEmpty || wasMountPoint) &&',
    replace: 'wasMountPoint &&',
    harm: 'A content folder whose disk is not mounted fills the system disk.',
    test: { file: 'packages/ipfs-node/test/verify.test.ts', name: 'is not created again' },
  },
]
