import type { CID } from 'multiformats/cid'

import type { ReadOptions } from './options.ts'

/** `private`: only members get the content and learn its CIDs. `public`: every IPFS node may. */
export type Visibility = 'private' | 'public'

/** Who gets the content of a pin. A private pin does not hide content that another pin publishes. */
export interface ContentVisibility {
  readonly visibility: Visibility
  /** Why it is public. `pin`: a request for this CID is public. `parent`: a public pin contains the CID. */
  readonly reason?: 'pin' | 'parent'
  /** The CID of the public pin. Missing if it belongs to another owner, whose pins the caller cannot see. */
  readonly publicPin?: CID
  /**
   * For private content: the names of members that gave no response. A public folder that only they have may contain
   * the CID.
   */
  readonly uncheckedPeers?: readonly string[]
}

/** The privacy of content. */
export interface ClusterVisibility {
  /**
   * Asks all members that can be reached whether a public pin contains this CID. With a Kubo, they may miss such a pin.
   */
  visibility(cid: CID, options?: ReadOptions): Promise<ContentVisibility>
}
