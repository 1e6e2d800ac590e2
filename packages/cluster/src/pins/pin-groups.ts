/** Divides a list of pins into groups. Each group becomes one operation. */
import { InvalidRequestError, type ListedPin, PIN_MANY_LIMITS, type PinRequest } from '@pinset/interface'
import { haveSameOptions } from '@pinset/model'

import { cidKey } from '../cid-key.ts'
import { validatePinRequest } from './validate-pin.ts'

const DATE_BYTES = 8

/** Requests that become one operation, and refused requests between them. If two requests for a CID differ, they need two groups. */
export class Group<Request extends ListedPin> {
  readonly taken: Request[] = []
  /** One request for each CID. */
  readonly pins = new Map<string, Request>()
  readonly refused: { readonly request: Request; readonly reason: string }[] = []
  #bytes = 0

  static of<Request extends ListedPin>(requests: readonly Request[]): Group<Request> {
    const group = new Group<Request>()
    for (const request of requests) group.add(request)
    return group
  }

  /** @returns false if the request needs a new group. */
  add(request: Request): boolean {
    if (this.taken.length + this.refused.length >= PIN_MANY_LIMITS.maxPins) return false
    const key = cidKey(request.cid)
    const earlier = this.pins.get(key)
    if (earlier !== undefined) {
      const isEqual =
        earlier.name === request.name &&
        earlier.createdMs === request.createdMs &&
        earlier.onlyIfAbsent === request.onlyIfAbsent &&
        haveSameOptions(earlier, request)
      if (isEqual) this.taken.push(request)
      return isEqual
    }
    const before = this.taken.at(-1)
    const hasNewOptions = before === undefined || !haveSameOptions(before, request)
    const bytes =
      (request.createdMs === undefined ? 0 : DATE_BYTES) +
      request.cid.bytes.length +
      Buffer.byteLength(request.name) +
      (hasNewOptions ? JSON.stringify(request).length : 0)
    if (before !== undefined && this.#bytes + bytes > PIN_MANY_LIMITS.maxBytes) return false
    this.#bytes += bytes
    this.taken.push(request)
    this.pins.set(key, request)
    return true
  }

  /** @returns false if the request needs a new group. */
  refuse(request: Request, reason: string): boolean {
    if (this.taken.length + this.refused.length >= PIN_MANY_LIMITS.maxPins) return false
    this.refused.push({ request, reason })
    return true
  }
}

export async function* groupsOf<Request extends ListedPin>(
  requests: AsyncIterable<Request>,
): AsyncGenerator<Group<Request>, void> {
  let group = new Group<Request>()
  for await (const request of requests) {
    const reason = refusalOf(request)
    const put = (): boolean => (reason === null ? group.add(request) : group.refuse(request, reason))
    if (put()) continue
    yield group
    group = new Group()
    put()
  }
  if (group.taken.length + group.refused.length > 0) yield group
}

function refusalOf(request: PinRequest): string | null {
  try {
    validatePinRequest(request)
    return null
  } catch (error) {
    if (error instanceof InvalidRequestError) return error.message
    throw error
  }
}
