/** Handlers for the domains under which names are published. */
import type { DOMAINS } from '@pinset/endpoints'
import type { DomainStatus } from '@pinset/interface'

import { type Handlers, revisionHeader } from '../endpoint.ts'
import { selectedOwner } from './requests.ts'

export const DOMAIN_HANDLERS: Handlers<typeof DOMAINS> = {
  domains(call, { cluster: { domains } }) {
    const { query, signal } = call
    const owner = selectedOwner(call, query.owner)
    const statuses = async function* (): AsyncGenerator<DomainStatus> {
      for (const each of domains.list())
        if ((owner ?? each.owner) === each.owner && (query.name ?? each.name) === each.name)
          yield await domains.status(each, { signal })
    }
    return { kind: 'lines', items: statuses() }
  },

  async publish({ params: { domain }, query, owner, actor, signal }, { cluster }) {
    const asked = { domain, owner: query.owner ?? owner, name: query.name ?? '', replace: query.replace }
    const published = await cluster.domains.publish(asked, { actor, signal })
    return { kind: 'json', headers: revisionHeader(published), value: published.domain }
  },

  async unpublish({ params, signal }, { cluster }) {
    const removed = await cluster.domains.unpublish(params.domain, { signal })
    return { kind: 'json', headers: revisionHeader(removed), value: removed.domain }
  },
}
