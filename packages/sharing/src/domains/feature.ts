/** The public gateway of every peer serves a name under a host name of its own. */
import { createRoutes, type FeatureHandlers, jsonResponse, linesResponse, selectedOwner } from '@pinset/api'
import { type Domain, DOMAIN_ROUTES } from '@pinset/endpoints'
import { type FeatureProblem, UNNAMED } from '@pinset/interface'

import type { Feature } from '../feature.ts'
import { NameProblems } from '../versions/name-problems.ts'
import { DOMAIN_EXTENSION, DOMAINS } from './domain-table.ts'
import { Domains } from './domains.ts'

export const DOMAIN_FEATURE: Feature = {
  extension: DOMAIN_EXTENSION,
  create(peer) {
    const domains = new Domains(peer)
    const listDomains = (): readonly Domain[] => [...peer.consensus.allApplied(DOMAINS).values()]
    const problems = new NameProblems(peer, listDomains)

    return {
      routes: createRoutes(DOMAIN_ROUTES, createHandlers(domains), { openToOwners: ['domains'] }),
      monitors: [problems.worker],
      problems: () => listDomains().flatMap((domain) => listProblems(domain, problems.find(domain))),
      findWebsite: (host) => domains.findWebsite(host),
      findName: (root) => peer.consensus.all(DOMAINS).get(root),
    }
  },
}

function listProblems({ domain, name }: Domain, problem: string | undefined): readonly FeatureProblem[] {
  if (problem === undefined) return []

  const reason = `it ${problem}`
  const message = `${name} is published as ${domain}, but ${reason}`
  return [{ feature: 'domain', subject: domain, title: `Domain ${domain}`, lastSuccessMs: null, reason, message }]
}

function createHandlers(domains: Domains): FeatureHandlers<typeof DOMAIN_ROUTES> {
  return {
    domains(call) {
      const { query, signal } = call
      return linesResponse(domains.list({ owner: selectedOwner(call, query.owner), name: query.name }, { signal }))
    },

    async publish({ params: { domain }, query, owner, actor, signal }) {
      const asked = { ...query, domain, owner: query.owner ?? owner, name: query.name ?? UNNAMED }
      const published = await domains.publish(asked, { actor, signal })
      return jsonResponse(published.domain, published)
    },

    async unpublish(call) {
      const removed = await domains.unpublish(call.params.domain, call)
      return jsonResponse(removed.domain, removed)
    },
  }
}
