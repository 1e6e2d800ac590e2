/** Creates, lists and takes back invitations. `invitation-text.ts` has the text that a new peer gets. */
import { checkExpiry, checkText } from '@pinset/cluster'
import {
  type AbortOptions,
  type Consensus,
  type CreatedInvitation,
  type Invitation,
  INVITATION_LIMITS,
  type Invitations,
  InvalidRequestError,
  type OpenInvitation,
  PREPARED_INVITATION,
  type StoredInvitation,
  TICKET_BYTES,
} from '@pinset/interface'
import { invitationId } from '@pinset/model'
import { hash, randomBytes } from 'node:crypto'

import type { ClusterSecret } from '../repo/cluster-secret.ts'

export class ClusterInvitations implements Invitations {
  readonly #consensus: Pick<Consensus, 'changeSettings' | 'settings'>
  readonly #secret: Pick<ClusterSecret, 'save'>

  constructor(consensus: Pick<Consensus, 'changeSettings' | 'settings'>, secret: Pick<ClusterSecret, 'save'>) {
    this.#consensus = consensus
    this.#secret = secret
  }

  list(): readonly OpenInvitation[] {
    const { invitations } = this.#consensus.settings()
    return invitations.filter(({ used, expireAtMs }) => used === null && expireAtMs > Date.now()).map(toOpen)
  }

  async create(asked: Omit<Invitation, 'createdMs'>, options?: AbortOptions): Promise<CreatedInvitation> {
    const { name, expireAtMs, mayBeAway } = asked
    const createdMs = Date.now()
    checkName(name)
    if (name === PREPARED_INVITATION) throw new InvalidRequestError(`the name ${name} is reserved; choose another one`)
    checkExpiry('the invitation', expireAtMs, createdMs)
    const ticket = randomBytes(TICKET_BYTES)
    const ticketHash = new Uint8Array(hash('sha256', ticket, 'buffer'))
    const invitation = { name, createdMs, expireAtMs, mayBeAway, ticketHash, used: null }
    const { revision } = await this.#consensus.changeSettings({ kind: 'add-invitation', invitation }, options)
    // The text of the invitation gets the secret from the file.
    await this.#secret.save()
    return { invitation: toOpen(invitation), ticket: ticket.toString('hex'), revision }
  }

  async remove(invited: string, options?: AbortOptions): Promise<{ readonly revision: number }> {
    checkName(invited)
    return await this.#consensus.changeSettings({ kind: 'rm-invitation', invited }, options)
  }
}

function toOpen({ name, createdMs, expireAtMs, mayBeAway, ticketHash }: StoredInvitation): OpenInvitation {
  return { id: invitationId(ticketHash), name, createdMs, expireAtMs, mayBeAway }
}

/** Clients shorten the path /invitations/.. before they send it. */
function checkName(name: string): void {
  checkText('the name', name, INVITATION_LIMITS.maxNameBytes)
  if (name === '.' || name === '..') throw new InvalidRequestError('the name must not be "." or ".."')
}
