/** The changes of the membership that somebody can ask for. */
import { TICKET_BYTES } from '@pinset/interface'
import { field, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

import { invitedName, peerId, storageId } from './fields.ts'
import { invitation, newcomer, secret, vote } from './membership-codec.ts'

/** What a peer reports about itself. */
export type Newcomer = ValueOf<typeof newcomer>

export const ticket = field.bytes({ max: TICKET_BYTES })

export const change = field.oneof({
  /**
   * `ticket`: the peer asks for itself, with the ticket of an invitation. Empty: it has none. Null: a member adds the
   * peer. Without `vote`, a new peer gets `auto`, and a peer with a new database keeps its setting.
   */
  'add-peer': z.object({ newcomer, mayBeAway: z.boolean(), ticket: ticket.nullable(), vote: vote.optional() }),
  /** `force`: remove the peer even if the remaining voters have no quorum. */
  'rm-peer': z.object({ peerId, force: z.boolean() }),
  /** Only the leader asks for this, when the learner has caught up. */
  'promote-peer': z.object({ peerId, storageId }),
  /** Only the leader asks for this, when there is one voter too many. */
  'demote-peer': ['peerId', peerId],
  /** Null: the setting stays as it is. */
  'change-member': z.object({ peerId, vote: vote.nullable(), mayBeAway: z.boolean().nullable() }),
  /** The name, the site, the addresses or the version of a member has changed. */
  'update-peer': ['newcomer', newcomer],
  // `SharedSettingsChange` describes these.
  'new-secret': ['secret', secret],
  'rm-old-secret': field.empty,
  'add-invitation': ['invitation', invitation],
  'rm-invitation': ['invited', invitedName],
})
export type MembershipChange = ValueOf<typeof change>
export type AddPeer = Extract<MembershipChange, { kind: 'add-peer' }>
export type ChangeMember = Extract<MembershipChange, { kind: 'change-member' }>
