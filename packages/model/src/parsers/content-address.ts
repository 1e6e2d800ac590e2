/** The ways to write the address of content: https://docs.ipfs.tech/how-to/address-ipfs-on-web/. */
import { attempt } from '../attempt.ts'
import { TEXT_LIMITS } from './limits.ts'

/** Content, and perhaps a gateway that has it. */
export interface ContentAddress {
  readonly namespace: 'ipfs' | 'ipns'
  /** A CID, an IPNS key or a domain. Not checked. */
  readonly root: string
  /** Such as `/ipfs/CID/album`, without percent-encoding and without a slash at its end. */
  readonly path: `/${'ipfs' | 'ipns'}/${string}`
  /** Such as `https://gateway.example`. For the subdomain form, this is the host after `.ipfs.`. */
  readonly gateway?: string
}

const PATH = /^\/(ipfs|ipns)\/([^/]+)(.*)$/su
const URI = /^(ipfs|ipns):\/\/([^/?#]+)([^?#]*)/u
const SUBDOMAIN = /^([^.]+)\.(ipfs|ipns)\.(.+)$/u

/**
 * Reads `/ipfs/CID/path`, `ipfs://CID/path`, `https://HOST/ipfs/CID/path` and `https://CID.ipfs.HOST/path`, and the
 * same forms for IPNS.
 *
 * @returns undefined for any other text, also for a bare CID, and for a text above `TEXT_LIMITS.maxPathCharacters`.
 */
export function parseContentAddress(text: string): ContentAddress | undefined {
  if (text.length > TEXT_LIMITS.maxPathCharacters) return undefined

  const url = /^https?:\/\//iu.test(text) ? attempt(() => new URL(text)) : undefined
  if (url === undefined) return toAddress(PATH.exec(text)?.slice(1) ?? URI.exec(text)?.slice(1).map(decode))

  const [, label = '', namespace = '', host] = SUBDOMAIN.exec(url.host) ?? []
  // `gateway.ipfs.example` is an ordinary host. CIDs and keys are long, and a domain has a hyphen for each dot.
  const isSubdomain = label.length > 32 || label.startsWith('baf') || (namespace === 'ipns' && label.includes('-'))
  if (!isSubdomain) return toAddress(PATH.exec(url.pathname)?.slice(1).map(decode), url.origin)

  const root = label.replaceAll(/--?/gu, (hyphens) => (hyphens === '-' ? '.' : '-'))
  return toAddress([namespace, root, decode(url.pathname)], `${url.protocol}//${host}`)
}

function toAddress(
  [namespace, root = '', rest = '']: readonly string[] = [],
  gateway?: string,
): ContentAddress | undefined {
  if (namespace !== 'ipfs' && namespace !== 'ipns') return undefined

  const names = [root, ...rest.split('/').filter((name) => name !== '')]
  return { namespace, root, path: `/${namespace}/${names.join('/')}`, ...(gateway !== undefined && { gateway }) }
}

function decode(text: string): string {
  return attempt(() => decodeURIComponent(text)) ?? text
}
