/**
 * Divides a list of requests into groups. A group becomes one operation, or several if it changes more than one request
 * of a CID.
 */
import {
  ADMIN_OWNER,
  InvalidRequestError,
  type ListedPin,
  PIN_MANY_LIMITS,
  type PinRequest,
  UNDATED,
} from '@pinset/interface'
import { cidKey, haveSameOptions } from '@pinset/model'

import { checkSettings, validatePinRequest } from '../checks/validate-pin.ts'

const DATE_BYTES = 8
const VERSION_BYTES = 4
/** Neighbours with the same CID stay together, unless the group would have more requests than this. */
const MAX_REQUESTS = 8 * PIN_MANY_LIMITS.maxPins
/** More requests with a successor keep their place in the list. */
const MAX_POSTPONED = 10_000
/** The fields of a request besides its name, its date and the options of its pin. */
const REQUEST_FIELDS = ['owner', 'isPartial', 'successor', 'causedByKeep'] as const

/** Requests that are compared with the pinset together, and refused requests between them. */
export class Group<Request extends ListedPin> {
  readonly taken: Request[] = []
  /**
   * By `cidKey`, in the order of the list. Of two requests with the same owner, name and date, only the later one is
   * here.
   */
  readonly byCid = new Map<string, Request[]>()
  readonly refused: { readonly request: Request; readonly reason: string }[] = []
  #bytes = 0

  /** @param requests - a part of another group. */
  static of<Request extends ListedPin>(requests: readonly Request[]): Group<Request> {
    const group = new Group<Request>()
    for (const request of requests) group.#take(request)
    return group
  }

  /** @returns false if the request needs a new group. */
  add(given: Request): boolean {
    const request = validate(given)
    if (typeof request === 'string') return this.#refuse(given, request)

    const before = this.taken.at(-1)
    const bytes = estimateBytes(request, before)
    const isFull = this.#isFull || (before !== undefined && this.#bytes + bytes > PIN_MANY_LIMITS.maxBytes)
    if (isFull) {
      const staysWithNeighbour = before?.cid.equals(request.cid) === true && this.taken.length < MAX_REQUESTS
      if (!staysWithNeighbour) return false
    }

    this.#bytes += bytes
    this.#take(request)
    return true
  }

  #refuse(request: Request, reason: string): boolean {
    if (this.#isFull) return false
    this.refused.push({ request, reason })
    return true
  }

  get isEmpty(): boolean {
    return this.taken.length + this.refused.length === 0
  }

  get #isFull(): boolean {
    return this.taken.length + this.refused.length >= PIN_MANY_LIMITS.maxPins
  }

  #take(request: Request): void {
    const key = cidKey(request.cid)
    const others = this.byCid.get(key)?.filter((earlier) => !replaces(request, earlier))
    this.byCid.set(key, others === undefined ? [request] : [...others, request])
    this.taken.push(request)
  }
}

/** Requests with a successor come last, because the leader forgets a successor that does not exist yet. */
export async function* groupsOf<Request extends ListedPin>(
  requests: AsyncIterable<Request> | Iterable<Request>,
): AsyncGenerator<Group<Request>, void> {
  const postponed: Request[] = []
  yield* fillGroups(requests, postponed)
  // A successor may have a successor of its own, which is newer.
  yield* fillGroups(postponed.sort((a, b) => (b.createdMs ?? UNDATED) - (a.createdMs ?? UNDATED)))
}

/** @param postponed - takes requests with a successor. */
async function* fillGroups<Request extends ListedPin>(
  requests: AsyncIterable<Request> | Iterable<Request>,
  postponed?: Request[],
): AsyncGenerator<Group<Request>, void> {
  let group = new Group<Request>()
  for await (const request of requests) {
    if (request.successor !== undefined && postponed && postponed.length < MAX_POSTPONED) {
      postponed.push(request)
    } else if (!group.add(request)) {
      yield group
      group = new Group()
      group.add(request)
    }
  }
  if (!group.isEmpty) yield group
}

/**
 * An operation names each CID only once. So the first items of all lists form one round, the second items the next, and
 * so on.
 */
export function* roundsOf<Item>(lists: readonly (readonly Item[])[]): Generator<readonly Item[]> {
  let left = lists
  for (let at = 0; ; at += 1) {
    left = left.filter(({ length }) => length > at)
    if (left.length === 0) return
    yield left.map((list) => list[at] as Item)
  }
}

function replaces(later: ListedPin, earlier: ListedPin): boolean {
  return (
    (later.owner ?? ADMIN_OWNER) === (earlier.owner ?? ADMIN_OWNER) &&
    later.name === earlier.name &&
    later.createdMs === earlier.createdMs &&
    later.onlyIfAbsent === earlier.onlyIfAbsent
  )
}

/** About how many bytes a request adds to an operation, if it follows `before`. */
function estimateBytes(request: PinRequest, before: PinRequest | undefined): number {
  return (
    (request.createdMs ? DATE_BYTES : 0) +
    (request.version ? VERSION_BYTES : 0) +
    request.cid.bytes.length +
    Buffer.byteLength(request.name) +
    (before !== undefined && sharesOptions(before, request) ? 0 : JSON.stringify(request).length)
  )
}

/** Whether the log needs the options of these neighbours only once. */
function sharesOptions(a: PinRequest, b: PinRequest): boolean {
  return REQUEST_FIELDS.every((field) => a[field] === b[field]) && haveSameOptions(a, b)
}

/** @returns the request to write, or why it is refused. */
function validate<Request extends ListedPin>(request: Request): Request | string {
  try {
    checkSettings(request.nameSettings)
    return validatePinRequest(request)
  } catch (error) {
    if (error instanceof InvalidRequestError) return error.message
    throw error
  }
}
