/**
 * All settings of a peer. `config.json`, the environment variables, `pinset config` and docs/guide/configuration.md
 * come from this table.
 *
 * To rename a setting, or to change the form of its values, see `FORMAT_VERSION` in `config-file.ts`.
 */
import { attempt, parseBytes, parseDuration } from '@pinset/model'
import { isIP } from 'node:net'
import { hostname } from 'node:os'
import * as z from 'zod/mini'

import { isListenAddress, isNodeAddress, isPeerAddress } from './addresses.ts'
import { apiAddress } from './api-address.ts'
import { type Description, group, type Kind, OFF, setting, SETTINGS, valueFromText } from './setting.ts'

function text(values: string, accepts: (value: string) => boolean): Kind<string> {
  return { values, schema: z.string().check(z.minLength(1), z.refine(accepts)) }
}

function integer(min: number, max: number): Kind<number> {
  return { values: `a whole number from ${min} to ${max}`, schema: z.int().check(z.gte(min), z.lte(max)) }
}

function duration(min: string, max: string): Kind<string> {
  return text(`a duration from ${min} to ${max}`, (value) => {
    const ms = attempt(() => parseDuration(value))
    return ms !== undefined && ms >= parseDuration(min) && ms <= parseDuration(max)
  })
}

function isDnsServer(value: string): boolean {
  const [, ip6, ip4, port = 53] = /^(?:\[(.+)\]|([\d.]+)):([1-9]\d*)$/u.exec(value) ?? []
  return isIP(ip6 ?? ip4 ?? value) !== 0 && Number(port) < 65_536
}

function list(maxItems: number, items: string, check: z.core.$ZodCheck<string>): Kind<readonly string[]> {
  const schema = z.array(z.string().check(check)).check(z.maxLength(maxItems))
  return { values: `a list of at most ${maxItems} ${items}`, schema }
}

