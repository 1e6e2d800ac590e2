/** Mutants that give private blocks or their CIDs to outsiders. */
import type { Mutant } from './mutant.ts'

const cluster = 'packages/cluster/src'
const node = 'packages/ipfs-node/src'
const access = { file: 'packages/ipfs-node/test/access.test.ts' }
const gateway = { file: 'packages/cluster/test/public-content.test.ts' }

export const privacyMutants: readonly Mutant[] = [
  {
    id: 'content-privacy-bitswap-serves-everybody',
    file: `${node}/bitswap/remote-peer.ts`,
    find: 'access.isMember(this.id.toString()) || access.isPublic(cid)',
    replace: 'true',
    harm: 'Every IPFS node gets private blocks.',
    test: access,
  },
  {
    id: 'content-privacy-channel-serves-everybody',
    file: `${node}/dag-transfer/dag-server.ts`,
    find: 'const { isMember, listener, logger } = this.#components',
    replace: 'const { listener, logger } = this.#components\n    const isMember = (_peer: string): boolean => true',
    harm: 'Every IPFS node gets a key for a channel, and private blocks.',
    test: { file: 'packages/ipfs-node/test/dag-transfer.test.ts', name: 'non-member' },
  },
  {
    id: 'content-privacy-origins-are-asked',
    file: `${node}/bitswap/wants.ts`,
    find: 'this.#access.isMember(name) || this.#access.mayAskOutsiders(cid, cid)',
    replace: 'Boolean(cid)',
    harm: 'An origin learns the CID of a private pin.',
    test: { file: 'packages/ipfs-node/test/pins.test.ts', name: 'asks an outsider' },
  },
  {
    id: 'content-privacy-public-after-a-restart',
    file: `${node}/access.ts`,
    find: '#isCurrent = false\n  readonly',
    replace: '#isCurrent = true\n  readonly',
    harm: 'A node serves a pin that has become private while the node was off.',
    test: access,
  },
  {
    id: 'content-privacy-direct-pin-publishes-its-links',
    file: `${node}/access.ts`,
    find: 'WHERE kind = ? AND isRecursive LIMIT 1',
    replace: 'WHERE kind = ? LIMIT 1',
    harm: 'A public pin of one block publishes all private blocks below it.',
    test: access,
  },
  {
    id: 'content-privacy-outsiders-are-asked',
    file: `${node}/access.ts`,
    find: 'if (!this.#init.isPrivate) return true',
    replace: 'return true',
    harm: 'Outsiders learn the CIDs of private pins.',
    test: access,
  },
  {
    id: 'content-privacy-transfer-to-outsiders',
    file: `${node}/node.ts`,
    find: 'isPrivate ? access.isMember(peer) :',
    replace: 'isPrivate ? true :',
    harm: 'An outsider gets a whole private DAG with the protocol of the members.',
    test: access,
  },
  {
    id: 'content-privacy-removed-member-stays',
    file: `${node}/calls/node-calls.ts`,
    find: 'access.setMembers([...known.keys()])',
    replace:
      "access.setMembers(Object.assign(access, { ever: [...(Reflect.get(access, 'ever') ?? []), ...known.keys()] }).ever)",
    harm: 'The node of a removed member still gets private content.',
    test: { file: 'test/end-to-end/privacy.test.ts', name: 'does not reach a removed member' },
  },
  {
    id: 'content-privacy-old-pinset-is-published',
    file: `${cluster}/privacy/public-roots.ts`,
    find: 'await (ready ??= components.consensus.ready({ signal }))',
    replace: 'void ready',
    harm: 'A peer that was away publishes a pin that has become private.',
    test: { file: 'packages/cluster/test/public-roots.test.ts' },
  },
  {
    id: 'content-privacy-doubt-means-public',
    file: `${cluster}/privacy/private-content.ts`,
    find: "(isSure && !isKnownAs('private'))",
    replace: "!isKnownAs('private')",
    harm: 'A block of a private pin is searched outside while its only holder is down.',
    test: { file: 'packages/cluster/test/private-content.test.ts' },
  },
  {
    id: 'content-privacy-gateway-serves-private-pins',
    file: `${cluster}/privacy/public-content.ts`,
    find: "record && visibilityOf(record.pin) === 'public' ?",
    replace: 'record ?',
    harm: 'The public gateway serves private pins.',
    test: gateway,
  },
  {
    id: 'content-privacy-gateway-continues-a-read',
    file: `${cluster}/privacy/public-content.ts`,
    find: 'if (cache !== this.#cache) {',
    replace: 'if (false) {',
    harm: 'A download continues after its pin has become private.',
    test: gateway,
  },
  {
    id: 'content-privacy-gateway-follows-a-direct-pin',
    file: `${cluster}/privacy/public-content.ts`,
    find: "if (grant.mode === 'direct' && !cid.toV1().equals(root.toV1())) throw notPublic()",
    replace: '',
    harm: 'The public gateway serves the private blocks below a public pin of one block.',
    test: gateway,
  },
]
