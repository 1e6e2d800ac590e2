/** Names of the databases in a data directory. */

export const DIRECTORY = 'consensus'
/** New databases are created here. Then the directory is renamed. */
export const CREATING_DIRECTORY = 'consensus.creating'
/** The last databases that this peer does not use any more. People may want to look at them. */
export const SET_ASIDE_DIRECTORY = 'consensus.set-aside'
/** A damaged log that a recovery has replaced. */
export const DAMAGED_LOG = 'consensus.damaged-log'
/** A damaged state. It may be the last one of the cluster, so it stays until a snapshot has replaced it. */
export const DAMAGED_STATE_NAME = 'damaged-state'
/** Marker file: a running peer has found damage in its state. */
export const DAMAGE_MARKER = 'state-is-damaged'
/** Marker file: the state differs from that of other voters. */
export const DIFFERENCE_MARKER = 'state-differs'
export const LOG_NAME = 'log'

export function stateName(stateNumber: number): string {
  return `state-${stateNumber}`
}

export function databasePath(name: string, directory = DIRECTORY): string {
  return `${directory}/${name}`
}

/** Null if this is not the name of a state. */
export function stateNumberOf(name: string): number | null {
  const digits = /^state-(\d+)$/.exec(name)?.[1]
  return digits === undefined ? null : Number(digits)
}
