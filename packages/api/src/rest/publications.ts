/** Handlers for the IPNS names of the cluster. */
import type { PUBLICATIONS } from '@pinset/endpoints'
import { Readable } from 'node:stream'

import { done, type Handlers, json, lines } from '../endpoint.ts'

export const PUBLICATION_HANDLERS: Handlers<typeof PUBLICATIONS> = {
  publications: ({ cluster }) => lines(Readable.from(cluster.publications.list())),
  async addPublication({ cluster, body, actor, signal }) {
    const added = await cluster.publications.add(body, { actor, signal })
    return json(added.publication, added)
  },
  exportKey: async ({ cluster, params, signal }) =>
    json({ privateKey: await cluster.publications.exportKey(params.name, { signal }) }),
  rmPublication: async ({ cluster, params, query, signal }) =>
    done(await cluster.publications.remove(params.name, { deleteKey: query.deleteKey, signal })),
}
