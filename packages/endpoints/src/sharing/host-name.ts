/** Host names as people type them, and as requests send them. */
import { InvalidRequestError, type OwnedName } from '@pinset/interface'
import { TEXT_LIMITS } from '@pinset/model'

/** RFC 1035, section 2.3.4. */
export const MAX_DOMAIN_BYTES = 253
/** RFC 1123, section 2.1. */
const LABEL = /^(?!-)[a-z\d-]{1,63}(?<!-)$/u
const EXAMPLE = 'give a host name such as www.example.org'

/**
 * The form in which a domain is stored: lower case, Punycode, and no dot at the end.
 *
 * @throws {InvalidRequestError} when the text is not a host name, or the public gateway uses that host name for
 *   something else.
 * @see https://url.spec.whatwg.org/#concept-domain-to-ascii
 */
export function parseDomain(text: string): string {
  const refusal = (reason: string): Error =>
    new InvalidRequestError(`${JSON.stringify(text.slice(0, 300))} is not a domain: ${reason}`)

  // A URL may have a password, so the error does not repeat it.
  if (text.includes('@')) throw new InvalidRequestError(`a domain has no "@"; ${EXAMPLE}`)
  if (text.length > TEXT_LIMITS.maxAddressCharacters) throw refusal(`it is too long; ${EXAMPLE}`)

  const host = text.replace(/^[a-z]+:\/\//iu, '').replace(/[/?#].*$/su, '')
  const withoutPort = host.replace(/:\d*$/u, '')
  const domain = URL.parse(`http://${withoutPort}:80`)?.hostname.replace(/\.$/u, '') ?? ''
  if (URL.canParse(`http://[${host}]`) || /^\d+(?:\.\d+){3}$/u.test(domain) || host.startsWith('[')) {
    throw refusal('it is an IP address; to try a site without DNS, use a name such as site.localhost')
  }

  const labels = domain.split('.')
  if (labels[0] === '*') throw refusal('Pinset has no wildcards; publish the name under each host name')
  // A URL may also have percent signs, backslashes and tabs.
  const isWellFormed = !/[%\\\s]/u.test(host) && labels.every((each) => LABEL.test(each))
  if (!isWellFormed || domain.length > MAX_DOMAIN_BYTES) {
    throw refusal(`${EXAMPLE}, with letters, digits and hyphens`)
  }
  if (withoutPort !== text) throw refusal(`give only the host name, ${domain}`)

  if (domain === 'localhost') throw refusal('it is the address of the gateway; use a name such as site.localhost')
  if ((labels[1] === 'ipfs' || labels[1] === 'ipns') && labels.length > 2) {
    throw refusal('the gateway uses host names like CID.ipfs.example.org for CIDs; choose another one')
  }

  return domain
}

/** The domain in the header `Host` of a request. Browsers send it in Punycode. */
export function hostToDomain(host: string): string {
  return host.toLowerCase().replace(/\.?(?::\d*)?$/u, '')
}

/** The refusal of a domain that serves another name. */
export function domainInUseText(host: string, present: OwnedName | undefined): string {
  const name = present === undefined ? 'another name' : JSON.stringify(present.name)
  const owner = present?.owner ? ` of ${present.owner}` : ''
  return `${host} already serves ${name}${owner}; use --replace to serve this name instead`
}
