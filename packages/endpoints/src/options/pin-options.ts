/** Options of pins in the query of a request. IPFS Cluster has the same options. */
import { InvalidRequestError, LOCAL_USER, type PinOptions } from '@pinset/interface'
import { nameToOwner, ownerToName } from '@pinset/model'

import { createPicker, type QueryOf } from '../declare.ts'
import {
  about,
  CID_TEXT,
  DURATION,
  FACTOR,
  FLAG,
  named,
  number,
  ORIGIN,
  parsedText,
  PEER_ID,
  TEXT,
  TIME,
  values,
  word,
} from '../parameter.ts'
import { cidFromText } from '../values.ts'

export const VISIBILITY = word(['private', 'public'])

/** The query options that describe a pin, by their names in the URL. */
export const PIN_OPTIONS = {
  replication: about('How many peers keep the content. -1: all. Sets both numbers below', FACTOR),
  'replication-min': named(
    'replicationFactorMin',
    about('The smallest number of peers that must have the content', FACTOR),
  ),
  'replication-max': named('replicationFactorMax', about('The largest number of peers that keep the content', FACTOR)),
  name: about('A name for people', TEXT),
  mode: about('Keep all blocks, or only the first', word(['recursive', 'direct'])),
  'user-allocations': about('Ids of peers that should keep the content', values(PEER_ID)),
  'expire-at': named('expireAtMs', about('When the pin may be removed', TIME)),
  'expire-in': named('expireInMs', about('How long the pin stays', DURATION)),
  origins: about('Addresses of IPFS nodes that have the content, or gateways as `https://HOST`', values(ORIGIN)),
  visibility: about(
    'Whether IPFS nodes outside of the cluster get the content. Default: as in the version before; otherwise public only if the content comes from outside',
    VISIBILITY,
  ),
  'allow-secrets': about('If the content becomes public, skip the check for files such as `.env`', FLAG),
  'shard-size': about(
    'Only for an upload with `shard=true`: the bytes in a shard, roughly',
    number(0, Number.MAX_SAFE_INTEGER),
  ),
  'pin-update': about(
    'An older version of the content. The new version gets its name and options, except the expiry',
    CID_TEXT,
  ),
  'meta-*': named('metadata', about('Any text for your own programs, such as `meta-owner=alice`', TEXT)),
}

/** An empty option counts as missing, so the administrators need a name in a query. */
const OWNER = parsedText({}, nameToOwner, ownerToName)

/** The query options of a request that IPFS Cluster does not have. */
export const VERSION_OPTIONS = {
  owner: about(`For administrators: whose requests are meant. \`${LOCAL_USER}\`: those of the administrators`, OWNER),
  keep: about('How many complete versions of the name stay from now on. 0: all', number(0, 1_000_000)),
  source: about('The folder that was added, as `host:/absolute/path`', TEXT),
  'new-source': named('isNewSource', about('Add the version although the name has another `source`', FLAG)),
  partial: named('isPartial', about('Some files could not be read. Such a version replaces no other', FLAG)),
  'if-newest': about(
    'Add the version only if the newest one has this CID. `none`: only if the name is new',
    parsedText(
      { examples: ['none', 'bafkqaaa'] },
      (text) => (text === 'none' ? null : cidFromText(text)),
      (cid) => cid?.toString() ?? 'none',
    ),
  ),
}

/** Copies only the options of `VERSION_OPTIONS`. */
export const pickVersionOptions = createPicker(VERSION_OPTIONS)

/** These three options need a conversion. The others have the same form in a query and in a pin. */
const { replication: _replication, 'expire-in': _expireIn, 'shard-size': _shardSize, ...PLAIN_OPTIONS } = PIN_OPTIONS
const pickPlainOptions = createPicker(PLAIN_OPTIONS)

/**
 * Returns the options of a pin that the query names, without defaults.
 *
 * @param nowMs - the time from which `expire-in` counts.
 * @throws {InvalidRequestError} when `expire-in` is less than a second, or one option would replace another. The
 *   cluster checks the other limits.
 */
export function chosenPinOptions(query: QueryOf<typeof PIN_OPTIONS>, nowMs: number): Partial<PinOptions> {
  const { replication, expireInMs } = query
  if (expireInMs !== undefined && expireInMs < 1000) {
    throw new InvalidRequestError('option expire-in is invalid: it takes a duration of at least 1s')
  }
  if (expireInMs !== undefined && typeof query.expireAtMs === 'number') {
    throw new InvalidRequestError('give expire-in or expire-at, not both')
  }

  const factors = [query.replicationFactorMin, query.replicationFactorMax]
  if (replication !== undefined && factors.some((factor) => factor && factor !== replication)) {
    throw new InvalidRequestError('give replication, or replication-min and replication-max, not both')
  }

  return {
    ...pickPlainOptions(query),
    ...(expireInMs !== undefined && { expireAtMs: nowMs + expireInMs }),
    ...(replication !== undefined && { replicationFactorMin: replication, replicationFactorMax: replication }),
  }
}

/** Selects the versions of one name. */
export const NAME_OPTIONS = { name: about('The name of the versions', TEXT), owner: VERSION_OPTIONS.owner }
