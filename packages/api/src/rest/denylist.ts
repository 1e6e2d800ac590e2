/** Handlers for deny rules. */
import type { DENYLIST } from '@pinset/endpoints'
import { Readable } from 'node:stream'

import { done, type Handlers, lines } from '../endpoint.ts'

export const DENYLIST_HANDLERS: Handlers<typeof DENYLIST> = {
  denyRules: ({ cluster }) => lines(Readable.from(cluster.denylist().rules()).map((rule: string) => ({ rule }))),
  changeDenyRules: async ({ cluster, body, signal }) => done(await cluster.changeDenyRules(body, { signal })),
}
