/**
 * Keeps the events of new pins small while nobody reads them. Such an event has about twenty objects, and each one that
 * outlives its request is expensive for the garbage collector. New pins mostly have the same options, so they share an
 * earlier event as their model.
 */
import type { ClusterEvent, Pin, PinsetChange, StoredRequest } from '@pinset/interface'
import { cidFromBytes, cidKey, haveSameOptions, mergeRequests } from '@pinset/model'

interface Model {
  readonly event: Extract<PinsetChange, { kind: 'pin' }>
  readonly request: StoredRequest
}

export interface PackedPin
  extends Pick<StoredRequest, 'createdMs' | 'name' | 'uniqueOffsetMs'>, Pick<Pin, 'placement'> {
  readonly kind: 'packed'
  readonly model: Model
  readonly key: string
  readonly revision: number
  readonly more: boolean
  readonly bytes: number | undefined
}

export class PinPacker {
  #model: Model | undefined

  /** Packs a new pin that is like the model. Any other event is returned unchanged, and may become the next model. */
  pack(event: ClusterEvent): ClusterEvent | PackedPin {
    if (event.kind !== 'pin' || !event.isNew || event.isUpload === true || event.requests?.length !== 1) return event
    if (event.pin.placement.kind === 'shards') return event

    const model = this.#model
    const request = event.requests[0] as StoredRequest
    if (model === undefined || model.event.actor !== event.actor || !areAlike(model.request, request)) {
      this.#model = { event, request }
      return event
    }

    const { revision, more = false } = event
    const { cid, name, createdMs, uniqueOffsetMs } = request
    const { placement, bytes } = event.pin
    return {
      kind: 'packed',
      model,
      key: cidKey(cid),
      revision,
      more,
      name,
      createdMs,
      uniqueOffsetMs,
      placement,
      bytes,
    }
  }
}

/** Returns the original event of a result of `PinPacker.pack`. */
export function unpack(packed: ClusterEvent | PackedPin): ClusterEvent {
  if (packed.kind !== 'packed') return packed

  const { model, key, revision, more, name, createdMs, uniqueOffsetMs, placement, bytes } = packed
  const { more: _, ...event } = model.event
  const cid = cidFromBytes(Buffer.from(key, 'latin1'))
  const requests = [{ ...model.request, cid, name, createdMs, uniqueOffsetMs }]
  const pin = mergeRequests(requests, { placement, ...(bytes !== undefined && { bytes }) })
  return { ...event, revision, pin, requests, ...(more && { more }) }
}

function areAlike(a: StoredRequest, b: StoredRequest): boolean {
  const isSameVersion = a.version === b.version && a.isPartial === b.isPartial
  const isSameRemoval = a.successor === b.successor && a.causedByKeep === b.causedByKeep
  return isSameVersion && isSameRemoval && a.owner === b.owner && haveSameOptions(a, b)
}
