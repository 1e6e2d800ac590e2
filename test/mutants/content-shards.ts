/** Mutants of the rules by which shards follow their root. */
import type { Mutant } from './mutant.ts'

const machine = 'packages/consensus/src/machine'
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
]
