/** Handlers for users and their tokens. */
import type { USERS } from '@pinset/endpoints'
import { LOCAL_USER, type User } from '@pinset/interface'

import { type Handlers, revisionHeader } from '../endpoint.ts'
import { credentialsOf } from '../plugins/authentication.ts'

export const USER_HANDLERS: Handlers<typeof USERS> = {
  users(_call, { cluster }) {
    const users = async function* (): AsyncGenerator<User> {
      yield* cluster.users.list()
    }
    return { kind: 'lines', items: users() }
  },

  async addUser({ body, signal }, { cluster }) {
    const added = await cluster.users.add(body, { signal })
    return { kind: 'json', headers: revisionHeader(added), value: added }
  },

  me: ({ actor, scope, owner }) => ({ kind: 'json', value: { name: actor || LOCAL_USER, scope, owner } }),

  async rmUser({ params, signal }, { cluster }) {
    return { kind: 'empty', headers: revisionHeader(await cluster.users.remove(params.name, { signal })) }
  },

  token: ({ headers }) => ({ kind: 'json', value: { token: credentialsOf(headers)?.token ?? '' } }),
}
