import type { CID } from 'multiformats/cid'

import type { ReadOptions } from './options.ts'

/** `private`: only members get the content and learn its CIDs. `public`: every IPFS node may. */
export type Visibility = 'private' | 'public'

/** Whether outsiders can get some content. Content with a private pin is still public if another pin publishes it. */
export interface ContentVisibility {
  readonly visibility: Visibility
  /** Why it is public. `pin`: a request for this CID is public. `parent`: a public pin contains the CID. */
  readonly reason?: 'pin' | 'parent'
  /** The CID of the public pin. Missing if it belongs to another owner, whose pins the caller cannot see. */
  readonly publicPin?: CID
  /**
   * For private content: the names of members that gave no response, or that have a Kubo. A public folder that only
   * they have may contain the CID.
   */
  readonly uncheckedPeers?: readonly string[]
}

/** The part of `Cluster` that tells whether content is public. */
export interface ClusterVisibility {
  /**
   * Returns whether this CID is public, by its own pin or inside another public pin. Asks all reachable members.
   */
  visibility(cid: CID, options?: ReadOptions): Promise<ContentVisibility>
}
