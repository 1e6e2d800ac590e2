/** Requests of the Pinning Service API. Several requests may want the same CID, each with its own name. */
import type { CID } from 'multiformats/cid'

import type { AbortOptions } from './options.ts'

/**
 * One request of the Pinning Service API. It is stored in the metadata of its pin.
 *
 * @see https://ipfs.github.io/pinning-services-api-spec/
 */
export interface ServiceRequest {
  /** 32 hexadecimal digits: the time in Unix nanoseconds, then a random number. So the ids sort by time. */
  readonly id: string
  /** The name of the user who made the request. Empty: nobody has to log in. */
  readonly owner: string
  readonly name: string
  readonly meta: Readonly<Record<string, string>>
}

/** What the index knows of a request. */
export interface IndexedRequest extends Pick<ServiceRequest, 'id' | 'name'> {
  readonly cid: CID
}

/** Selects the requests of one user of the Pinning Service API. */
export interface RequestsOptions extends AbortOptions {
  readonly owner: string
  /** Only the request with this id. */
  readonly id?: string
  /** Only requests with smaller ids. */
  readonly before?: string
  /** Only requests with greater ids. */
  readonly after?: string
}
