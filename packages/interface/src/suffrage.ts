/** A voter counts for a quorum. A learner receives the log but does not count. */
export type Suffrage = 'voter' | 'learner'
