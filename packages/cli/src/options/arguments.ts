/**
 * Parses arguments and options. For a wrong text, a parser throws an `InvalidArgumentError`, and commander adds the
 * name of the option.
 */
import { type PinsetClient, splitPath } from '@pinset/client'
import {
  ALL_PEERS,
  DEFAULT_FACTOR,
  InvalidRequestError,
  type PeerId,
  type PinOptions,
  type ReplicationFactors,
} from '@pinset/interface'
import { nameToOwner, parseContentAddress, parseDuration } from '@pinset/model'
import { InvalidArgumentError } from 'commander'

import { CommandError } from '../command-error.ts'
import type { Flags } from './flags.ts'
import { findPeer, parseContent } from './names.ts'

/** Turns errors of a parser into usage errors of the option. */
export function parsing<Value>(parse: (text: string) => Value, advice = ''): (text: string) => Value {
  return (text) => {
    try {
      return parse(text)
    } catch (error) {
      if (error instanceof InvalidRequestError) throw new InvalidArgumentError(error.message + advice)
      throw error
    }
  }
}

/**
 * Reads a duration such as `90s`. A number without a unit means seconds, as in `ipfs-cluster-ctl`.
 *
 * @returns milliseconds.
 */
export const duration = parsing((text) => {
  const milliseconds = parseDuration(/^\d+(?:\.\d+)?$/u.test(text) ? `${text}s` : text)
  if (milliseconds <= 0) throw new InvalidArgumentError('it must be more than 0')
  return milliseconds
})

/**
 * How long a pin or an invitation is valid, in milliseconds. It needs a unit: whoever writes `30` may mean days, and
 * the pin would be gone after 30 seconds.
 */
export function lifetime(text: string): number {
  if (/^\d+(?:\.\d+)?$/u.test(text)) throw new InvalidArgumentError(`it needs a unit, such as ${text}d or ${text}h`)

  const milliseconds = duration(text)
  if (milliseconds < 1000) throw new InvalidArgumentError('it must be at least 1s')
  return milliseconds
}

/** What to pin: a CID, a path or a URL. `PinNames` reads it, because a path may begin with the name of a pin. */
export const content = parsing((text) => {
  if (/^https?:\/\//u.test(text)) {
    const path = parseContentAddress(text)?.path
    if (path === undefined) throw new InvalidArgumentError('the URL of content looks like https://HOST/ipfs/CID')
    parseContent(path)
  } else if (splitPath(text).path === '') {
    parseContent(text)
  }
  return text
}, '. To add files or folders, use `pinset add`')

/**
 * Reads an argument whose choices depend on another argument.
 *
 * @throws {CommandError} when the text is none of the choices.
 */
export function parseChoice<const Choice extends string>(text: string, choices: readonly Choice[]): Choice {
  const choice = choices.find((each) => each === text)
  if (choice === undefined) throw new CommandError(`'${text}' is not one of ${choices.join(', ')}`)
  return choice
}

export function integer(text: string): number {
  if (!/^-?\d{1,9}$/u.test(text)) throw new InvalidArgumentError('it takes a whole number')
  return Number(text)
}

/**
 * A number of peers.
 *
 * @returns `ALL_PEERS` for `all`, and undefined for a wrong text.
 */
function parseFactor(text: string): number | undefined {
  const factor = text === 'all' ? -1 : Number(text)
  return /^(?:all|-?\d{1,9})$/u.test(text) && factor >= ALL_PEERS ? factor : undefined
}

function replicationFactor(text: string): number {
  const factor = parseFactor(text)
  if (factor === undefined) throw new InvalidArgumentError('write a number of peers such as 2, or all')
  return factor
}

/** Reads `2`, `2..3` or `all`. For `all`, both factors are `ALL_PEERS`. */
export function replicationFactors(text: string): ReplicationFactors {
  const [min = '', max = min, ...rest] = text.split('..')
  const factors = { min: parseFactor(min) ?? DEFAULT_FACTOR, max: parseFactor(max) ?? DEFAULT_FACTOR }

  const isOrdered = factors.min <= factors.max && (factors.min === ALL_PEERS) === (factors.max === ALL_PEERS)
  if (rest.length === 0 && factors.min !== DEFAULT_FACTOR && isOrdered) return factors
  throw new InvalidArgumentError('write a number of peers such as 2, a range such as 2..3, or all')
}

/** The same for one pin. `0` means the setting of the cluster, as in `ipfs-cluster-ctl`. */
function replicationOfPin(text: string): ReplicationFactors {
  return text === '0' ? { min: DEFAULT_FACTOR, max: DEFAULT_FACTOR } : replicationFactors(text)
}

/** Collects a repeatable option. */
export function collected(text: string, before: readonly string[] = []): string[] {
  return [...before, text]
}

/** Addresses to listen on. */
export function listenAddresses(text: string, before?: readonly string[]): string[] {
  if (text.startsWith('/')) return collected(text, before)
  throw new InvalidArgumentError('it takes an address such as /ip4/0.0.0.0/tcp/9096')
}

/** Addresses of IPFS nodes and gateways. */
export function origins(text: string, before?: readonly string[]): string[] {
  if (/^https?:\/\/[^/,]+\/?$|^\/.+\/(?:p2p\/[^/,]+|https?)$/u.test(text)) return collected(text, before)
  throw new InvalidArgumentError(
    'it takes a URL without a path, such as https://HOST, or an address such as /ip4/10.0.0.5/tcp/4001/p2p/12D3KooW…',
  )
}

