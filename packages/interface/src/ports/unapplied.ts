/** Changes that a peer has in its log, but not in its pinset. */
import type { CID } from 'multiformats/cid'

import type { PinMode } from '../pins/pin.ts'

/** A pin, a name or a row of an extension whose access an unapplied entry may revoke. */
export type EntrySubject =
  /** Matches an entry that adds, changes or removes a request for this CID, or for another CID of the same block. */
  | { readonly kind: 'pin'; readonly cid: CID }
  /** Matches an entry that writes a private version of this name, or that renames it. */
  | { readonly kind: 'name'; readonly owner: string; readonly name: string }
  /** Matches a command of the extension `name` for which `Extension.restricts` returns this `key`. */
  | { readonly kind: 'extension'; readonly name: string; readonly key: string }

/**
 * The entries that were in the log when the peer started, but were not applied yet. After a power cut, these writes may
 * have been acknowledged already. So the peer must not delete content that they pin, or serve content that they
 * restrict.
 *
 * The set becomes empty once a leader has committed or replaced the entries.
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
  /** Whether an entry may revoke access to this subject. True for every subject if an entry cannot be read. */
  mayChange(subject: EntrySubject): boolean
}
