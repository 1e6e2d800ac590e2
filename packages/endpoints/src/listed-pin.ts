/**
 * The lines of a list of pins: a CID or an address, a pin of Pinset or IPFS Cluster, or a line that
 * `third-party-pins.ts` translates.
 */
import {
  DEFAULT_PIN_OPTIONS,
  INTERNAL_OWNER,
  InvalidRequestError,
  type ListedPin,
  messageOf,
  type PinOptions,
  type PinRequest,
} from '@pinset/interface'
import { attempt, parseCid, parseContentAddress, withSettings } from '@pinset/model'
import * as z from 'zod/mini'

import { cid as cidField } from './fields.ts'
import { format, type Json } from './format.ts'
import { PIN, PIN_REQUEST, REQUEST_FIELDS } from './formats.ts'
import { type PinFields, translateJson, translateText } from './third-party-pins.ts'
import { cidFromText, timeFromText } from './values.ts'

/** The owners of the requests in a list. */
export interface ListOwners {
  /** For lines that name no owner. */
  readonly fallback: string
  /** For all lines. */
  readonly forced?: string | undefined
}

/** A line with a path below a CID, or with an IPNS name. The caller has to find its CID. */
export type ListedPath = Omit<ListedPin, 'cid'> & { readonly path: string }

/**
 * @param options - apply to all pins, and override the options in a line. Metadata is added. The MFS of a
 *   Kubo is always private, because the caller may not know of its files.
 * @param isOrigin - chooses among the addresses that a pinning service names. Without it, its pins get no origins.
 * @returns a function that reads one line. It returns null if the line needs no pin: the pin has expired, is indirect,
 *   or belongs to a shard.
 * @throws {InvalidRequestError} from the function, when the line is wrong.
 */
export function listedPinReader(
  options: Partial<PinOptions>,
  owners: ListOwners,
  isOrigin: (text: string) => boolean = () => false,
): (line: string) => ListedPin | ListedPath | null {
  const { fallback, forced } = owners
  const defaults = { ...fieldsOf(DEFAULT_PIN_OPTIONS), timestamp: undefined, owner: fallback }
  const hasOptions = Object.keys(options).length > 0
  const readJson = jsonReader(defaults)

  const read = (line: PinFields | string): ListedPin | null => {
    if (typeof line === 'string') {
      const owner = forced ?? fallback
      return { ...DEFAULT_PIN_OPTIONS, ...options, cid: cidFromText(line), owner, onlyIfAbsent: !hasOptions }
    }

    const given = readJson(line)
    if (given === null || given.owner === INTERNAL_OWNER) return null
    const request = hasOptions || forced !== undefined ? overridden(given, options, forced) : given
    if ((request.expireAtMs ?? Infinity) <= Date.now()) return null
    return request.visibility === 'public' && options.visibility === undefined
      ? { ...request, staysPrivate: true }
      : request
  }

  return (line) => {
    const json = line.startsWith('{') ? objectOf(line) : undefined
    const given = json === undefined ? translateText(line) : translateJson(json, isOrigin)
    if (given === null) return null

    if (json?.['Type'] === 'mfs') {
      const request = read(given)
      return request && { ...request, visibility: 'private', isNewest: true }
    }

    const content = typeof given === 'string' ? given : given['cid']
    const address = typeof content === 'string' && content.includes('/') ? parseContentAddress(content) : undefined
    if (address === undefined) return read(given)

    const { namespace, path, gateway } = address
    const root = namespace === 'ipfs' ? address.root : NO_CID.toString()
    const request = read(typeof given === 'string' ? root : { ...given, cid: root })
    if (request === null) return null

    const { cid, ...rest } =
      gateway === undefined ? request : { ...request, origins: [gateway, ...request.origins], onlyIfAbsent: false }
    return path === `/ipfs/${root}` ? { ...rest, cid } : { ...rest, path }
  }
}

function overridden(given: ListedPin, options: Partial<PinOptions>, owner = given.owner): ListedPin {
  // With one name for all lines, the retention of one line would remove the others.
  const settings = (options.name ?? given.name) === given.name ? given.nameSettings : undefined
  const nameSettings = settings && withSettings(settings, options)
  // A public first block says nothing about the blocks below it.
  const isWidened = given.visibility === 'public' && given.mode === 'direct' && options.mode === 'recursive'
  const line = isWidened ? { ...given, visibility: undefined } : given

  const request = { ...line, ...options, owner, nameSettings, metadata: { ...given.metadata, ...options.metadata } }
  // The id of the successor depends on its owner and name.
  return owner === given.owner && request.name === given.name ? request : { ...request, successor: undefined }
}

/** A placeholder: each line has a CID of its own. */
const NO_CID = parseCid('bafkqaaa')

/** IPFS Cluster before 1.0 writes the type of a pin as a number. */
const OLD_TYPES: PinFields = { 2: 'pin', 4: 'meta-pin', 8: 'clusterdag-pin', 16: 'shard-pin' }

