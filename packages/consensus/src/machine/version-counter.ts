/**
 * Numbers the versions of names, so that concurrent writers of one name need only one attempt each.
 *
 * The row of a name points to its newest version while this version stores its true number. Imports, plain pins and
 * renames clear the pointer. The next writer then counts the versions, and brings the number.
 */
import { NOT_PINNED_INDEX, type OwnedName, type StoredRequest } from '@pinset/interface'
import { nextVersionNumber } from '@pinset/model'
import type { ApplyContext } from '@pinset/replica'
import type { CID } from 'multiformats/cid'

import type { LoggedRequest } from '../codec/pin-codec.ts'
import { hasListChanged, type NewestVersion, readNewest } from './name-changes.ts'
import { type PinRow, replacedBy } from './pin-row.ts'

/** A writer compares the size of its version with that of the newest one. Smaller differences do not matter there. */
const SIZE_STEP_BYTES = 1_000_000

export class VersionCounter {
  readonly #context: ApplyContext
  readonly #findPin: (cid: CID) => PinRow | undefined

  constructor(context: ApplyContext, findPin: (cid: CID) => PinRow | undefined) {
    this.#context = context
    this.#findPin = findPin
  }

  /** Whether a writer that has read the name at the revision `since` would still decide on this new version. */
  canAppend(given: LoggedRequest, since: number): boolean {
    // The same content twice is one version.
    if ((this.#findPin(given.cid)?.modifiedIndex ?? NOT_PINNED_INDEX) > since) return false

    const newest = this.#findNewest(given)
    return newest !== undefined && newest.similarSince <= since
  }

  /** The new version with the next number, and with a later date than the newest version. */
  number(given: LoggedRequest): LoggedRequest {
    const newest = this.#findNewest(given)?.request
    if (newest === undefined) return given
    return { ...given, version: nextVersionNumber(newest.version), createdMs: newest.createdMs + 1 }
  }

  /**
   * The pointer after a new version with a number.
   *
   * @param since - the revision that its writer has read.
   */
  afterAppend(request: StoredRequest, since: number): NewestVersion | undefined {
    const { rows, index } = this.#context
    if (hasListChanged(rows, request, since)) return undefined

    const newest = this.#findNewest(request)
    const isSimilar = newest !== undefined && this.#describe(newest.request) === this.#describe(request)
    return { cid: request.cid, createdMs: request.createdMs, similarSince: isSimilar ? newest.similarSince : index }
  }

  /** The pointer after a version has got other options, or was removed. So the retention disturbs no writer. */
  afterChange(request: StoredRequest, { isRemoved }: { readonly isRemoved: boolean }): NewestVersion | undefined {
    const newest = readNewest(this.#context.rows, request)
    if (newest === undefined || request.createdMs < newest.createdMs) return newest
    return isRemoved ? undefined : { ...newest, similarSince: this.#context.index }
  }

  /** Undefined also if the pointer belongs to another name with the same hash. */
  #findNewest({ owner, name }: OwnedName): (NewestVersion & { readonly request: StoredRequest }) | undefined {
    const newest = readNewest(this.#context.rows, { owner, name })
    const request = newest && replacedBy({ ...newest, owner, name }, this.#findPin(newest.cid))
    return newest && request && { ...newest, request }
  }

  /** All that the next version inherits from this one, or is compared with. */
  #describe(request: StoredRequest): string {
    const { replicationFactorMin, replicationFactorMax, mode, userAllocations, origins, visibility, isPartial } =
      request
    const options = [replicationFactorMin, replicationFactorMax, mode, userAllocations, origins, visibility, isPartial]
    const metadata = Object.entries(request.metadata).toSorted(([a], [b]) => (a < b ? -1 : 1))
    const bytes = this.#findPin(request.cid)?.bytes
    return JSON.stringify([options, metadata, bytes && Math.floor(bytes / SIZE_STEP_BYTES)])
  }
}
