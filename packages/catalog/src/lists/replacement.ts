/**
 * Finds the requests that a list with `replace` removes: those that are not in the list, and that nobody has written
 * meanwhile.
 */
import {
  ADMIN_OWNER,
  InvalidRequestError,
  type ListedPin,
  type PinRecord,
  type PinRequest,
  type StoredRequest,
} from '@pinset/interface'
import { cidKey, isReservedOwner } from '@pinset/model'

/** Each request of the list needs about 150 bytes of memory. */
const MAX_LISTED = 5_000_000

export class Replacement {
  readonly #unchangedSince: number
  readonly #onlyOwner: string | undefined
  readonly #listed = new Set<string>()
  /**
   * The old requests of the pins that the list has changed. The revision of such a pin does not show which requests are
   * new.
   */
  readonly #old = new Set<string>()

  constructor(unchangedSince: number, onlyOwner: string | undefined) {
    this.#unchangedSince = unchangedSince
    this.#onlyOwner = onlyOwner
  }

  get isEmpty(): boolean {
    return this.#listed.size === 0
  }

  /**
   * Yields the requests of the list, and remembers them. If a request comes twice, only the first one counts.
   *
   * @throws {InvalidRequestError} when the list has more than `MAX_LISTED` requests.
   */
  async *read<Request extends ListedPin>(requests: AsyncIterable<Request>): AsyncGenerator<Request, void> {
    for await (const request of requests) {
      const key = keyOf(request)
      if (this.#listed.has(key)) continue
      if (this.#listed.size >= MAX_LISTED) {
        throw new InvalidRequestError(`the list has more than ${MAX_LISTED} pins; import it without --replace`)
      }

      this.#listed.add(key)
      yield request
    }
  }

  /** A line matches these requests, even if it has another date or none. */
  keep(requests: readonly StoredRequest[]): void {
    for (const request of requests) this.#listed.add(keyOf(request))
  }

  /** Call this before the list changes a pin. */
  willChange({ requests, modifiedIndex }: PinRecord): void {
    if (modifiedIndex <= this.#unchangedSince) {
      for (const request of requests) this.#old.add(keyOf(request))
    }
  }

  /**
   * Returns the requests of this pin that the list removes.
   *
   * @param isOwnChange - the list has made the last change of this pin.
   */
  unlisted({ requests, modifiedIndex }: PinRecord, isOwnChange: boolean): readonly StoredRequest[] {
    if (modifiedIndex > this.#unchangedSince && !isOwnChange) return []

    return requests.filter((request) => {
      const key = keyOf(request)
      const isOld = modifiedIndex <= this.#unchangedSince || this.#old.has(key)
      const isOwn = request.owner === (this.#onlyOwner ?? request.owner) && !isReservedOwner(request.owner)
      return isOld && isOwn && !this.#listed.has(key)
    })
  }
}

function keyOf({ cid, owner = ADMIN_OWNER, name, createdMs }: PinRequest): string {
  // `join` makes a flat string, which needs less memory.
  return [cidKey(cid), owner, name, createdMs].join('\0')
}