/** The JSON of a pin with these options. */
function fieldsOf(options: PinOptions): PinFields {
  return PIN.write({ ...options, cid: NO_CID, placement: { kind: 'everywhere' }, timestampMs: 0 }) as PinFields
}

/** Consecutive lines mostly differ only in these fields. The last two are ignored. */
const PER_LINE_FIELDS = new Set(['cid', 'name', 'timestamp', 'allocations', 'bytes'])

/** Like `requestFromJson`, but does not check options again that an earlier line had too. */
function jsonReader(defaults: PinFields): (given: PinFields) => PinRequest | null {
  let lastChecked: { readonly given: PinFields; readonly request: PinRequest } | undefined
  return (given) => {
    const similar =
      lastChecked !== undefined && haveSameFields(given, lastChecked.given) ? lastChecked.request : undefined
    const known = similar && attempt(() => withPerLineFields(similar, given))
    if (known !== undefined) return known

    const request = requestFromJson(given, defaults)
    if (request !== null) lastChecked = { given, request: { ...request } }
    return request
  }
}

function haveSameFields(a: PinFields, b: PinFields): boolean {
  for (const name in a) {
    if (a[name] !== b[name] && !PER_LINE_FIELDS.has(name)) return false
  }
  return Object.keys(b).every((name) => name in a)
}

/**
 * Copies `similar`, with the CID, the name and the time of this line. Undefined if one of them is not a string.
 *
 * @throws {Error} when the CID or the time is malformed.
 */
function withPerLineFields(similar: PinRequest, { cid, name, timestamp }: PinFields): PinRequest | undefined {
  if (typeof cid !== 'string' || typeof name !== 'string' || typeof timestamp !== 'string') return undefined
  return { ...similar, cid: cidFromText(cid), name, createdMs: timeFromText(timestamp) ?? 0 }
}

/**
 * Older exports have `keep` and `source` on each version. They do not become settings of the name, because an outdated
 * `keep` would remove versions.
 */
const IGNORED_FIELDS = new Set(['bytes', 'keep', 'source'])

/**
 * Ignores fields that are null or empty, except the owner. The cluster sets the allocations and the size. It may not
 * know the pin that was updated.
 *
 * IPFS Cluster can split content into shards, which have pins of their own. Pinset pins the whole content instead,
 * which is the `meta-pin`.
 *
 * @returns null for the pin of a shard.
 */
function requestFromJson(given: PinFields, defaults: PinFields): ListedPin | null {
  const json: Record<string, unknown> = { ...defaults }
  for (const name in given) {
    const value = given[name] ?? null
    if (value === null || (value === '' && name !== 'owner') || IGNORED_FIELDS.has(name)) continue
    if (!Object.hasOwn(defaults, name) && !Object.hasOwn(REQUEST_FIELDS, name)) throw unknownField(name, defaults)
    json[name] = value
  }

  const type = typeof json['type'] === 'number' ? OLD_TYPES[json['type']] : json['type']
  const mode = given['mode'] || (given['max_depth'] === 0 ? 'direct' : defaults['mode'])
  if (!given['cid']) throw new InvalidRequestError('the field "cid" is missing')
  if (type === 'shard-pin' || type === 'clusterdag-pin') return null
  if (type !== 'pin' && type !== 'meta-pin') throw new InvalidRequestError('the type must be "pin" or "meta-pin"')
  if (mode !== 'recursive' && mode !== 'direct') throw new InvalidRequestError('the mode must be recursive or direct')

  json['mode'] = type === 'meta-pin' ? 'recursive' : mode
  json['pin_update'] = null
  // A list proves no provenance, so it only says that the pin was public.
  if (json['foreign'] === true) json['visibility'] ??= 'public'
  json['foreign'] = undefined
  const shardIndex = type === 'meta-pin' ? cidField.safeParse(json['reference']).data : undefined
  return shardIndex === undefined ? requestOf(json) : { ...requestOf(json), shardIndex }
}

function unknownField(name: string, defaults: PinFields): Error {
  const known = Object.keys({ ...defaults, ...REQUEST_FIELDS }).join(', ')
  return new InvalidRequestError(`a pin has no field ${JSON.stringify(name.slice(0, 80))}; its fields are ${known}`)
}

function objectOf(line: string): PinFields {
  // A syntax error gets the message below.
  const value = attempt((): unknown => JSON.parse(line))
  if (typeof value === 'object' && value !== null) return value as PinFields
  throw new InvalidRequestError(`this is not JSON of a pin: ${JSON.stringify(line.slice(0, 80))}`)
}

/** Compiled at the first use, so that the web page needs no compiler. */
let compiled: Json<PinRequest> | undefined

function requestOf(json: PinFields): PinRequest {
  try {
    compiled ??= format(z.compile(PIN_REQUEST.schema))
    return compiled.read(json)
  } catch (error) {
    throw new InvalidRequestError(`the pin is wrong: ${messageOf(error)}`, { cause: error })
  }
}
