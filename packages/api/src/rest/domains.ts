/** Handlers for the domains under which names are published. */
import type { DOMAINS } from '@pinset/endpoints'
import type { DomainStatus } from '@pinset/interface'

import { type Handlers, json, lines } from '../endpoint.ts'
import { selectedOwner } from './requests.ts'

export const DOMAIN_HANDLERS: Handlers<typeof DOMAINS> = {
  domains(call) {
    const { cluster, query, signal } = call
    const owner = selectedOwner(call, query.owner)
    const statuses = async function* (): AsyncGenerator<DomainStatus> {
      for (const each of cluster.domains.list()) {
        if ((owner ?? each.owner) === each.owner && (query.name ?? each.name) === each.name) {
          yield await cluster.domains.status(each, { signal })
        }
      }
    }
    return lines(statuses())
  },

  async publish({ cluster, params: { domain }, query, owner, actor, signal }) {
    const asked = { domain, owner: query.owner ?? owner, name: query.name ?? '', replace: query.replace }
    const published = await cluster.domains.publish(asked, { actor, signal })
    return json(published.domain, published)
  },

  async unpublish({ cluster, params, signal }) {
    const removed = await cluster.domains.unpublish(params.domain, { signal })
    return json(removed.domain, removed)
  },
}
