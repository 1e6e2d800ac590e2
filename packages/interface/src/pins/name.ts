/** The names of pins, and the settings that apply to each new version of a name. */
import type { CID } from 'multiformats/cid'

import type { Visibility } from '../visibility.ts'
import { DEFAULT_FACTOR } from './defaults.ts'

/** Identifies a name. Two owners can use the same name, and each has separate versions. */
export interface OwnedName {
  readonly owner: string
  readonly name: string
}

/**
 * What the owner has chosen for the later versions of a name. The settings are deleted when the last version is
 * removed.
 */
export interface NameSettings {
  /** Missing: not chosen. */
  readonly visibility?: Visibility | undefined
  /** How many complete versions stay when a new one is added, or `KEEP_ALL`. */
  readonly keep: number
  /** Where the versions come from: a folder, as `host:/absolute/path`, an address, or `UNKNOWN_SOURCE`. */
  readonly source: string
  /** The replication factors for new versions. Each may be `ALL_PEERS` or `DEFAULT_FACTOR`. */
  readonly replicationFactorMin: number
  readonly replicationFactorMax: number
  /** The old name, while a rename to this name is unfinished. Otherwise missing. */
  readonly renamedFrom?: string | undefined
}

/** The value of `NameSettings.keep` that removes no version. */
export const KEEP_ALL = 0

/** The `source` of a name whose versions were added without a source. */
export const UNKNOWN_SOURCE = ''

/** The values for a name that has no settings. */
export const NO_SETTINGS: NameSettings = Object.freeze({
  keep: KEEP_ALL,
  source: UNKNOWN_SOURCE,
  replicationFactorMin: DEFAULT_FACTOR,
  replicationFactorMax: DEFAULT_FACTOR,
})

/** A name that the caller has read before its write, with the settings that the write gives to it. */
export interface NameUpdate extends OwnedName {
  /** The settings after the write. Missing: none. */
  readonly settings?: NameSettings | undefined
  /** The number of versions before the write. It matters only if the name gets its first settings. */
  readonly versions: number
}

/** Optimistic concurrency control for names: the caller reads a name, decides, and writes with these conditions. */
export interface NameConditions {
  /**
   * Write only if the name has not changed after this revision. For a name that has no settings and gets none, changes
   * by a list of pins do not count.
   *
   * Changes are tracked by a 16-bit hash of the name, so another name can cause a false conflict. After a conflict,
   * read the name again and retry.
   */
  readonly ifNameUnchangedSince?: number | undefined
  /**
   * The names that the caller has read at `ifNameUnchangedSince`. A write to any other name that has settings is a
   * conflict.
   */
  readonly names?: readonly NameUpdate[] | undefined
  /**
   * Lets the state machine assign the number of a new version, unless the request is `UNNUMBERED`.
   *
   * - `exclusive`: every change of the name after `ifNameUnchangedSince` causes a conflict.
   * - `concurrent`: several callers can add versions to one name at the same time. Versions that were added meanwhile
   *   cause no conflict, if they have other content and the same size in whole megabytes, and leave the settings and
   *   the inherited options as they were.
   *
   * @default the request keeps its own number
   */
  readonly numbering?: 'exclusive' | 'concurrent' | undefined
}

/** One atomic step of a rename: moves some versions from `name` to the name `to`. */
export interface RenameStep extends OwnedName {
  readonly to: string
  /** All versions with these CIDs move. */
  readonly cids: readonly CID[]
  /** This step completes the rename. It also moves the rows of extensions that refer to the old name. */
  readonly isLast: boolean
}
