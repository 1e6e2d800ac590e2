/**
 * Requests of the Pinning Service API. Several requests may want the same CID, each with its own name.
 *
 * They are in the metadata of the pin, so every peer has them, and exported lists contain them:
 *
 * - `pinset.request.ID`: one request.
 * - `pinset.keep`: `always`, or a time in Unix milliseconds. Somebody else wants the pin too, until this time. So it stays when its last request is deleted.
 */
import { type Pin, PIN_LIMITS, type PinRequest, type ServiceRequest } from '@pinset/interface'

type Metadata = Pin['metadata']

/** Only Pinset itself writes metadata whose keys begin with this text. */
export const RESERVED_METADATA = 'pinset.'
const REQUEST = `${RESERVED_METADATA}request.`
const KEEP = `${RESERVED_METADATA}keep`
const ALWAYS = 'always'

/**
 * The owner of *holds*: requests that keep an old version until its successor is verified. The name of a hold is the CID
 * of the successor. No user can have this name, because it has a colon.
 */
export const HOLD_OWNER = 'pinset:successor'
/** Add this metadata with a request, and the pin ends with its last request. */
export const UNWANTED: Metadata = Object.freeze({ [KEEP]: '0' })

/** Whether the pin was removed, and stays only until its successor is verified. */
export function isOnlyHeld(pin: PinRequest): boolean {
  return expiryWithoutRequests(pin) === 0 && requestsIn(pin.metadata).every(({ owner }) => owner === HOLD_OWNER)
}

/** In the order of their ids. */
export function requestsIn(metadata: Metadata): readonly ServiceRequest[] {
  const requests: ServiceRequest[] = []
  for (const key in metadata) {
    if (!key.startsWith(REQUEST)) continue
    const request = parseRequest(key.slice(REQUEST.length), metadata[key] ?? '')
    if (request !== null) requests.push(request)
  }
  return requests.sort((a, b) => (a.id < b.id ? -1 : 1))
}

/** An imported list may contain anything. */
function parseRequest(id: string, text: string): ServiceRequest | null {
  if (!/^[0-9a-f]{32}$/u.test(id)) return null
  try {
    const { owner = '', name = '', meta = {} } = JSON.parse(text) as Partial<ServiceRequest>
    return isName(owner) && isName(name) && isMetadata(meta) ? { id, owner, name, meta } : null
  } catch {
    return null
  }
}

function isName(value: unknown): value is string {
  return typeof value === 'string' && value.length <= PIN_LIMITS.maxNameBytes && !value.includes('\0')
}

function isMetadata(value: unknown): value is Metadata {
  return typeof value === 'object' && value !== null && Object.values(value).every((each) => typeof each === 'string')
}

/** The metadata without what belongs to the requests. */
export function ownMetadata(metadata: Metadata): Metadata {
  return Object.fromEntries(Object.entries(metadata).filter(([key]) => !key.startsWith(RESERVED_METADATA)))
}

/** The metadata of a new pin that has only this request. */
export function metadataOf({ id, owner, name, meta }: ServiceRequest): Metadata {
  const text = JSON.stringify({
    ...(owner === '' ? {} : { owner }),
    ...(name === '' ? {} : { name }),
    ...(Object.keys(meta).length === 0 ? {} : { meta }),
  })
  return { [`${REQUEST}${id}`]: text }
}

/** When the pin would expire if it had no requests. 0: at once. */
export function expiryWithoutRequests({ metadata, expireAtMs }: PinRequest): number | null {
  if (!hasRequests(metadata)) return expireAtMs
  const keep = metadata[KEEP]
  if (keep === undefined) return 0
  // `always`, or anything else from an imported list.
  return /^\d{1,15}$/u.test(keep) ? Number(keep) : null
}

/** Whether the pin keeps all of its content for ever, also without its requests. */
export function isKeptForever(pin: PinRequest): boolean {
  return pin.mode === 'recursive' && expiryWithoutRequests(pin) === null
}

/** The pin to store when somebody pins a CID again. The requests of the present pin stay. */
export function keepRequests<Given extends PinRequest>(pin: Given, present: PinRequest): Given {
  const hasSome = hasRequests(pin.metadata)
  if (!hasSome && !hasRequests(present.metadata)) return pin
  const requests = Object.entries(present.metadata).filter(([key]) => key.startsWith(REQUEST))
  const kept = { ...(hasSome ? keptBy(present) : {}), ...keptBy(pin) }
  return { ...pin, expireAtMs: null, metadata: { ...pin.metadata, ...kept, ...Object.fromEntries(requests) } }
}

/** The present pin with the request of the new one. It no longer expires. */
export function addRequest({ name, mode, origins, metadata }: Pin, present: Pin): Pin {
  return {
    ...present,
    name: present.name || name,
    mode: mode === 'recursive' ? mode : present.mode,
    origins: [...new Set([...origins, ...present.origins])].slice(0, PIN_LIMITS.maxOrigins),
    expireAtMs: null,
    metadata: { ...present.metadata, ...keptBy(present), ...metadata },
  }
}

/** The pin without this request. It is the same object if it has no such request. Null: nobody wants the pin any more. */
export function removeRequest(present: Pin, id: string, nowMs: number): Pin | null {
  const { [`${REQUEST}${id}`]: request, ...metadata } = present.metadata
  if (request === undefined) return present
  if (hasRequests(metadata)) return { ...present, metadata }
  const expireAtMs = expiryWithoutRequests(present)
  const isWanted = expireAtMs === null || expireAtMs > nowMs
  return isWanted ? { ...present, metadata: ownMetadata(metadata), expireAtMs } : null
}

function hasRequests(metadata: Metadata): boolean {
  for (const key in metadata) if (key.startsWith(REQUEST)) return true
  return false
}

/** The metadata that says how long somebody wants the pin without regard to its requests. */
function keptBy({ metadata, expireAtMs }: PinRequest): Metadata {
  if (!hasRequests(metadata)) return { [KEEP]: expireAtMs === null ? ALWAYS : String(expireAtMs) }
  return metadata[KEEP] === undefined ? {} : { [KEEP]: metadata[KEEP] }
}
