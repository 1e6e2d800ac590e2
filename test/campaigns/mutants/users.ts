/** Mutants of who may use the HTTP API, or give a peer an invitation. */
import type { Mutant } from './mutant.ts'

export const userMutants: readonly Mutant[] = [
  {
    id: 'u-foreign-invitation',
    file: 'packages/peer/src/offline/init-peer.ts',
    find: 'clusterId !== null || !existsSync(directory.invitation)',
    replace: 'false',
    harm: 'A member takes the secret of another cluster, and seems to have joined it.',
    test: { file: 'packages/peer/test/init-peer.long.test.ts', name: 'invitation of another cluster' },
  },
  {
    id: 'u-expired-token',
    file: 'packages/peer/src/auth/users.ts',
    find: 'hasExpired(user, Date.now()) || ',
    replace: '',
    harm: 'A token works after it has expired.',
  },
  {
    id: 'u-any-token',
    file: 'packages/peer/src/auth/users.ts',
    find: '({ tokenHash }) => timingSafeEqual(tokenHash, given)',
    replace: '({ tokenHash }) => tokenHash.length === given.length',
    harm: 'A wrong token is accepted.',
  },
  {
    id: 'u-local-administrator',
    file: 'packages/api/src/plugins/authentication.ts',
    find: "Scope = 'pin'",
    replace: "Scope = 'admin'",
    harm: 'Every account on the machine gets backups and keys.',
    test: { file: 'packages/api/test/access.long.test.ts', name: 'always needed for the scope admin' },
  },
  {
    id: 'u-local-listener',
    file: 'packages/peer/src/start-apis.ts',
    find: 'requiresLogin(config.api)',
    replace: 'config.api.requireLogin',
    harm: 'The IPFS proxy of a peer with an open API shows private files to every account.',
    test: { file: 'test/end-to-end/local-accounts.long.test.ts', name: 'PINSET_API_LISTEN is open' },
  },
  {
    id: 'u-local-stale-port',
    file: 'packages/cli/src/connection/target.ts',
    find: ' && isLockedBy(directory, run.pid)',
    replace: '',
    harm: 'A program on the port of a crashed peer gets the local token.',
    test: { file: 'packages/cli/test/init-and-start.test.ts', name: 'only while the peer holds the lock' },
  },
]
