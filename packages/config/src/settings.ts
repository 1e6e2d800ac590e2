/**
 * All settings of a peer. `config.json`, the environment variables, `pinset config` and docs/guide/configuration.md come from this table.
 *
 * To rename a setting, or to change the form of its values, add a migration in `migrations.ts`.
 */
import { hostname } from 'node:os'

import { isApiAddress } from './api-address.ts'
import { duration, flag, integer, list, OFF, pairs, type Setting, text } from './setting.ts'

const HTTP_API = { values: 'an address HOST:PORT', accepts: isApiAddress }
const HTTP_API_OR_OFF = {
  values: `an address HOST:PORT, or ${OFF}`,
  accepts: (value: string) => value === OFF || isApiAddress(value),
}
const FILE = { values: 'the path of a file', accepts: () => true }
const ADDRESS = {
  values: 'addresses',
  accepts: (value: string) => /^\/[^\s,]+$/u.test(value),
}
const WEB_SERVER = {
  values: 'URLs',
  accepts: (value: string) => /^https?:\/\//u.test(value) && URL.canParse(value),
}

const SETTINGS = {
  name: text(
    { values: 'a text of at most 255 bytes', accepts: (value) => Buffer.byteLength(value) <= 255 },
    {
      about: 'The name of the peer, for people. `pinset init` writes the name of the machine.',
      default: hostname() || 'pinset',
      defaultIs: 'the name of the machine',
      example: 'nas',
    },
  ),
  tags: pairs(
    8,
    {
      values: 'pairs NAME=VALUE, with at most 64 bytes in each name and value',
      accepts: (value) => Buffer.byteLength(value) <= 64 && /^[^=\p{Cc}\p{Cs}]*$/u.test(value),
    },
    {
      about:
        'What peers have in common, such as their place. The copies of a pin go to peers with different tags if possible.',
      default: {},
      example: 'site=berlin,rack=2',
    },
  ),
  cluster: {
    listen: list(32, ADDRESS, {
      about:
        'Where the other peers reach this peer. For port 0, the system chooses a free port, and the peer keeps it.',
      default: ['/ip4/0.0.0.0/tcp/9096'],
      example: '/ip4/0.0.0.0/tcp/9096,/ip6/::/tcp/9096',
    }),
    announce: list(32, ADDRESS, {
      about: 'Addresses to tell the other peers instead. Needed behind a router that translates addresses.',
      default: [],
      example: '/ip4/203.0.113.7/tcp/9096',
    }),
    electionTimeout: duration('100ms', '1m', {
      about:
        'How long the peers wait for a silent leader before they elect another one. Use the same value on all peers.',
      default: '1s',
      example: '3s',
    }),
    heartbeat: duration('10ms', '10s', {
      about: 'How often the leader tells the other peers that it works. At most a third of `cluster.electionTimeout`.',
      default: '100ms',
      example: '300ms',
    }),
    repinAfter: duration('1s', '30d', {
      about:
        'When a peer was out of reach for this time, other peers make new copies of its pins if too few are left. Use the same value on all peers.',
      default: '10m',
      example: '1h',
    }),
  },
  api: {
    listen: text(HTTP_API, {
      about: 'Address of the HTTP API and the web page. With `0.0.0.0`, other machines can use them with a token.',
      default: '127.0.0.1:9094',
      example: '0.0.0.0:9094',
    }),
    ipfsProxy: text(HTTP_API_OR_OFF, {
      about: 'Address of the IPFS proxy, for clients of Kubo.',
      default: '127.0.0.1:9095',
      example: OFF,
    }),
    pinningService: text(HTTP_API_OR_OFF, {
      about: 'Address of the IPFS Pinning Service API, for `ipfs pin remote`.',
      default: '127.0.0.1:9097',
      example: '0.0.0.0:9097',
    }),
    requireLogin: flag({
      about:
        'Programs on this machine need a token, too. Set this for a reverse proxy that does not send `X-Forwarded-For`.',
      default: false,
    }),
    tls: {
      cert: text(FILE, {
        about:
          'Certificate (PEM) for the addresses that other machines reach. The peer uses a renewed file within ten seconds.',
        default: undefined,
        example: '/etc/pinset/fullchain.pem',
      }),
      key: text(FILE, {
        about: 'The private key of the certificate (PEM).',
        default: undefined,
        example: '/etc/pinset/privkey.pem',
      }),
    },
    cors: {
      origins: list(
        32,
        {
          values: 'origins',
          accepts: (value) => /^https?:\/\/[^/\s]+$/u.test(value),
        },
        {
          about: 'Web pages of these origins may use the API, with the token of a user. Pinned web pages never can.',
          default: [],
          example: 'https://app.example.org',
        },
      ),
    },
    maxRequestsPerSecond: integer(1, 1_000_000, {
      about: 'A user who sends more requests for ten seconds gets the status 429.',
      default: 1000,
      example: '5000',
    }),
    hostNames: list(
      32,
      { values: 'host names', accepts: (value) => /^[^\s/]{1,253}$/u.test(value) },
      {
        about:
          'More names of this machine. Programs on it need no token if they use one of these names, `localhost` or an address that begins with `127.`.',
        default: [],
        example: 'nas.home.arpa',
      },
    ),
  },
  ipfs: {
    api: text(
      {
        values: 'a URL, or the path of a Unix socket',
        accepts: (value) =>
          value.startsWith('/')
            ? !/^\/(?:ip[46]|dns[46]?)\//u.test(value)
            : /^https?:\/\//u.test(value) && URL.canParse(value),
      },
      {
        about:
          'Use this IPFS node, such as a Kubo, instead of the built-in one. The next settings of this group then have no effect, except `ipfs.concurrentPins`.',
        default: undefined,
        example: 'http://127.0.0.1:5001',
      },
    ),
    listen: list(32, ADDRESS, {
      about: 'Where other IPFS nodes reach the IPFS node of this peer.',
      default: ['/ip4/0.0.0.0/tcp/4001'],
      example: '/ip4/0.0.0.0/tcp/4001',
    }),
    routing: list(8, WEB_SERVER, {
      about:
        'HTTP routing servers that know who has content that no peer has. They learn which content this peer looks for. `pinset init` writes an empty list if only this machine can reach the peer.',
      default: ['https://delegated-ipfs.dev'],
      example: 'https://routing.example.org',
    }),
    dht: list(32, ADDRESS, {
      about: 'Nodes through which to search the DHT of the IPFS network. Each address ends with `/p2p/ID`.',
      default: [],
      example: '/ip4/104.131.131.82/tcp/4001/p2p/QmaCpDMGvV2BGHeYERUEnRQAwe3N8SzbUtfsmvsqQLuvuJ',
    }),
    announcePins: flag({
      about: 'Tell the DHT what is pinned here, so that everybody can find it. Needs `ipfs.dht`.',
      default: false,
    }),
    concurrentPins: integer(1, 256, {
      about: 'How many pins the IPFS node fetches at the same time.',
      default: 8,
      example: '32',
    }),
  },
  log: {
    compactAfterEntries: integer(100, 10_000_000, {
      about: 'The Raft log drops old entries when it has more than this. A peer that needs them gets the whole pinset.',
      default: 50_000,
      example: '200000',
    }),
    trailingEntries: integer(10, 5_000_000, {
      about:
        'How many old entries to keep for peers that were away for a short time. At most half of `log.compactAfterEntries`.',
      default: 10_000,
      example: '50000',
    }),
  },
  backups: {
    every: duration('1m', '365d', {
      about: 'How often to save the list of all pins in the folder `backups` of the data directory.',
      default: '24h',
      example: '6h',
    }),
    keep: integer(0, 1000, { about: 'How many backups to keep. 0: make none.', default: 5, example: '30' }),
  },
} as const

type Values<Of> = {
  readonly [Name in keyof Of]: Of[Name] extends Setting<infer Value> ? Value : Values<Of[Name]>
}

/** The values of all settings. */
export type Config = Values<typeof SETTINGS>

export interface NamedSetting extends Setting {
  /** Such as `api.listen`. */
  readonly name: string
  /** Such as `['api', 'listen']`. */
  readonly path: readonly string[]
  /** The environment variable, such as `PINSET_API_LISTEN`. */
  readonly variable: string
}

/** All settings, in the order of the table. */
export const ALL_SETTINGS: readonly NamedSetting[] = named(SETTINGS, [])

type Group = { readonly [name: string]: Setting | Group }

function named(group: Group, above: readonly string[]): readonly NamedSetting[] {
  return Object.entries(group).flatMap(([key, entry]) => {
    const path = [...above, key]
    if (!isSetting(entry)) return named(entry, path)
    const variable = `PINSET_${path.map((word) => word.replaceAll(/[A-Z]/gu, '_$&').toUpperCase()).join('_')}`
    return [{ ...entry, name: path.join('.'), path, variable }]
  })
}

function isSetting(entry: Setting | Group): entry is Setting {
  return typeof entry['accepts'] === 'function'
}
