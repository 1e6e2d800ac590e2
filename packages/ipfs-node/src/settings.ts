/** The settings of the node, and the command line of `main.ts`. */
import { parseArgs } from 'node:util'

export interface NodeSettings {
  /** Created if it is missing. Only one process can use it. */
  readonly directory: string
  /** A file outside of `directory`. With it, the node notices that the disk of `directory` is not mounted, and does not start. @default none */
  readonly marker?: string | undefined
  /** Addresses where other IPFS nodes reach this node, such as `/ip4/0.0.0.0/tcp/4001`. Port 0: any free port. */
  readonly listen: readonly string[]
  /** The path of the socket for the calls of the peer. */
  readonly api: string
  /** HTTP servers that know which nodes have a block, such as `https://routing.example.org`. @default none */
  readonly routing?: readonly string[]
  /** Nodes that give access to the DHT of the IPFS network, to find content. Such as `/dnsaddr/bootstrap.libp2p.io/p2p/…`. @default none */
  readonly dht?: readonly string[]
  /** Announce the pins in the DHT, so that everybody can find them. Needs `dht`. @default false */
  readonly announcePins?: boolean
  /** The most bytes that the blocks may use. @default no limit */
  readonly maxBytes?: number | undefined
  /** Blocks without a pin are deleted after the node has run for this time. @default only when their space is needed */
  readonly leaseMs?: number | undefined
  /** Delete no block before the call `reconciled`. @default false */
  readonly awaitReconciliation?: boolean
  /** Keep content from outsiders. The calls `setSiblings` and `setRoots` name the members and the public pins. @default false */
  readonly isPrivate?: boolean
}

export function settingsToArguments({
  directory,
  marker,
  listen,
  api,
  routing = [],
  dht = [],
  announcePins = false,
  maxBytes,
  leaseMs,
  awaitReconciliation = false,
  isPrivate = false,
}: NodeSettings): string[] {
  return [
    `--directory=${directory}`,
    ...(marker === undefined ? [] : [`--marker=${marker}`]),
    ...listen.map((address) => `--listen=${address}`),
    `--api=${api}`,
    ...routing.map((url) => `--routing=${url}`),
    ...dht.map((address) => `--dht=${address}`),
    ...(announcePins ? ['--announce'] : []),
    ...(maxBytes === undefined ? [] : [`--max-bytes=${maxBytes}`]),
    ...(leaseMs === undefined ? [] : [`--lease-ms=${leaseMs}`]),
    ...(awaitReconciliation ? ['--await-reconciliation'] : []),
    ...(isPrivate ? ['--private'] : []),
  ]
}

/** @throws {Error} when an argument is unknown or missing. */
export function argumentsToSettings(args: readonly string[]): NodeSettings {
  const { values } = parseArgs({
    args: [...args],
    options: {
      directory: { type: 'string' },
      marker: { type: 'string' },
      listen: { type: 'string', multiple: true },
      api: { type: 'string' },
      routing: { type: 'string', multiple: true },
      dht: { type: 'string', multiple: true },
      announce: { type: 'boolean' },
      'max-bytes': { type: 'string' },
      'lease-ms': { type: 'string' },
      'await-reconciliation': { type: 'boolean', default: false },
      private: { type: 'boolean', default: false },
    },
  })
  const { directory, listen = [], api, routing = [], dht = [], announce = false } = values
  if (directory === undefined || api === undefined) throw new Error('--directory and --api are required')
  for (const url of routing) if (!URL.canParse(url)) throw new Error(`--routing=${url} is not a URL`)
  if (announce && dht.length === 0) throw new Error('--announce needs --dht')
  const maxBytes = values['max-bytes'] === undefined ? undefined : Number(values['max-bytes'])
  if (Number.isNaN(maxBytes)) throw new Error('--max-bytes needs a number')
  const leaseMs = values['lease-ms'] === undefined ? undefined : Number(values['lease-ms'])
  if (Number.isNaN(leaseMs)) throw new Error('--lease-ms needs a number')
  const awaitReconciliation = values['await-reconciliation']
  return {
    directory,
    marker: values.marker,
    listen,
    api,
    routing,
    dht,
    announcePins: announce,
    maxBytes,
    leaseMs,
    isPrivate: values.private,
    awaitReconciliation,
  }
}