/** The address of a new peer. */
export function peerAddress(text: string): string {
  if (text.startsWith('/')) return text
  throw new InvalidArgumentError(
    `give the multiaddr of the peer, not ${JSON.stringify(text.slice(0, 80))}: it looks like /ip4/…/tcp/9096/p2p/12D3KooW…; \`pinset id\` prints it on that peer`,
  )
}

/**
 * A number of versions.
 *
 * @returns 0 for `all`.
 */
export function versionCount(text: string): number {
  if (text === 'all') return 0
  if (/^[1-9]\d{0,5}$/u.test(text)) return Number(text)
  throw new InvalidArgumentError('write a number of versions from 1, or all')
}

export const NAME_OPTION = { '-n, --name <name>': 'name of the pin' } as const
export const MODE_OPTION = {
  '--mode <mode>': { about: 'pin all of the content, or only its first block', choices: ['recursive', 'direct'] },
} as const

/** Commands read its value from `context.options`. */
export const OWNER_OPTION = {
  '--owner <owner>': { about: 'for administrators: use the pins of this owner', parse: nameToOwner },
} as const

/**
 * Call this if the user has named no pin. The command then works on the pins of all owners.
 *
 * @throws {CommandError} when `--owner` is given.
 */
export function checkNoOwner({ options }: { readonly options: { readonly owner?: string | undefined } }): void {
  if (options.owner !== undefined) {
    throw new CommandError('--owner needs the name of a pin; `pinset ls --owner` lists the names')
  }
}

export const BLOCK_TIMEOUT_OPTION = {
  '--block-timeout <duration>': {
    about: 'give up a block if other peers send nothing for this long',
    parse: duration,
    default: '10s',
  },
} as const

export const EXPIRE_IN_OPTION = {
  '--expire-in <duration>': { about: 'remove the pin after this time, such as 24h or 7d', parse: lifetime },
} as const

export const ALLOW_SECRETS_OPTION = {
  '--allow-secrets': 'if the content becomes public, skip the check for files such as .env',
} as const

export const VISIBILITY_OPTIONS = {
  '--public': 'give the content to every IPFS node that asks for it',
  '--private': { about: 'give the content only to members of the cluster', conflicts: 'public' },
  ...ALLOW_SECRETS_OPTION,
} as const

export const REPLICATION = {
  about: 'how many peers keep the content: a number, a range such as 2..3, or all',
  parse: replicationOfPin,
  conflicts: ['replicationMin', 'replicationMax'],
}

export const PLACEMENT_OPTIONS = {
  '--rmin, --replication-min <n>': {
    about: 'smallest number of peers that keep the content',
    parse: replicationFactor,
  },
  '--rmax, --replication-max <n>': { about: 'largest number of peers that keep the content', parse: replicationFactor },
  '--allocations <peers>': 'peers that should keep it if possible: names or ids, separated by commas',
  ...EXPIRE_IN_OPTION,
  '--metadata <key=value>': { about: 'metadata of the pin; may be repeated', parse: collected },
} as const

/** The options of a pin that can change later. `pinset add` uses `-r` for another option. */
export const CHANGEABLE_OPTIONS = {
  ...VISIBILITY_OPTIONS,
  '-r, --replication <copies>': REPLICATION,
  ...PLACEMENT_OPTIONS,
} as const

/** Each command for pins has some of these options. */
export type PinFlags = Flags<typeof CHANGEABLE_OPTIONS & typeof NAME_OPTION & typeof MODE_OPTION> & {
  readonly origin?: readonly string[]
}

/**
 * Returns only the options that the user has given. Asks the peer for the ids of the peers in `--allocations`.
 *
 * @throws {CommandError} when such a peer is unknown, or `--metadata` is not `key=value`.
 */
export async function pinOptionsOf(client: PinsetClient, flags: PinFlags): Promise<Partial<PinOptions>> {
  const preferred = flags.allocations?.split(',').filter((peer) => peer !== '')
  const userAllocations: PeerId[] = []
  for (const peer of preferred ?? []) userAllocations.push(await findPeer(client, peer))

  const min = flags.replicationMin ?? flags.replication?.min
  const max = flags.replicationMax ?? flags.replication?.max
  return {
    ...(flags.public === true ? { visibility: 'public' } : {}),
    ...(flags.private === true ? { visibility: 'private' } : {}),
    ...(flags.allowSecrets === true ? { allowSecrets: true } : {}),
    ...(flags.mode === undefined ? {} : { mode: flags.mode }),
    ...(flags.origin === undefined ? {} : { origins: flags.origin }),
    ...(min === undefined ? {} : { replicationFactorMin: min }),
    ...(max === undefined ? {} : { replicationFactorMax: max }),
    ...(flags.name === undefined ? {} : { name: flags.name }),
    ...(preferred === undefined ? {} : { userAllocations }),
    ...(flags.expireIn === undefined ? {} : { expireAtMs: Date.now() + flags.expireIn }),
    ...(flags.metadata === undefined ? {} : { metadata: parseMetadata(flags.metadata) }),
  }
}

function parseMetadata(texts: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    texts.map((text) => {
      const at = text.indexOf('=')
      if (at <= 0) throw new CommandError(`write metadata as key=value, not ${JSON.stringify(text)}`)
      return [text.slice(0, at), text.slice(at + 1)]
    }),
  )
}
