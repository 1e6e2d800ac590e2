/** Handlers for the state of this peer and its cluster. */
import { type CLUSTER, openApi } from '@pinset/endpoints'
import { InvalidRequestError } from '@pinset/interface'

import { done, type Handlers, json } from '../endpoint.ts'
import { NotReadyError } from '../failure.ts'
import { probeDeparture, probeReadiness, whyNotServing } from './readiness.ts'

const METRICS_TYPE = 'text/plain; version=0.0.4; charset=utf-8'

function revisionFrom(id: string): number {
  if (!/^\d{1,15}$/u.test(id)) throw new InvalidRequestError(`Last-Event-ID must be a revision, not ${id.slice(0, 80)}`)
  return Number(id)
}

/** A cache of the OpenAPI documents. Each takes some milliseconds to write, and everybody may ask for it. */
const descriptions = new WeakMap<object, string>()

export const CLUSTER_HANDLERS: Handlers<typeof CLUSTER> = {
  cluster: ({ cluster }) => json(cluster.clusterStatus()),
  verify: async ({ cluster, signal }) => json(await cluster.verify({ signal })),
  repair: async ({ cluster, signal }) => json({ repaired: await cluster.repair({ signal }) }),
  copies: async ({ cluster, signal }) => json(await cluster.copies({ signal })),
  departures: async ({ cluster, signal }) => json(await cluster.departures({ signal })),

  async setReplication({ cluster, query, signal }) {
    const { min = query.max, max = min } = query
    if (min === undefined || max === undefined) {
      throw new InvalidRequestError('give the options min and max, such as min=2&max=3')
    }
    return json({ min, max }, await cluster.setReplication({ min, max }, { signal }))
  },

  async setDefaultVisibility({ cluster, query: { visibility }, signal }) {
    if (visibility === undefined) {
      throw new InvalidRequestError('give the option visibility=public or visibility=private')
    }
    return done(await cluster.setDefaultVisibility(visibility, { signal }))
  },

  async transferLeadership({ cluster, query, signal }) {
    return json({ leader: await cluster.transferLeadership(query.to ?? null, { signal }) })
  },

  newSecret: async ({ cluster, signal }) => done(await cluster.newSecret({ signal })),

  backup({ cluster, signal }) {
    const headers = { 'content-type': 'application/octet-stream' }
    return { kind: 'bytes', headers, chunks: cluster.backup({ signal }) }
  },

  async metrics({ cluster, query, signal }) {
    const text = await cluster.metrics({ ...query, signal })
    return { kind: 'text', headers: { 'content-type': METRICS_TYPE }, text }
  },

  events({ cluster, query, headers, signal }) {
    const last = headers['last-event-id']
    const after = last === undefined ? query.after : revisionFrom(String(last))
    return {
      kind: 'events',
      items: cluster.watch({ signal, after }),
      idOf: (event) => ('revision' in event && !('more' in event && event.more) ? event.revision : null),
    }
  },

  health: () => ({ kind: 'empty' }),

  async ready({ cluster, isAnonymous }) {
    const reason = await probeReadiness(cluster)
    if (reason !== null) {
      throw new NotReadyError(isAnonymous ? 'this peer is not ready; send a token to see why' : reason)
    }
    return json({ ready: true })
  },

  serving({ cluster, isAnonymous }) {
    const reason = whyNotServing(cluster)
    if (reason !== null) {
      throw new NotReadyError(isAnonymous ? 'this peer does not serve; send a token to see why' : reason)
    }
    return json({ serving: true })
  },

  async mayGo({ cluster, isAnonymous, query, signal }) {
    const reason = await probeDeparture(cluster, { isForAny: query.any === true, signal })
    if (reason !== null) throw new NotReadyError(isAnonymous ? 'not now; send a token to see why' : reason)
    return json({ mayGo: true })
  },

  description({ cluster, routes }) {
    const description =
      descriptions.get(routes) ?? JSON.stringify(openApi(routes, { title: 'Pinset', version: cluster.version() }))
    descriptions.set(routes, description)
    return { kind: 'text', text: description }
  },
}
