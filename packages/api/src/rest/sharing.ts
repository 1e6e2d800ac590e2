/** Handlers for IPNS names, follows and deny rules. */
import type { DENYLIST, FOLLOWS, PUBLICATIONS } from '@pinset/endpoints'
import { Readable } from 'node:stream'

import { done, type Handlers, json, lines } from '../endpoint.ts'

export const SHARING_HANDLERS: Handlers<typeof PUBLICATIONS & typeof FOLLOWS & typeof DENYLIST> = {
  publications: ({ cluster }) => lines(Readable.from(cluster.publications.list())),
  async addPublication({ cluster, body, actor, signal }) {
    const added = await cluster.publications.add(body, { actor, signal })
    return json(added.publication, added)
  },
  exportKey: async ({ cluster, params, signal }) =>
    json({ privateKey: await cluster.publications.exportKey(params.name, { signal }) }),
  rmPublication: async ({ cluster, params, query, signal }) =>
    done(await cluster.publications.remove(params.name, { deleteKey: query.deleteKey, signal })),

  follows: ({ cluster }) => lines(Readable.from(cluster.follows.list())),
  addFollow: async ({ cluster, body, signal }) => done(await cluster.follows.add(body, { signal })),
  rmFollow: async ({ cluster, params, query, signal }) =>
    done(await cluster.follows.remove(params.name, { ...query, signal })),

  denyRules: ({ cluster }) => lines(Readable.from(cluster.denylist().rules()).map((rule: string) => ({ rule }))),
  changeDenyRules: async ({ cluster, body, signal }) => done(await cluster.changeDenyRules(body, { signal })),
}
