/** Mutants that trust a gateway, or the user who names it. */
import type { Mutant } from './mutant.ts'

const sources = 'packages/sources/src'
const gateways = { file: 'packages/sources/test/gateways.test.ts' }
const peers = 'packages/peer/test/gateway-origins.long.test.ts'

export const originMutants: readonly Mutant[] = [
  {
    id: 'content-origins-user-is-administrator',
    file: 'packages/api/src/origins.ts',
    find: 'if (!given.origins?.length) return given',
    replace: 'if (!given.origins?.includes("")) return given',
    harm: 'Every user can send requests into the private networks of the peers.',
    test: { file: peers, name: 'by any route' },
  },
  {
    id: 'content-origins-name-leads-anywhere',
    file: `${sources}/gateways/origins.ts`,
    find: '.map(restrict)',
    replace: '',
    harm: 'A user reaches a private address through a public name.',
    test: gateways,
  },
  {
    id: 'content-origins-block-is-not-hashed',
    file: `${sources}/gateways/gateway-client.ts`,
    find: '!isBlockOf(cid, bytes)',
    replace: 'bytes.length === 0 && !isBlockOf(cid, bytes)',
    harm: 'A gateway chooses the bytes of a block, and the CID of a path.',
    test: gateways,
  },
  {
    id: 'content-origins-car-is-not-hashed',
    file: `${sources}/network/linked-blocks.ts`,
    find: '!isBlockOf(cid, bytes)',
    replace: 'bytes.length === 0 && !isBlockOf(cid, bytes)',
    harm: 'Wrong blocks from a CAR response count as a verified copy.',
    test: { file: 'packages/sources/test/linked-blocks.test.ts' },
  },
  {
    id: 'content-origins-private-path-is-asked',
    file: 'packages/cluster/src/cluster-pins.ts',
    find: '{ ...options, origins: [] }',
    replace: 'options',
    harm: 'A gateway learns the CID of a private folder.',
    test: { file: peers, name: 'no private CID' },
  },
]
