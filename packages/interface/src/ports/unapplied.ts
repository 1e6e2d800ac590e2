/** Changes that a peer has in its log, but not in its pinset. */
import type { CID } from 'multiformats/cid'

import type { PinMode } from '../pins/pin.ts'

/** Something to which a log entry may end access. */
export type EntrySubject =
  /** Any request for this CID, or for another CID of the same block. */
  | { readonly kind: 'pin'; readonly cid: CID }
  /** A private version of this name. */
  | { readonly kind: 'name'; readonly owner: string; readonly name: string }
  /** `key` is a result of `Extension.restricts`. */
  | { readonly kind: 'extension'; readonly name: string; readonly key: string }

/**
 * The entries that were in the log at the start of a peer, but not applied. After a power cut, the peer may have
 * confirmed them already. So it must delete nothing that they want, and give out nothing that they forbid.
 *
 * There are none once a leader has committed or replaced them.
 */
export interface UnappliedEntries {
  /** The index of the last entry that the log had. The pinset and these entries together reach this revision. */
  readonly lastIndex: number
  /**
   * The CIDs that the entries pin or move to other peers. Without a `mode`, the pin keeps its mode. Null: the log is
   * damaged, or an entry cannot be read.
   */
  pins(): readonly { readonly cid: CID; readonly mode: PinMode | undefined }[] | null
  /** The CIDs that the readable entries unpin. */
  unpins(): readonly CID[]
  /** Whether an entry may end access to this subject. True for every subject if an entry cannot be read. */
  mayChange(subject: EntrySubject): boolean
}
