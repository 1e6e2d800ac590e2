/** The domains of `FakeCluster`. A test sets what each of them serves in `byHost`. */
import { type Domain, type Domains, type DomainStatus, NotFoundError } from '@pinset/interface'

export function fakeDomains(
  enter: (method: string, details: object) => Promise<void>,
  nextRevision: () => number,
): Domains & { readonly byHost: Map<string, DomainStatus> } {
  const byHost = new Map<string, DomainStatus>()
  const find = (host: string): DomainStatus | undefined => byHost.get(host.toLowerCase().replace(/\.?(:\d*)?$/u, ''))
  const unserved = (domain: Domain): DomainStatus => ({ ...domain, served: null, problem: 'the name has no version' })
  return {
    byHost,
    find,
    list: () => [...byHost.values()],
    resolve: async (host) => find(host)?.served ?? undefined,
    status: async (domain) => find(domain.domain) ?? unserved(domain),
    async publish({ replace, ...asked }) {
      await enter('publish', { ...asked, replace })
      byHost.set(asked.domain, unserved(asked))
      return { domain: unserved(asked), revision: nextRevision() }
    },
    async unpublish(host) {
      await enter('unpublish', { domain: host })
      const domain = find(host)
      if (domain === undefined) throw new NotFoundError(`${host} is not published`)
      byHost.delete(domain.domain)
      return { domain, revision: nextRevision() }
    },
  }
}
