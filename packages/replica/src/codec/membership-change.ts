/** The changes of the membership that somebody can ask for. */
import type { MultiaddrText, PeerId, SettingsChange, VoteSetting } from '@pinset/interface'

/** What a peer reports about itself. */
export interface Newcomer {
  readonly peerId: PeerId
  readonly storageId: string
  readonly name: string
  readonly site: string
  readonly addresses: readonly MultiaddrText[]
  readonly supportedVersion: number
}

export interface AddPeer {
  readonly kind: 'add-peer'
  readonly newcomer: Newcomer
  readonly mayBeAway: boolean
  /** The peer asks for itself, with the ticket of an invitation. Empty: it has none. Null: a member adds the peer. */
  readonly ticket: Uint8Array | null
}

/** Null: the setting stays as it is. */
export interface ChangeMember {
  readonly kind: 'change-member'
  readonly peerId: PeerId
  readonly vote: VoteSetting | null
  readonly mayBeAway: boolean | null
}

export type MembershipChange =
  | AddPeer
  /** `force`: remove the peer even if the remaining voters have no quorum. */
  | { readonly kind: 'rm-peer'; readonly peerId: PeerId; readonly force: boolean }
  /** Only the leader asks for this, when the learner has caught up. */
  | { readonly kind: 'promote-peer'; readonly peerId: PeerId; readonly storageId: string }
  /** Only the leader asks for this, when there is one voter too many. */
  | { readonly kind: 'demote-peer'; readonly peerId: PeerId }
  | ChangeMember
  /** The name, the site, the addresses or the version of a member has changed. */
  | { readonly kind: 'update-peer'; readonly newcomer: Newcomer }
  | SettingsChange
