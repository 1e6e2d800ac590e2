/** The lines of a list of pins: a CID, JSON as in `GET /allocations` and in an export of IPFS Cluster, or a request of Pinset's own export. */
import {
  DEFAULT_PIN_OPTIONS,
  type ExportedRequest,
  InvalidRequestError,
  type ListedPin,
  messageOf,
  type PinOptions,
  type PinRecord,
  type PinRequest,
} from '@pinset/interface'
import { attempt } from '@pinset/model'
import { CID } from 'multiformats/cid'
import * as z from 'zod/mini'

import { integer, peerIds, text, unixTime } from './fields.ts'
import { format, type Json, omitEmpty, optional, renamed } from './format.ts'
import { OPTION_FIELDS, PIN, PIN_REQUEST, REQUEST_FIELDS } from './formats.ts'
import { cidFromText, timeFromText } from './values.ts'

/** A line of an export: a pin of IPFS Cluster, which ignores the additional fields. They are missing if they are 0, false or empty, except `owner`. */
export const EXPORTED_REQUEST: Json<ExportedRequest> = {
  ...format(
    renamed(
      {
        ...OPTION_FIELDS,
        timestamp: ['createdMs', unixTime],
        allocations: peerIds,
        owner: text,
        version: omitEmpty(integer, 0),
        keep: omitEmpty(integer, 0),
        source: omitEmpty(text, ''),
        partial: ['isPartial', omitEmpty(z.boolean(), false)],
        successor: optional(text),
        max_depth: optional(integer),
      },
      { shard_size: 0, type: 'pin', reference: null },
    ),
    'ExportedRequest',
  ),
  write(request) {
    const json = PIN.write({ ...request, timestampMs: request.createdMs }) as Record<string, unknown>
    json['owner'] = request.owner
    if (request.version !== 0) json['version'] = request.version
    if (request.keep !== 0) json['keep'] = request.keep
    if (request.source !== '') json['source'] = request.source
    if (request.isPartial) json['partial'] = true
    if (request.successor !== undefined) json['successor'] = request.successor
    return json
  },
}

/** The lines of an export for one pin. Their order decides which name the pin has. */
export function exportedRequests({ requests, pin: { allocations } }: PinRecord): readonly ExportedRequest[] {
  // Beside a private request, a line without a visibility would become private.
  const usual = requests.some(({ visibility }) => visibility === 'private') ? 'public' : undefined
  return requests.map((request) => ({ ...request, visibility: request.visibility ?? usual, allocations }))
}

/** Says whose requests the lines are. */
export interface ListOwners {
  /** For lines that name no owner. */
  readonly fallback: string
  /** For all lines. */
  readonly forced?: string | undefined
}

/**
 * @param options - apply to all pins, also to those that have others in their line. Metadata is added.
 * @returns a function that reads one line. It returns null if the line needs no pin, because the pin has expired or belongs to a shard.
 * @throws {InvalidRequestError} from the function, when the line is wrong.
 */
export function listedPinReader(options: Partial<PinOptions>, owners: ListOwners): (line: string) => ListedPin | null {
  const { fallback, forced } = owners
  const defaults = { ...fieldsOf(DEFAULT_PIN_OPTIONS), timestamp: undefined, owner: fallback }
  const hasOptions = Object.keys(options).length > 0
  const readJson = jsonReader(defaults)
  return (line) => {
    if (!line.startsWith('{')) {
      const owner = forced ?? fallback
      return { ...DEFAULT_PIN_OPTIONS, ...options, cid: cidFromText(line), owner, onlyIfAbsent: !hasOptions }
    }
    const given = readJson(objectOf(line))
    if (given === null) return null
    const request = hasOptions || forced !== undefined ? overridden(given, options, forced) : given
    if ((request.expireAtMs ?? Infinity) <= Date.now()) return null
    return request.visibility === 'public' && options.visibility === undefined
      ? { ...request, staysPrivate: true }
      : request
  }
}

function overridden(given: PinRequest, options: Partial<PinOptions>, owner = given.owner): PinRequest {
  const request = { ...given, ...options, owner, metadata: { ...given.metadata, ...options.metadata } }
  // The id of the successor depends on its owner and name.
  return owner === given.owner && request.name === given.name ? request : { ...request, successor: undefined }
}

