/** Reads the lines of a list of pins: a CID, or JSON as in `GET /allocations` and in an export of IPFS Cluster. */
import {
  DEFAULT_PIN_OPTIONS,
  InvalidRequestError,
  type ListedPin,
  messageOf,
  type PinOptions,
  type PinRequest,
} from '@pinset/interface'
import { CID } from 'multiformats/cid'
import * as z from 'zod/mini'

import { format, type Json } from './format.ts'
import { PIN, PIN_REQUEST } from './formats.ts'
import { cidFromText } from './values.ts'

/**
 * @param options - apply to all pins, also to those that have others in their line. Metadata is added.
 * @returns a function that reads one line. It returns null if the line needs no pin, because the pin has expired or belongs to a shard.
 * @throws {InvalidRequestError} from the function, when the line is wrong.
 */
export function listedPinReader(options: Partial<PinOptions>): (text: string) => ListedPin | null {
  const defaults = fieldsOf(DEFAULT_PIN_OPTIONS)
  const hasOptions = Object.keys(options).length > 0
  return (text) => {
    if (!text.startsWith('{'))
      return { ...DEFAULT_PIN_OPTIONS, ...options, cid: cidFromText(text), onlyIfAbsent: !hasOptions }
    const given = requestFromJson(text, defaults)
    const request =
      given === null || !hasOptions
        ? given
        : { ...given, ...options, metadata: { ...given.metadata, ...options.metadata } }
    const expireAtMs = request?.expireAtMs ?? Infinity
    if (request === null || expireAtMs <= Date.now()) return null
    return request.visibility === 'public' && options.visibility === undefined
      ? { ...request, staysPrivate: true }
      : request
  }
}

/** A placeholder: each line has a CID of its own. */
const NO_CID = CID.parse('bafkqaaa')

type PinFields = Readonly<Record<string, unknown>>

/** The JSON of a pin with these options. */
function fieldsOf(options: PinOptions): PinFields {
  return PIN.write({ ...options, cid: NO_CID, allocations: [], timestampMs: 0 }) as PinFields
}

/**
 * Ignores fields that are null or empty. The cluster sets the allocations. It may not know the pin that was updated.
 *
 * IPFS Cluster can split content into shards, which have pins of their own. Pinset pins the whole content instead, which is the `meta-pin`.
 *
 * @returns null for the pin of a shard.
 */
function requestFromJson(text: string, defaults: PinFields): PinRequest | null {
  const given = objectOf(text)
  const json: Record<string, unknown> = { ...defaults, timestamp: undefined }
  for (const name in given) {
    const value = given[name]
    if (value === null || value === '') continue
    if (!Object.hasOwn(defaults, name)) throw unknownField(name, defaults)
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
  return new InvalidRequestError(
    `a pin has no field ${JSON.stringify(name.slice(0, 80))}; its fields are ${Object.keys(defaults).join(', ')}`,
  )
}

function objectOf(text: string): PinFields {
  try {
    const value: unknown = JSON.parse(text)
    if (typeof value === 'object' && value !== null) return value as PinFields
  } catch {
    // The error is thrown below.
  }
  throw new InvalidRequestError(`this is not JSON of a pin: ${JSON.stringify(text.slice(0, 80))}`)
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
