/** Follows IPNS keys and DNSLink domains to a CID. Nothing is cached. */
import {
  InvalidRequestError,
  type NameRecord,
  type ResolvedName,
  type ResolveOptions,
  SourceError,
} from '@pinset/interface'
import { type ContentAddress, parseContentAddress } from '@pinset/model'
import { CID } from 'multiformats/cid'

import { findDnsLink } from './dnslink.ts'
import { parseLink } from './link.ts'
import { createRoutingSource, createSource } from './record-servers.ts'
import { findRecord, parseKey, type RecordSource } from './records.ts'

export interface NameResolverInit {
  /** URLs of routing servers. */
  readonly routing?: readonly string[] | undefined
  /** IP addresses of DNS servers, perhaps with ports. @default those of the system */
  readonly dns?: readonly string[] | undefined
}

/** As in Kubo. */
const MAX_NAMES = 32

export class NameResolver {
  readonly #sources: readonly RecordSource[]
  readonly #dns: readonly string[]
  readonly #stopped = new AbortController()

  /** @param node - the IPFS node of this peer, if it can find records. */
  constructor({ routing = [], dns = [] }: NameResolverInit, node?: RecordSource) {
    this.#sources = [...routing.map(createRoutingSource), ...(node ? [node] : [])]
    this.#dns = dns
  }

  stop(reason: Error): void {
    this.#stopped.abort(reason)
  }

  /** See `IpfsConnector.resolveName`. */
  async resolve(path: string, options: ResolveOptions = {}): Promise<ResolvedName> {
    const { origins = [], allowsPrivate = false } = options
    const signal = AbortSignal.any([this.#stopped.signal, ...(options.signal ? [options.signal] : [])])
    const start = parseContentAddress(path)
    if (start === undefined) throw new InvalidRequestError('give a path such as /ipns/NAME')
    const gateways = origins.filter((origin) => /^https?:\/\//iu.test(origin))
    const sources = [...this.#sources, ...gateways.map((url) => createSource(url, 'gateway', allowsPrivate))]
    const records: NameRecord[] = []
    const follow = async (root: string): Promise<ContentAddress | undefined> => {
      const name = parseKey(root)
      if (name === undefined) return await findDnsLink(root, this.#dns, signal)
      const { value, sequence, expiresMs } = await findRecord(name, sources, signal)
      records.push({ name, sequence, expiresMs })
      return parseLink(value)
    }
    const seen = new Set<string>()
    let address = start
    while (address.namespace === 'ipns') {
      const { root } = address
      if (seen.has(root)) throw new SourceError(`${root} leads back to itself; its owner must end this loop`)
      if (seen.add(root).size > MAX_NAMES)
        throw new SourceError(`${start.root} leads through more than ${MAX_NAMES} names`)
      const link = await follow(root)
      // Kubo writes an empty value as /ipfs/bafkqaaa.
      if (link === undefined || (link.namespace === 'ipfs' && CID.parse(link.root).multihash.size === 0))
        throw new SourceError(`${root} has an empty or invalid value; its owner must publish a path to content`)
      address = { ...link, path: `${link.path}${address.path.slice(`/ipns/${root}`.length)}` }
    }
    return { path: address.path, records }
  }
}
