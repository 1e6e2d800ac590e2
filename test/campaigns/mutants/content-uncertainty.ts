/** Mutants of what a peer keeps and hides while it is not sure: after a power cut, and during an upload. */
import type { Mutant } from './mutant.ts'

const connector = 'packages/ipfs-connector/src'
const peer = 'packages/peer/src'
const wanted = 'test/end-to-end/wanted-content.full.test.ts'
const uploads = { file: 'packages/tracker/test/uploads.test.ts' }

export const uncertaintyMutants: readonly Mutant[] = [
  {
    id: 'content-power-cut-ignores-the-log',
    file: 'packages/tracker/src/workers/reconciler.ts',
    find: '!isUrgent || (await this.#restoreUnapplied(signal))',
    replace: 'true',
    harm: 'A peer that starts alone deletes the acknowledged files that only its log names.',
    test: { file: 'packages/tracker/test/reconciliation.test.ts', name: 'collects garbage if its log has' },
  },
  {
    id: 'content-power-cut-ignores-an-unreadable-entry',
    file: 'packages/tracker/src/workers/reconciler.ts',
    find: 'if (all === null) return false',
    replace: 'if (all === null) return true',
    harm: 'A peer deletes the content of entries that it cannot read.',
    test: { file: 'packages/tracker/test/reconciliation.test.ts' },
  },
  {
    id: 'content-power-cut-serves-a-private-site',
    file: 'packages/sharing/src/grants.ts',
    find: 'if (mayBeTakenDown)',
    replace: 'if (false)',
    harm: 'A peer that starts alone serves a site that was made private.',
    test: { file: wanted, name: 'accepts no token' },
  },
  {
    id: 'content-power-cut-grants-by-a-removed-row',
    file: 'packages/sharing/src/grants.ts',
    find: '!isRevocable(key)',
    replace: "key !== ''",
    harm: 'A peer that starts alone serves a domain that was removed.',
    test: { file: 'packages/sharing/src/guards.test.ts', name: 'may revoke it' },
  },
  {
    id: 'content-power-cut-lists-a-removed-row',
    file: 'packages/sharing/src/grants.ts',
    find: 'granted.has(key)',
    replace: 'granted.has(key) || true',
    harm: 'A feature that reads pages grants access by a removed row.',
    test: { file: 'packages/sharing/src/guards.test.ts', name: 'may revoke it' },
  },
  {
    id: 'content-power-cut-accepts-a-removed-user',
    file: `${peer}/auth/users.ts`,
    find: ' || mayBeRemoved',
    replace: '',
    harm: 'A peer that starts alone gives content to a removed user.',
    test: { file: wanted, name: 'accepts no token' },
  },
  {
    id: 'content-upload-ends-before-its-job',
    file: 'packages/tracker/src/workers/uploads.ts',
    find: 'areNew[at] === false && isSettled(record, row, ended)',
    replace: 'true',
    harm: 'Garbage collection deletes an acknowledged upload whose pin job still waits.',
    test: uploads,
  },
  {
    id: 'content-upload-ends-with-an-unknown-outcome',
    file: 'packages/tracker/src/workers/uploads.ts',
    find: 'count(this.#writes, root, 1)',
    replace: '',
    harm: 'A pin is committed after its uploaded content was deleted.',
    test: uploads,
  },
  {
    id: 'content-upload-ends-with-its-stream',
    file: 'packages/api/src/rest/content.ts',
    find: 'onProtected: pinRoot.onProtected,',
    replace: '',
    harm: 'An upload with a name loses its protection before its root is pinned.',
    test: { file: 'test/integration/uploads.test.ts', name: 'just before its pin' },
  },
  {
    id: 'content-upload-looks-abandoned',
    file: `${connector}/kubo/kubo-leases.ts`,
    find: 'this.#inUse.has(key) || ',
    replace: '',
    harm: 'The comparison with the pinset removes the lease of a running upload.',
    test: { file: 'packages/ipfs-connector/test/kubo-connector.test.ts', name: 'no lease in use' },
  },
  {
    id: 'content-gc-overtakes-a-queued-pin',
    file: 'packages/tracker/src/pin-tracker.ts',
    find: 'await pinWaiting(this.#parts, signal)',
    replace: '',
    harm: 'Garbage collection deletes stored content that was just pinned again.',
    test: { file: 'packages/tracker/test/reconciliation.test.ts' },
  },
  {
    id: 'content-upload-trusts-a-copy-on-its-way-out',
    file: 'packages/tracker/src/workers/uploads.ts',
    find: '(isComplete(row) && row.mode',
    replace: '(row.mode',
    harm: 'A lease ends while the older pin of its content is being removed.',
    test: uploads,
  },
]
