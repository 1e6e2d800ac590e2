/** Mutants of "denied content reaches no stranger". */
import type { Mutant } from './mutant.ts'

const file = 'test/end-to-end/deny.test.ts'

export const denialMutants: readonly Mutant[] = [
  {
    id: 'content-deny-forgets-a-restarted-node',
    file: 'packages/cluster/src/privacy/node-access.ts',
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
]
