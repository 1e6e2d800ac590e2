/** Names, and the settings that they own. */
import type { CID } from 'multiformats/cid'

import type { Visibility } from '../visibility.ts'

/** The versions of one owner with one name. */
export interface OwnedName {
  readonly owner: string
  readonly name: string
}

/** What the owner has chosen for the later versions of a name. The settings end with the last version. */
export interface NameSettings {
  /** Missing: not chosen. */
  readonly visibility?: Visibility | undefined
  /** How many complete versions stay when a new one is added. 0: all. */
  readonly keep: number
  /** The folder that was added, as `host:/absolute/path`. Empty: not known. */
  readonly source: string
  /** −1: all peers. 0: not chosen. */
  readonly replicationFactorMin: number
  readonly replicationFactorMax: number
  /** An unfinished rename has brought the versions from this other name. */
  readonly renamedFrom?: string | undefined
}

/** The values for a name that has no settings. */
export const NO_SETTINGS: NameSettings = Object.freeze({
  keep: 0,
  source: '',
  replicationFactorMin: 0,
  replicationFactorMax: 0,
})

/** A name that a writer has read. */
export interface DecidedName extends OwnedName {
  /** The settings after the write. Missing: none. */
  readonly settings?: NameSettings | undefined
  /** The number of versions before the write. It matters only if the name gets its first settings. */
  readonly versions: number
}

/** Says what a writer knows of the names that it writes. */
export interface NameConditions {
  /**
   * Write only if the name has not changed after this revision. For a name without settings, lists do not count. Names
   * share 65,536 counters, so a conflict may have another cause: read the name again, and decide again.
   */
  readonly ifNameUnchangedSince?: number | undefined
  /** The names that were read at `ifNameUnchangedSince`. A write into any other name with settings is a conflict. */
  readonly names?: readonly DecidedName[] | undefined
  /**
   * With either value, the state machine numbers a new version, unless its number is 0. True: newer versions with other
   * content are no conflict, if they have changed neither the settings, nor the options that a version inherits, nor
   * the size in whole megabytes.
   */
  readonly allowsNewerVersions?: boolean | undefined
}

/** The reason with which `logPins` refuses a request that `NameConditions` does not allow. */
export const NAME_CONFLICT = 'the name has settings, or has changed meanwhile'

/** Gives some versions another name. */
export interface RenameStep extends OwnedName {
  readonly to: string
  /** All versions with these CIDs move. */
  readonly cids: readonly CID[]
  /** The rows of extensions that refer to the name move too. */
  readonly isLast: boolean
}