/** The peer adds a path to each URL, so it could not keep a query. */
function isUrl(value: string): boolean {
  return /^https?:\/\/[^?#]+$/u.test(value) && URL.canParse(value)
}

/** An origin is compared with the header `Origin` as a text. */
function isWebOrigin(value: string): boolean {
  return isUrl(value) && new URL(value).origin === value && !value.includes('*')
}

const FLAG = { values: 'true or false', schema: z.boolean() }
const NAME = text('a text of at most 255 bytes', (value) => Buffer.byteLength(value) <= 255)
const SIZE = text('a size from 1MB to 1PB', (value) => parseBytes(value) >= 1e6 && parseBytes(value) <= 1e15)
const FILE = text('the path of a file', () => true)
const isApiAddress = (value: string): boolean => attempt(() => apiAddress(value)) !== undefined
const HTTP_API = text('an address HOST:PORT', isApiAddress)
const HTTP_API_OR_OFF = text(`an address HOST:PORT, or ${OFF}`, (value) => value === OFF || isApiAddress(value))
const durationOrOff = (least: string): Kind<string> =>
  text(
    `a duration from ${least} to 3650d, or ${OFF}`,
    (value) => value === OFF || duration(least, '3650d').schema.safeParse(value).success,
  )
const IPFS_API = text('a URL without a query, or the path of a Unix socket', (value) =>
  value.startsWith('/') ? !/^\/(?:ip[46]|dns[46]?)\//u.test(value) : isUrl(value),
)
const LISTEN_ADDRESSES = list(32, 'TCP addresses', z.refine(isListenAddress))
const IPFS_LISTEN_ADDRESSES = list(
  32,
  'TCP addresses, without WebSockets or QUIC (browsers use the public gateway)',
  z.refine((value) => isListenAddress(value) || /^\/unix\/[^\s,/]+$/u.test(value)),
)
const PEER_ADDRESSES = list(32, 'TCP addresses, without 0.0.0.0 or port 0', z.refine(isPeerAddress))
const NODE_ADDRESSES = list(32, 'TCP, WebSocket or QUIC addresses that end with /p2p/ID', z.refine(isNodeAddress))
const ORIGINS = list(
  32,
  'origins without a path or a final slash (no wildcard, default port or capital letter)',
  z.refine(isWebOrigin),
)
const DNS_NAME = /^[\w.-]{1,253}$/u
const HOST_NAMES = list(
  32,
  'host names without a port',
  z.refine((value) => DNS_NAME.test(value) || isIP(value) !== 0),
)
const DNS_NAMES = list(32, 'host names without a port', z.regex(DNS_NAME))
const WEB_SERVERS = list(
  8,
  'URLs without a password or a query',
  z.refine((value) => isUrl(value) && !/^\w+:\/\/[^/]*@/u.test(value)),
)
const TAG_PART = z.string().check(
  z.regex(/^[^=\p{Cc}\p{Cs}]+$/u),
  z.refine((value) => Buffer.byteLength(value) <= 64),
)
const TAGS: Kind<Readonly<Record<string, string>>> = {
  values: 'at most 8 pairs NAME=VALUE, with at most 64 bytes in each name and value',
  schema: z.record(TAG_PART, TAG_PART).check(z.refine((tags) => Object.keys(tags).length <= 8)),
}

/** The default of the setting `api.gateway`. */
export const DEFAULT_GATEWAY = '127.0.0.1:9098'

/** The settings in `config.json`. Its output has the defaults, too. */
export const CONFIG = z.strictObject({
  name: setting(NAME, {
    about: 'The name of the peer, for people. `pinset init` writes the name of the machine.',
    default: hostname() || 'pinset',
    defaultIs: 'the name of the machine',
    example: 'nas',
  }),
  tags: setting(TAGS, {
    about:
      'What peers have in common, such as their place. The copies of a pin go to peers with different tags if possible. Votes are spread over the values of the tag `site`.',
    default: {},
    example: 'site=berlin,rack=2',
  }),
  cluster: group({
    listen: setting(LISTEN_ADDRESSES, {
      about:
        'Where the other peers reach this peer. For port 0, the system chooses a free port, and the peer keeps it.',
      default: ['/ip4/0.0.0.0/tcp/9096'],
      example: '/ip4/0.0.0.0/tcp/9096,/ip6/::/tcp/9096',
    }),
    announce: setting(PEER_ADDRESSES, {
      about: 'Addresses to tell the other peers instead. Needed behind a router that translates addresses.',
      default: [],
      example: '/ip4/203.0.113.7/tcp/9096',
    }),
    mdns: setting(FLAG, {
      about:
        'Search the local network with multicast DNS while a member has no direct connection. So peers find each other after all their addresses have changed.',
      default: true,
      example: 'false',
    }),
    uploadBytesPerSecond: setting(integer(100_000, 10_000_000_000), {
      about:
        'This peer sends content at most this fast: to members, other IPFS nodes and visitors of the public gateway together. 125000 is 1 Mbit/s.',
      default: undefined,
      example: '500000',
    }),
    electionTimeout: setting(duration('100ms', '1m'), {
      about:
        'How long the peers wait for a silent leader before they elect another one. Use the same value on all peers.',
      default: '1s',
      example: '3s',
    }),
    heartbeat: setting(duration('10ms', '10s'), {
      about: 'How often the leader tells the other peers that it works. At most a third of `cluster.electionTimeout`.',
      default: '250ms',
      example: '100ms',
    }),
    repinAfter: setting(duration('1s', '30d'), {
      about:
        'When a peer was out of reach for this time, or could not fetch a pin that another peer has, other peers make new copies of its pins if too few are left. Use the same value on all peers.',
      default: '10m',
      example: '1h',
    }),
  }),
  api: group({
    listen: setting(HTTP_API, {
      about: 'Address of the HTTP API and the web page. With `0.0.0.0`, other machines can use them with a token.',
      default: '127.0.0.1:9094',
      example: '0.0.0.0:9094',
    }),
    ipfsProxy: setting(HTTP_API_OR_OFF, {
      about: 'Address of the IPFS proxy, for clients of Kubo.',
      default: '127.0.0.1:9095',
      example: OFF,
    }),
    pinningService: setting(HTTP_API_OR_OFF, {
      about: 'Address of the IPFS Pinning Service API, for `ipfs pin remote`.',
      default: '127.0.0.1:9097',
      example: '0.0.0.0:9097',
    }),
    gateway: setting(HTTP_API_OR_OFF, {
      about:
        'Address of the public gateway. It serves published sites, public pins and links to everybody, without a token and without TLS.',
      default: DEFAULT_GATEWAY,
      example: '0.0.0.0:9098',
    }),
    gatewayHosts: setting(DNS_NAMES, {
      about:
        'At these host names, the public gateway gives each CID its own origin, `CID.ipfs.HOST`. Each needs a DNS record for `*.ipfs.HOST`. `localhost` always works.',
      default: [],
      example: 'files.example.org',
    }),
    linkUrl: setting(text('a URL without a query', isUrl), {
      about: 'Links begin with this URL. Set it if people reach the public gateway through a proxy or a router.',
      default: undefined,
      example: 'https://files.example.org',
    }),
    requireLogin: setting(FLAG, {
      about:
        'Programs on this machine need a token for pins and content, too. This is always so if other machines can reach one of the three APIs. Set it on a shared machine, and for a reverse proxy that does not send `X-Forwarded-For`.',
      default: false,
      example: 'true',
    }),
    tls: group({
      cert: setting(FILE, {
        about:
          'Certificate (PEM) for `api.listen` and `api.pinningService`, and for `api.ipfsProxy` if other machines reach it. The peer uses a renewed file within ten seconds.',
        default: undefined,
        example: '/etc/pinset/fullchain.pem',
      }),
      key: setting(FILE, {
        about: 'The private key of the certificate (PEM).',
        default: undefined,
        example: '/etc/pinset/privkey.pem',
      }),
    }),
    cors: group({
      origins: setting(ORIGINS, {
        about: 'Web pages of these origins may use the API, with the token of a user. Pinned web pages never can.',
        default: [],
        example: 'https://app.example.org',
      }),
    }),
    maxRequestsPerSecond: setting(integer(1, 1_000_000), {
      about: 'A user who sends more requests for ten seconds gets the status 429.',
      default: 1000,
      example: '5000',
    }),
    hostNames: setting(HOST_NAMES, {
      about:
        'More names of this machine. Programs on it can pin without a token if they use one of these names, `localhost` or an address that begins with `127.`.',
      default: [],
      example: 'nas.home.arpa',
    }),
  }),
  ipfs: group({
    api: setting(IPFS_API, {
      about:
        'Use this IPFS node, such as a Kubo, instead of the built-in one. The next settings of this group then have no effect, except `ipfs.authFile`, `ipfs.dns`, `ipfs.storageMax` and `ipfs.concurrentPins`.',
      default: undefined,
      example: 'http://127.0.0.1:5001',
    }),
    authFile: setting(FILE, {
      about:
        'A file with the secret for `ipfs.api`, as in `API.Authorizations` of Kubo: `bearer:TOKEN` or `basic:NAME:PASSWORD`.',
      default: undefined,
      example: '/etc/pinset/kubo-secret',
    }),
    listen: setting(IPFS_LISTEN_ADDRESSES, {
      about: 'Where IPFS nodes outside of the cluster reach the IPFS node of this peer. Members do not need it.',
      default: ['/ip4/0.0.0.0/tcp/4001'],
      example: '/ip4/0.0.0.0/tcp/4001',
    }),
    routing: setting(WEB_SERVERS, {
      about:
        'HTTP routing servers that know who has content that no peer has, and the records of IPNS. They learn which content and names this peer looks for. `pinset init` writes an empty list if only this machine can reach the peer.',
      default: ['https://cid.contact', 'https://delegated-ipfs.dev'],
      example: 'https://routing.example.org',
    }),
    dht: setting(NODE_ADDRESSES, {
      about: 'Nodes through which to search the DHT of the IPFS network.',
      default: [],
      example: '/ip4/104.131.131.82/tcp/4001/p2p/QmaCpDMGvV2BGHeYERUEnRQAwe3N8SzbUtfsmvsqQLuvuJ',
    }),
    dns: setting(list(8, 'IP addresses, with or without a port', z.refine(isDnsServer)), {
      about:
        'DNS servers for paths such as `/ipns/example.org`. With an empty list, the peer asks those of the system.',
      default: [],
      example: '127.0.0.1:5335',
    }),
    announcePins: setting(FLAG, {
      about: 'Tell the DHT about the public pins here, so that everybody can find them. Needs `ipfs.dht`.',
      default: false,
      example: 'true',
    }),
    storageMax: setting(SIZE, {
      about:
        'The most space that content may use on this peer. With a Kubo, its `Datastore.StorageMax` counts too. Without a limit, the built-in node leaves 64 MiB of the disk free, and room for a second pinset.',
      default: undefined,
      example: '500GB',
    }),
    deleteRemovedAfter: setting(durationOrOff('10m'), {
      about:
        'Removed files and unfinished uploads stay on the disk until the peer has run for this time. If their space is needed earlier, the oldest go first. With `off`, they stay until then.',
      default: '7d',
      example: '30d',
    }),
    concurrentPins: setting(integer(1, 256), {
      about: 'How many pins the IPFS node fetches at the same time.',
      default: 8,
      example: '32',
    }),
  }),
  scrub: group({
    every: setting(durationOrOff('1s'), {
      about:
        'Read all content this often, compare it with its hashes, and get damaged or lost blocks from other peers.',
      default: '30d',
      example: '7d',
    }),
    bytesPerSecond: setting(integer(1_000, 10_000_000_000), {
      about: 'The scrub reads at most this fast. The default is enough for 50 TB in 30 days.',
      default: 20_000_000,
      example: '5000000',
    }),
  }),
  log: group({
    compactAfterEntries: setting(integer(100, 10_000_000), {
      about: 'The Raft log drops old entries when it has more than this. A peer that needs them gets the whole pinset.',
      default: 50_000,
      example: '200000',
    }),
    trailingEntries: setting(integer(10, 5_000_000), {
      about:
        'How many old entries to keep for peers that were away for a short time. At most half of `log.compactAfterEntries`.',
      default: 10_000,
      example: '50000',
    }),
  }),
  backups: group({
    every: setting(duration('1m', '365d'), {
      about: 'How often to save a backup of the cluster in the folder `backups` of the data directory.',
      default: '24h',
      example: '6h',
    }),
    keep: setting(integer(0, 1000), { about: 'How many backups to keep. 0: make none.', default: 5, example: '30' }),
  }),
})

/** The values of all settings. */
export type Config = Readonly<z.output<typeof CONFIG>>

/** One setting, with its description. */
export interface NamedSetting extends Kind, Description {
  /** Such as `api.listen`. */
  readonly name: string
  /** Such as `['api', 'listen']`. */
  readonly path: readonly string[]
  /** The environment variable, such as `PINSET_API_LISTEN`. */
  readonly variable: string
  /** Whether this is a valid value in `config.json`. */
  readonly accepts: (value: unknown) => boolean
  /** Reads the form as text. Returns a value that `accepts` refuses if the text is wrong. */
  readonly fromText: (text: string) => unknown
}

/** All settings, in the order of the table. */
export const ALL_SETTINGS: readonly NamedSetting[] = settingsIn(CONFIG, [])

function settingsIn({ shape }: z.ZodMiniObject, above: readonly string[]): readonly NamedSetting[] {
  return Object.entries<z.core.$ZodType>(shape).flatMap(([key, field]) => {
    const path = [...above, key]
    const found = SETTINGS.get(field)
    if (found === undefined) return settingsIn((field as z.ZodMiniPrefault<z.ZodMiniObject>).def.innerType, path)
    return {
      ...found,
      name: path.join('.'),
      path,
      variable: `PINSET_${path.map((word) => word.replaceAll(/[A-Z]/gu, '_$&').toUpperCase()).join('_')}`,
      accepts: (value) => found.schema.safeParse(value).success,
      fromText: (given) => valueFromText(found.schema, given),
    }
  })
}