/** A placeholder: each line has a CID of its own. */
const NO_CID = CID.parse('bafkqaaa')

type PinFields = Readonly<Record<string, unknown>>

/** The JSON of a pin with these options. */
function fieldsOf(options: PinOptions): PinFields {
  return PIN.write({ ...options, cid: NO_CID, allocations: [], timestampMs: 0 }) as PinFields
}

/** Neighbours mostly differ only in these fields. The last two are ignored. */
const OWN_FIELDS = new Set(['cid', 'name', 'timestamp', 'allocations', 'bytes'])

/** Does the same as `requestFromJson`, but checks the options of neighbours only once. */
function jsonReader(defaults: PinFields): (given: PinFields) => PinRequest | null {
  let model: { readonly given: PinFields; readonly request: PinRequest } | undefined
  return (given) => {
    const { request: similar } = model !== undefined && haveSameFields(given, model.given) ? model : {}
    const known = similar && attempt(() => withOwnFields(similar, given))
    if (known !== undefined) return known
    const request = requestFromJson(given, defaults)
    if (request !== null) model = { given, request: { ...request } }
    return request
  }
}

function haveSameFields(a: PinFields, b: PinFields): boolean {
  for (const name in a) if (a[name] !== b[name] && !OWN_FIELDS.has(name)) return false
  return Object.keys(b).every((name) => name in a)
}

/** Undefined if a field is not a text. @throws {Error} when a text is wrong. */
function withOwnFields(similar: PinRequest, { cid, name, timestamp }: PinFields): PinRequest | undefined {
  if (typeof cid !== 'string' || typeof name !== 'string' || typeof timestamp !== 'string') return undefined
  return { ...similar, cid: cidFromText(cid), name, createdMs: timeFromText(timestamp) ?? 0 }
}

/**
 * Ignores fields that are null or empty, except the owner. The cluster sets the allocations and the size. It may not know the pin that was updated.
 *
 * IPFS Cluster can split content into shards, which have pins of their own. Pinset pins the whole content instead, which is the `meta-pin`.
 *
 * @returns null for the pin of a shard.
 */
function requestFromJson(given: PinFields, defaults: PinFields): PinRequest | null {
  const json: Record<string, unknown> = { ...defaults }
  for (const name in given) {
    const value = given[name]
    if (value === null || (value === '' && name !== 'owner') || name === 'bytes') continue
    if (!Object.hasOwn(defaults, name) && !Object.hasOwn(REQUEST_FIELDS, name)) throw unknownField(name, defaults)
    json[name] = value
  }
  const { type } = json
  const mode = given['mode'] || (given['max_depth'] === 0 ? 'direct' : defaults['mode'])
  if (!given['cid']) throw new InvalidRequestError('the field "cid" is missing')
  if (type === 'shard-pin' || type === 'clusterdag-pin') return null
  if (type !== 'pin' && type !== 'meta-pin') throw new InvalidRequestError('the type must be "pin" or "meta-pin"')
  if (mode !== 'recursive' && mode !== 'direct') throw new InvalidRequestError('the mode must be recursive or direct')
  json['mode'] = type === 'meta-pin' ? 'recursive' : mode
  json['pin_update'] = null
  return requestOf(json)
}

function unknownField(name: string, defaults: PinFields): Error {
  const known = Object.keys({ ...defaults, ...REQUEST_FIELDS }).join(', ')
  return new InvalidRequestError(`a pin has no field ${JSON.stringify(name.slice(0, 80))}; its fields are ${known}`)
}

function objectOf(line: string): PinFields {
  try {
    const value: unknown = JSON.parse(line)
    if (typeof value === 'object' && value !== null) return value as PinFields
  } catch {
    // The error is thrown below.
  }
  throw new InvalidRequestError(`this is not JSON of a pin: ${JSON.stringify(line.slice(0, 80))}`)
}

/** Compiled at the first use, so that the web page needs no compiler. */
let compiled: Json<PinRequest> | undefined

function requestOf(json: PinFields): PinRequest {
  try {
    return (compiled ??= format(z.compile(PIN_REQUEST.schema))).read(json)
  } catch (error) {
    throw new InvalidRequestError(`the pin is wrong: ${messageOf(error)}`, { cause: error })
  }
}
