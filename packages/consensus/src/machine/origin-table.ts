/**
 * The finished requests of each origin. An origin is a peer with its database; it received the requests from its clients.
 *
 * A request takes effect at most once. The table keeps its response until the origin has received it: the low-water mark that comes with later
 * requests says so. A request at or below the mark takes no effect any more. The mark never goes back.
 *
 * The table also keeps the responses of a former member: the same database may be added again, and then the peer repeats its open requests.
 */
import type { Pin, RowKey } from '@pinset/interface'

import type { RequestId } from '../codec/fields.ts'
import { LOG_LIMITS } from '../codec/limits.ts'
import { encodePin } from '../codec/pin-codec.ts'
import type { ChangingRows } from './changing-rows.ts'
import { type FinishedRequest, decodeOriginRow, encodeOriginRow, originRowKey, removedPinRowKey } from './rows.ts'

interface Origin {
  readonly key: RowKey
  lowWater: number
  /** The responses above the low-water mark, by serial. */
  readonly open: Map<number, FinishedRequest>
  changed: boolean
}

export type Admittance =
  | { readonly kind: 'new' }
  /** The request is not above the low-water mark. */
  | { readonly kind: 'forgotten' }
  /** `removed`: the encoded pin that an `unpinned` request removed. */
  | { readonly kind: 'answered'; readonly request: FinishedRequest; readonly removed: Uint8Array | undefined }
  /** The table keeps as many responses of this origin as it may. */
  | { readonly kind: 'full' }

export class OriginTable {
  readonly #rows: ChangingRows
  readonly #origins = new Map<string, Origin>()

  constructor(rows: ChangingRows) {
    this.#rows = rows
  }

  /** Apply the low-water mark of a request, and look the request up. */
  admit(requestId: RequestId): Admittance {
    const origin = this.#origin(requestId)
    this.#forget(origin, requestId.lowWater)
    if (requestId.serial <= origin.lowWater) return { kind: 'forgotten' }
    const request = origin.open.get(requestId.serial)
    if (request === undefined) return { kind: origin.open.size >= LOG_LIMITS.maxOpenRequests ? 'full' : 'new' }
    const isUnpin = request.kind === 'unpinned'
    const removed = isUnpin ? this.#rows.get(removedPinRowKey(origin.key, requestId.serial)) : undefined
    return { kind: 'answered', request, removed }
  }

  /** Keep the response of a new request. @param removed - the pin that an `unpinned` request removed. */
  respond(requestId: RequestId, request: FinishedRequest, removed: Pin | null): void {
    const origin = this.#origin(requestId)
    origin.open.set(requestId.serial, request)
    origin.changed = true
    if (removed !== null) this.#rows.insert(removedPinRowKey(origin.key, requestId.serial), encodePin(removed))
  }

  /** Write the changed rows to the state. */
  flush(): void {
    for (const origin of this.#origins.values()) {
      if (origin.changed) this.#rows.put(origin.key, encodeOriginRow(origin))
    }
  }

  #origin(id: RequestId): Origin {
    const text = `${id.peerId} ${id.storageId}`
    let origin = this.#origins.get(text)
    if (origin === undefined) {
      const key = originRowKey(id)
      origin = { key, ...decodeOriginRow(this.#rows.get(key)), changed: false }
      this.#origins.set(text, origin)
    }
    return origin
  }

  #forget(origin: Origin, lowWater: number): void {
    if (lowWater <= origin.lowWater) return
    const before = origin.lowWater
    origin.lowWater = lowWater
    origin.changed = true
    // Go through the smaller range. Usually the mark moves by a few serials; after a restart of the origin it moves far.
    if (lowWater - before <= origin.open.size) {
      for (let serial = before + 1; serial <= lowWater; serial++) this.#drop(origin, serial)
    } else {
      for (const serial of origin.open.keys()) if (serial <= lowWater) this.#drop(origin, serial)
    }
  }

  #drop(origin: Origin, serial: number): void {
    if (origin.open.get(serial)?.kind === 'unpinned') this.#rows.delete(removedPinRowKey(origin.key, serial))
    origin.open.delete(serial)
  }
}
