/**
 * Mutants that give a stranger a connection on the libp2p node of a program, where only the proof of the secret keeps
 * strangers out. Others let a second process speak for a member.
 */
import type { Mutant } from './mutant.ts'

const file = 'packages/transport/src/network/shared-network.ts'
const tests = 'packages/transport/test/shared-node.long.test.ts'
const processTests = 'packages/transport/test/processes.long.test.ts'
const replayedProof = { file: tests, name: 'gives a stranger no proof' }

export const transportMutants: readonly Mutant[] = [
  {
    id: 't-proof-of-the-request-is-not-checked',
    file,
    find: "this.#secrets.find((each) => includes(request, this.#prove(each, 'request', peer, this.localPeer)))",
    replace: 'this.#secrets.find(() => request.length > 0)',
    harm: 'A stranger who dials a member gets a connection.',
    test: replayedProof,
  },
  {
    id: 't-proof-of-the-response-is-not-checked',
    file,
    find: "!this.#secrets.some((secret) => includes(response, this.#prove(secret, 'response', peer, this.localPeer)))",
    replace: 'response.length === 0',
    harm: 'A stranger whom a member dials gets a connection.',
    test: replayedProof,
  },
  {
    id: 't-proof-names-no-peers',
    file,
    find: '${step} ${from} ${to}',
    replace: '${step}',
    harm: 'A stranger gets a connection with the proof that a member has sent to it.',
    test: replayedProof,
  },
  {
    id: 't-copy-replaces-the-original',
    file: 'packages/transport/src/processes.ts',
    find: 'responder !== undefined && this.#isActive(peer, responder)',
    replace: 'false',
    harm: 'A started copy votes for a member, and the original halts.',
    test: { file: processTests, name: 'exchanges no message' },
  },
  {
    id: 't-succeeded-process-returns',
    file: 'packages/transport/src/processes.ts',
    find: 'outdate(known, former)',
    replace: 'void former',
    harm: 'A voter comes back without the entries that its copy has confirmed.',
    test: { file: processTests, name: 'keeps the first process out' },
  },
]
