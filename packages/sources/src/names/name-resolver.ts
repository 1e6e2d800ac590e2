/** Follows IPNS keys and DNSLink domains to a CID, and sends signed records. Nothing is cached. */
import {
  type AbortOptions,
  InvalidRequestError,
  messageOf,
  type NameRecord,
  type ResolvedName,
  type ResolveOptions,
  SourceError,
} from '@pinset/interface'
import { type ContentAddress, parseCid, parseContentAddress, parseKey } from '@pinset/model'

import { findDnsLink } from './dnslink.ts'
import { createRoutingSource, createSource } from './record-servers.ts'
import { parseRecordValue } from './record-value.ts'
import { findRecord, type RecordStore } from './records.ts'

export interface NameResolverInit {
  /** URLs of routing servers. */
  readonly routing?: readonly string[] | undefined
  /**
   * IP addresses of DNS servers, perhaps with ports.
   *
   * @default those of the system
   */
  readonly dns?: readonly string[] | undefined
}

/** As in Kubo. */
const MAX_NAMES = 32
const PUT_MS = 60_000

export class NameResolver {
  readonly #sources: readonly RecordStore[]
  readonly #dns: readonly string[]
  readonly #stopped = new AbortController()

  /** @param node - the IPFS node of this peer, if it can find records. */
  constructor({ routing = [], dns = [] }: NameResolverInit, node?: RecordStore) {
    this.#sources = [...routing.map(createRoutingSource), ...(node ? [node] : [])]
    this.#dns = dns
  }

  stop(reason: Error): void {
    this.#stopped.abort(reason)
  }

  /** See `IpfsConnector.publishRecord`. */
  async publish(record: NameRecord, options: AbortOptions = {}): Promise<NameRecord | undefined> {
    if (this.#sources.length === 0) return undefined
    const signal = AbortSignal.any([this.#stopped.signal, ...(options.signal ? [options.signal] : [])])
    const limit = new AbortController()
    using _ = setTimeout(() => limit.abort(new Error(`no response within ${PUT_MS / 1000} s`)), PUT_MS)
    const putting = AbortSignal.any([signal, limit.signal])
    const failures: string[] = []
    const put = (store: RecordStore): Promise<unknown> =>
      store.put(record, putting).catch((err: unknown) => failures.push(`${store.label}: ${messageOf(err)}`))
    await Promise.all(this.#sources.map(put))
    const found = await findRecord(record.name, this.#sources, signal).catch(() => signal.throwIfAborted())
    // Servers also refuse a record because they have a newer one.
    if (found && (failures.length < this.#sources.length || found.sequence >= record.sequence)) return found
    const details = failures.toSorted().join('; ') || 'it cannot be read back'
    throw new SourceError(
      `only your own gateways have the record (${details}); check the settings ipfs.routing and ipfs.dht, or turn them off`,
    )
  }

  /** See `IpfsConnector.resolveName`. */
  async resolve(path: string, options: ResolveOptions = {}): Promise<ResolvedName> {
    const { origins = [], allowsPrivate = false } = options
    const signal = AbortSignal.any([this.#stopped.signal, ...(options.signal ? [options.signal] : [])])
    const start = parseContentAddress(path)
    if (start === undefined) throw new InvalidRequestError('give a path such as /ipns/NAME')
    const gateways = origins.filter((origin) => /^https?:\/\//iu.test(origin))
    const sources = gateways.map((url, at) =>
      createSource(url, 'gateway', allowsPrivate, at === 0 ? options.onHeaders : undefined),
    )
    if (options.onlyOrigins !== true) sources.unshift(...this.#sources)
    const records: NameRecord[] = []
    const follow = async (root: string): Promise<ContentAddress | undefined> => {
      const name = parseKey(root)
      if (name === undefined) return await findDnsLink(root, this.#dns, signal)
      const { value, sequence, expiresMs, bytes } = await findRecord(name, sources, signal)
      records.push({ name, sequence, expiresMs, bytes })
      return parseRecordValue(value)
    }
    const seen = new Set<string>()
    let address = start
    while (address.namespace === 'ipns') {
      const { root } = address
      if (seen.has(root)) throw new SourceError(`${root} leads back to itself; its owner must end this loop`)
      if (seen.add(root).size > MAX_NAMES) {
        throw new SourceError(`${start.root} leads through more than ${MAX_NAMES} names`)
      }
      const link = await follow(root)
      // Kubo writes an empty value as /ipfs/bafkqaaa.
      if (link === undefined || (link.namespace === 'ipfs' && parseCid(link.root).multihash.size === 0)) {
        throw new SourceError(`${root} has an empty or invalid value; its owner must publish a path to content`)
      }
      address = { ...link, path: `${link.path}${address.path.slice(`/ipns/${root}`.length)}` }
    }
    return { path: address.path, records }
  }
}
