import type { Visibility } from '../visibility.ts'

/** How many peers keep a copy of a pin: at least `min` and at most `max`. −1: all peers. */
export interface ReplicationFactors {
  readonly min: number
  readonly max: number
}

/** The replication factors of a pin that every peer keeps. */
export const EVERYWHERE: ReplicationFactors = Object.freeze({ min: -1, max: -1 })

/** The options that the cluster gives to pins without their own. */
export interface PinDefaults {
  /** For pins without factors of their own. */
  readonly replication: ReplicationFactors
  /** For added content without a visibility of its own. Missing: private. */
  readonly visibility?: Visibility | undefined
}
