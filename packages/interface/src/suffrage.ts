/** A voter counts for a quorum. A learner receives the log but does not count. Both store content. */
export type Suffrage = 'voter' | 'learner'

/** The number of voters that the cluster maintains automatically, if it has enough members. */
export const MAX_VOTERS = 5

/** `auto`: the cluster decides whether a member votes. `on` and `off`: an operator has decided. */
export const VOTE_SETTINGS = Object.freeze(['auto', 'on', 'off'] as const)
export type VoteSetting = (typeof VOTE_SETTINGS)[number]

/** What an operator can set for each member. */
export interface MemberSettings {
  readonly vote: VoteSetting
  /**
   * The member may be off for weeks, like a laptop. It keeps only the pins for all peers and the pins that name it. It
   * votes only if `vote` is `on`.
   */
  readonly mayBeAway: boolean
}

/** A change of the settings of a member. A missing setting stays as it is. */
export type MemberSettingsChange = { readonly [Name in keyof MemberSettings]?: MemberSettings[Name] | undefined }
