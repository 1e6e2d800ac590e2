/** Mutants of the rules by which shards follow their root. */
import type { Mutant } from './mutant.ts'

const machine = 'packages/consensus/src/machine'
const pool = 'packages/cluster/src/pool'
const test = { file: 'packages/consensus/test/machine/shard-rows.test.ts' }

export const shardMutants: readonly Mutant[] = [
  {
    id: 'content-shard-goes-with-its-first-root',
    file: `${machine}/shard-rows.ts`,
    find: 'withoutRequests(row, [present])',
    replace: 'withoutRequests(row, row.requests)',
    harm: 'The removal of an old version deletes the unchanged files of the new one.',
    test,
  },
  {
    id: 'content-shard-stays-public',
    file: `${machine}/shard-rows.ts`,
    find: 'if (isSame && !isUpload) return []',
    replace: "if ((isSame && !isUpload) || present?.visibility === 'public') return []",
    harm: 'Outsiders get the files of a sharded pin that was made private.',
    test,
  },
  {
    id: 'content-shard-is-removed-alone',
    file: `${machine}/pin-row.ts`,
    find: ' && each.owner !== SHARD_OWNER',
    replace: '',
    harm: 'An administrator removes an unknown CID, and another pin loses files.',
    test,
  },
  {
    id: 'content-shard-lacks-peers',
    file: `${machine}/pin-table.ts`,
    find: 'needsMore && changes.some(lacksPeers)',
    replace: '!needsMore && changes.some(lacksPeers)',
    harm: 'A request for more copies succeeds, but the shards get no further peers.',
    test,
  },
  {
    id: 'content-silent-holder-is-replaced',
    file: `${pool}/stored-pins.ts`,
    find: 'await this.#checkSilentMembers(presences, options)',
    replace: '',
    harm: 'A pin that comes back while its holder is off deletes the files of another removed pin.',
    test: { file: 'test/rules/bring-back.test.ts', name: 'silent holder' },
  },
  {
    id: 'content-removed-shards-are-gathered',
    file: `${pool}/stored-pins.ts`,
    find: 'if (spread === undefined) return',
    replace: 'if (spread === undefined || given.length > 0) return',
    harm: 'A pin that comes back deletes the files of another removed pin.',
    test: { file: 'test/rules/bring-back.test.ts' },
  },
  {
    id: 'content-returned-pin-is-a-failed-download',
    file: 'packages/cluster/src/tracker/wanted-roots.ts',
    find: 'sizes?.[at] === undefined',
    replace: 'sizes?.[at] !== 0',
    harm: 'A pin that comes back and fills a peer loses its only copy.',
    test: { file: 'test/rules/space.test.ts', name: 'before its removal' },
  },
  {
    id: 'content-kubo-reads-a-private-pin',
    file: `${pool}/pool-content.ts`,
    find: 'if (ipfs.policy.hidesPrivatePins) return false',
    replace: 'return false',
    harm: 'A download at the peer of a Kubo gives the private pin of a named peer to everybody.',
    test: { file: 'test/rules/named-peers.test.ts', name: 'is read past the Kubo' },
  },
  {
    id: 'content-upload-ignores-named-peers',
    file: `${pool}/pooled-upload.ts`,
    find: 'undefined && wish.userAllocations.length > 0',
    replace: 'undefined && wish.userAllocations.length < 0',
    harm: 'A private upload for a named peer goes to a Kubo, which gives it to everybody.',
    test: { file: 'test/rules/named-peers.test.ts' },
  },
  {
    id: 'content-version-needs-no-room',
    file: `${pool}/place-content.ts`,
    find: 'const needsRoom = record === undefined ||',
    replace: 'const needsRoom = record !== undefined &&',
    harm: 'A version that cannot fit is accepted, fills all disks, and deletes removed content.',
    test: { file: 'test/rules/planner.test.ts', name: 'deletes nothing' },
  },
  {
    id: 'content-repair-never-cuts',
    file: `${pool}/pool.ts`,
    find: 'this.#oversized.request(record.pin)',
    replace: 'true',
    harm: 'A pin stays at one copy beside empty peers.',
    test: { file: 'test/rules/planner.test.ts', name: 'return as shards' },
  },
  {
    id: 'content-upload-repeats-stored-blocks',
    file: `${pool}/skip-stored.ts`,
    find: 'stored[at] === true',
    replace: 'stored[at] === undefined',
    harm: 'The files of a removed pin are sent again, and take the space of another removed pin.',
    test: { file: 'test/rules/bring-back.test.ts', name: 'in each way' },
  },
  {
    id: 'content-privacy-kubo-replaces-named-peer',
    file: 'packages/cluster/src/allocator/allocate.ts',
    find: '? [] : kubos',
    replace: '? [] : []',
    harm: 'A private pin for a named peer moves to a Kubo, which gives it to everybody.',
    test: { file: 'test/rules/named-peers.test.ts', name: 'no further copy' },
  },
]
