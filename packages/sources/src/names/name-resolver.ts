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
import { findRecord, type RecordSource, type RecordStore } from './records.ts'

export interface NameResolverInit {
  /** URLs of routing servers. */
  readonly routing?: readonly string[] | undefined
  /**
   * IP addresses of DNS servers, perhaps with ports.
   *
   * @default those of the system
   */
  readonly dns?: readonly string[] | undefined
  /**
   * The kind of IPFS node. Errors name its settings.
   *
   * @default 'built-in'
   */
  readonly nodeKind?: NodeKind
}

/** As in Kubo. */
const MAX_NAMES = 32
const PUT_MS = 60_000
/** The settings that choose the sources of records. */
const SETTINGS_TEXTS = {
  'built-in': 'the settings ipfs.routing and ipfs.dht',
  kubo: "Kubo's settings Routing and Bootstrap",
} as const
type NodeKind = keyof typeof SETTINGS_TEXTS

export class NameResolver {
  readonly #sources: readonly RecordStore[]
  readonly #dns: readonly string[]
  readonly #nodeKind: NodeKind
  readonly #stopped = new AbortController()

  /** @param node - the IPFS node of this peer, if it can find records. */
  constructor({ routing = [], dns = [], nodeKind = 'built-in' }: NameResolverInit, node?: RecordStore) {
    this.#sources = [...routing.map(createRoutingSource), ...(node ? [node] : [])]
    this.#dns = dns
    this.#nodeKind = nodeKind
  }

  /** Running and later calls reject with this reason. */
  stop(reason: Error): void {
    this.#stopped.abort(reason)
  }

  /**
   * Sends a signed record to the routing servers and the IPFS node.
   *
   * @returns the best record that they have afterwards, which may be a newer one. Undefined if routing is off.
   * @throws {SourceError} when none of them takes the record, or no record can be read back.
   */
  async publish(record: NameRecord, options: AbortOptions = {}): Promise<NameRecord | undefined> {
    if (this.#sources.length === 0) return undefined

    const signal = this.#joinSignal(options)
    const failures = await putRecord(record, this.#sources, signal)
    const advice = `check ${SETTINGS_TEXTS[this.#nodeKind]}`
    const found = await findRecord(record.name, this.#sources, advice, signal).catch(() => signal.throwIfAborted())

    // Servers also refuse a record because they have a newer one.
    const isAccepted = failures.length < this.#sources.length
    if (found && (isAccepted || found.sequence >= record.sequence)) return found

    const details = failures.toSorted().join('; ') || 'it cannot be read back'
    const canBeOff = this.#nodeKind === 'built-in'
    throw new SourceError(
      `only your own gateways have the record (${details}); ${advice}${canBeOff ? ', or turn them off' : ''}`,
    )
  }

  /**
   * Replaces the names in a path with their values.
   *
   * @returns a path below `/ipfs/`, and the verified IPNS records that lead there, in their order.
   * @throws {InvalidRequestError} when the path or one of its names is malformed.
   * @throws {NotFoundError} when a name has no record.
   * @throws {SourceError} when no server responds, a record is invalid or empty, or the chain of names has no end.
   */
  async resolve(path: string, options: ResolveOptions = {}): Promise<ResolvedName> {
    const start = parseContentAddress(path)
    if (start === undefined) throw new InvalidRequestError('give a path such as /ipns/NAME')

    const signal = this.#joinSignal(options)
    const sources = this.#chooseSources(options)
    const advice =
      options.onlyOrigins === true
        ? 'check the name, and that its gateways are running'
        : `use a gateway that has the record, as in https://HOST/ipns/NAME, or check ${SETTINGS_TEXTS[this.#nodeKind]}`
    const records: NameRecord[] = []
    const findValue = async (root: string): Promise<ContentAddress | undefined> => {
      const name = parseKey(root)
      if (name === undefined) return await findDnsLink(root, this.#dns, signal)

      const { value, sequence, expiresMs, bytes } = await findRecord(name, sources, advice, signal)
      records.push({ name, sequence, expiresMs, bytes })
      return parseRecordValue(value)
    }

    const seen = new Set<string>()
    let address = start
    while (address.namespace === 'ipns') {
      const { root } = address
      if (seen.has(root)) throw new SourceError(`${root} leads back to itself; its owner must end this loop`)
      if (seen.size === MAX_NAMES) throw new SourceError(`${start.root} leads through more than ${MAX_NAMES} names`)
      seen.add(root)

      const value = await findValue(root)
      if (value === undefined || isEmpty(value)) {
        throw new SourceError(`${root} has an empty or invalid value; its owner must publish a path to content`)
      }

      const rest = address.path.slice(`/ipns/${root}`.length)
      address = { ...value, path: `${value.path}${rest}` }
    }
    return { path: address.path, records }
  }

  #chooseSources(options: ResolveOptions): readonly RecordSource[] {
    const { origins = [], allowsPrivate = false, onlyOrigins = false, onHeaders } = options
    const gateways = origins
      .filter((origin) => /^https?:\/\//iu.test(origin))
      .map((url, at) => createSource(url, 'gateway', allowsPrivate, at === 0 ? onHeaders : undefined))

    return onlyOrigins ? gateways : [...this.#sources, ...gateways]
  }

  #joinSignal({ signal }: AbortOptions): AbortSignal {
    return AbortSignal.any([this.#stopped.signal, ...(signal ? [signal] : [])])
  }
}

/** @returns a reason for each store that has not taken the record. */
async function putRecord(record: NameRecord, stores: readonly RecordStore[], wanted: AbortSignal): Promise<string[]> {
  const limit = new AbortController()
  using _ = setTimeout(() => limit.abort(new Error(`no response within ${PUT_MS / 1000} s`)), PUT_MS)
  const signal = AbortSignal.any([wanted, limit.signal])

  const failures: string[] = []
  const put = (store: RecordStore): Promise<unknown> =>
    store.put(record, signal).catch((err: unknown) => failures.push(`${store.label}: ${messageOf(err)}`))
  await Promise.all(stores.map(put))
  return failures
}

/** Kubo writes an empty value as /ipfs/bafkqaaa. */
function isEmpty({ namespace, root }: ContentAddress): boolean {
  return namespace === 'ipfs' && parseCid(root).multihash.size === 0
}
