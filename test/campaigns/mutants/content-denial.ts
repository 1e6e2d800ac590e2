/** Mutants of "denied content reaches no stranger". */
import type { Mutant } from './mutant.ts'

const file = 'test/end-to-end/deny.full.test.ts'

export const denialMutants: readonly Mutant[] = [
  {
    id: 'content-deny-forgets-a-restarted-node',
    file: 'packages/privacy/src/serving/node-access.ts',
    find: 'const session = createSession(instance)',
    replace: 'const session = { ...createSession(instance), denyRows: readDenylist(this.#components.consensus).rows }',
    harm: 'After a crash, the IPFS node gives denied blocks to everybody.',
    test: { file, name: 'no block by Bitswap' },
  },
  {
    id: 'content-deny-skips-inner-blocks',
    file: 'packages/api/src/gateway/denial.ts',
    find: 'denylist?.().denies(cid) === true',
    replace: 'denylist === undefined',
    harm: 'A visitor gets a denied file through its folder.',
    test: { file, name: 'hides an inner block' },
  },
  {
    id: 'content-deny-node-trusts-shards',
    file: 'packages/ipfs-node/src/access.ts',
    find: "hasRules ? 'AND NOT isShard' : ''",
    replace: "''",
    harm: 'Bitswap serves the files of a denied folder of a sharded pin.',
    test: { file: 'test/integration/shard-sharing.long.test.ts', name: 'hides the files of a denied inner folder' },
  },
  {
    id: 'content-deny-gateway-trusts-shards',
    file: 'packages/privacy/src/serving/public-modes.ts',
    find: "return 'direct'",
    replace: "return 'recursive'",
    harm: 'The CAR file of a shard has the files of a denied folder.',
    test: { file: 'test/integration/shard-sharing.long.test.ts', name: 'hides the files of a denied inner folder' },
  },
]
