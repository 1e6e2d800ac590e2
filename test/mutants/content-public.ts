/** Mutants that make content public without a wish or a check, or hide that a site is down. */
import type { Mutant } from './mutant.ts'

const gate = 'packages/cluster/src/privacy/visibility-gate.ts'
const file = 'test/rules/public.test.ts'

export const publicMutants: readonly Mutant[] = [
  {
    id: 'content-public-name-publishes-private-cid',
    file: gate,
    find: "if (request.visibility === 'public') return",
    replace: "if (wish === 'public') return",
    harm: 'A rollback publishes a version that was never public.',
    test: { file, name: 'by a rollback' },
  },
  {
    id: 'content-public-line-is-a-wish',
    file: gate,
    find: ' || request.staysPrivate === true',
    replace: '',
    harm: 'An old list publishes private content.',
    test: { file, name: 'a line of a list' },
  },
  {
    id: 'content-public-default-publishes-private-pin',
    file: gate,
    find: "if (own.length > 0 && !isPublic) return 'private'",
    replace: '',
    harm: 'A default of the user or the cluster publishes a private pin.',
    test: { file, name: 'public default' },
  },
  {
    id: 'content-public-secrets-are-not-checked',
    file: gate,
    find: "if (request.allowSecrets === true) return 'public'",
    replace: "if (request.allowSecrets !== false) return 'public'",
    harm: 'The next version of a site publishes its .env.',
    test: { file, name: 'next version of a site' },
  },
  {
    id: 'content-public-unreadable-content-passes',
    file: gate,
    find: "search.kind === 'none'",
    replace: "search.kind !== 'found'",
    harm: 'Content becomes public without a check while its holder is off.',
    test: { file, name: 'no peer can read' },
  },
  {
    id: 'content-public-check-skips-shards',
    file: 'packages/cluster/src/privacy/secret-files.ts',
    find: '...node.shards.map(',
    replace: '...node.shards.slice(0, 0).map(',
    harm: 'The .git of a large folder becomes public.',
    test: { file, name: 'several blocks' },
  },
  {
    id: 'content-public-refusal-leaves-domain',
    file: 'packages/sharing/src/domains/domains.ts',
    find: 'await checkPublishable(this.#peer, { owner, name, allowSecrets }, options)',
    replace: '',
    harm: 'A refused call takes a domain.',
    test: { file, name: 'secrets.test' },
  },
  {
    id: 'content-public-foreign-beats-private-pin',
    file: 'packages/ipfs-node/src/access.ts',
    find: "if (db.get(BELOW_PRIVATE_PIN, bytes) !== undefined) return 'in-private-pin'",
    replace: '',
    harm: 'A pin without a visibility publishes a file of a private pin.',
    test: { file, name: 'in a removed public pin' },
  },
  {
    id: 'content-public-upload-stays-foreign',
    file: 'packages/ipfs-node/src/calls/block-calls.ts',
    find: 'access.forgetForeign(cid)',
    replace: '',
    harm: 'An earlier search for its CID publishes an upload.',
    test: { file, name: 'searched before' },
  },
  {
    id: 'content-public-removed-pin-causes-no-doubt',
    file: 'packages/cluster/src/privacy/private-content.ts',
    find: ' && this.#copies.wereRemovedOn(peerIds)',
    replace: '',
    harm: 'A file of a removed private pin becomes public while its holder is off.',
    test: { file, name: 'removed private pin' },
  },
  {
    id: 'content-public-dead-site-is-not-reported',
    file: 'packages/sharing/src/versions/name-problems.ts',
    find: 'this.#problems = problems',
    replace: '',
    harm: 'Nobody learns that a site serves nothing.',
    test: { file, name: 'while it serves nothing' },
  },
]
