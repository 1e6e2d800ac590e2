/**
 * Reads DNSLink records with the rules of Kubo.
 *
 * @see https://dnslink.dev
 */
import { InvalidRequestError, NotFoundError, SourceError } from '@pinset/interface'
import { type ContentAddress, TEXT_LIMITS } from '@pinset/model'
import { Resolver } from 'node:dns/promises'
import { addAbortListener } from 'node:events'

import { parseRecordValue } from './record-value.ts'

const DOMAIN = /^[\p{L}\p{M}\d_-]+(?:\.[\p{L}\p{M}\d_-]+)+\.?$/u

/**
 * Returns the path in the TXT record of `_dnslink.DOMAIN`.
 *
 * @param servers - the DNS servers to ask. Empty: those of the system.
 * @throws {InvalidRequestError} when the text is no domain.
 * @throws {NotFoundError} when the domain has no such record.
 * @throws {SourceError} when the DNS server fails, or the domain has several records.
 */
export async function findDnsLink(
  domain: string,
  servers: readonly string[],
  signal: AbortSignal,
): Promise<ContentAddress> {
  if (domain.length > TEXT_LIMITS.maxAddressCharacters || !DOMAIN.test(domain)) {
    const shown = JSON.stringify(domain.slice(0, 80))
    throw new InvalidRequestError(`${shown} is neither an IPNS key such as k51… nor a domain`)
  }

  // A new resolver has no cache, and `cancel` ends only this query.
  const resolver = new Resolver({ timeout: 2_000, tries: 2 })
  if (servers.length > 0) resolver.setServers(servers)
  using _ = addAbortListener(signal, () => resolver.cancel())
  const host = `_dnslink.${domain}`
  const records = await resolver.resolveTxt(host).catch(({ code }: NodeJS.ErrnoException) => {
    signal.throwIfAborted()
    if (code === 'ENOTFOUND' || code === 'ENODATA') return []
    throw new SourceError(`the DNS server has failed for ${host} (${code}); try again, or check the setting ipfs.dns`)
  })

  const [link, second] = records.flatMap(
    (strings) => parseRecordValue(strings.join('').replace(/^dnslink=/u, '')) ?? [],
  )
  if (link === undefined) {
    throw new NotFoundError(`${domain} has no DNSLink; ${host} needs a TXT record dnslink=/ipfs/CID`)
  }
  if (second !== undefined) throw new SourceError(`${host} has several links; its owner must remove all but one`)
  return link
}
