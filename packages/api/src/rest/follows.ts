/** Handlers for the names and lists that the cluster follows. */
import type { FOLLOWS } from '@pinset/endpoints'
import { Readable } from 'node:stream'

import { done, type Handlers, lines } from '../endpoint.ts'

export const FOLLOW_HANDLERS: Handlers<typeof FOLLOWS> = {
  follows: ({ cluster }) => lines(Readable.from(cluster.follows.list())),
  addFollow: async ({ cluster, body, signal }) => done(await cluster.follows.add(body, { signal })),
  rmFollow: async ({ cluster, params, query, signal }) =>
    done(await cluster.follows.remove(params.name, { ...query, signal })),
}
