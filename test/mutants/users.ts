/** Mutants of who may use the HTTP API, or give a peer an invitation. */
import type { Mutant } from './mutant.ts'

export const userMutants: readonly Mutant[] = [
  {
    id: 'u-foreign-invitation',
    file: 'packages/peer/src/offline/init-peer.ts',
    find: 'clusterId !== null || !existsSync(directory.invitation)',
    replace: 'false',
    harm: 'A member takes the secret of another cluster, and seems to have joined it.',
    test: { file: 'packages/peer/test/init-peer.test.ts', name: 'invitation of another cluster' },
  },
  {
    id: 'u-expired-token',
    file: 'packages/peer/src/auth/users.ts',
    find: ' && !hasExpired(user, Date.now())',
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
]
