/** How the public gateway finds the content of a name. No call may ask anybody outside of the cluster. */
import type { AbortOptions, IpfsContent } from '@pinset/interface'
import type { CID } from 'multiformats/cid'

import type { ResponseHeaders } from '../endpoint.ts'

export type Content = Pick<IpfsContent, 'open'>

/** Content that has a host name of its own. */
export interface Website {
  /** The host name, as deny rules have it. */
  readonly name: string
  /**
   * Returns the root that is served now, or undefined if there is none. The gateway serves the result even before the
   * peer has caught up, so this function throws if an unapplied log entry may take the website down.
   */
  resolve(options: AbortOptions): Promise<{ readonly cid: CID } | undefined>
}

/** What `/ipns/NAME` leads to. The gateway checks that it is public. */
export interface NamedContent {
  readonly cid: CID
  /** For a folder that joins many pins: opens it from the public content. Its pages run in a sandbox. */
  readonly openJoined?: (content: Content, signal: AbortSignal) => Promise<{ cid: CID; content: Content }>
}

/** The responses to `/ipns/` and `/routing/v1`. */
export interface PublicRouting {
  /**
   * Returns the content of a name, or undefined if the cluster does not serve it.
   *
   * @param name - `k51…`, or a host name in lower case.
   */
  resolve(name: string, options: AbortOptions): Promise<NamedContent | undefined>
  /** Returns the signed record of a key with more headers for its response, or undefined if there is no record. */
  findRecord(key: string): Promise<{ readonly bytes: Uint8Array; readonly headers?: ResponseHeaders } | undefined>
  /** The IPFS nodes of the members that respond. */
  nodes(): readonly { readonly id: string; readonly addresses: readonly string[] }[]
}
