/** Mutants of who may use the HTTP API. */
import type { Mutant } from './mutant.ts'

export const userMutants: readonly Mutant[] = [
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
