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
  type MultiaddrText,
  type OpenInvitation,
  PREPARED_INVITATION,
  type StoredInvitation,
  TICKET_BYTES,
} from '@pinset/interface'
import { invitationId } from '@pinset/model'
import { hash, randomBytes } from 'node:crypto'

import { addressesToJoin, invitationToToken } from './invitation-text.ts'

type Parts = Pick<Consensus, 'changeSettings' | 'settings' | 'status'>

export class ClusterInvitations implements Invitations {
  readonly #consensus: Parts
  readonly #listenAddresses: () => readonly MultiaddrText[]

  constructor(consensus: Parts, listenAddresses: () => readonly MultiaddrText[]) {
    this.#consensus = consensus
    this.#listenAddresses = listenAddresses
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
    const { clusterId, relation } = this.#consensus.status()
    if (clusterId === null || relation !== 'member')
      throw new InvalidRequestError(
        relation === 'removed'
          ? 'this peer was removed from its cluster; run `pinset invite` on a member'
          : 'this peer is not a member of a cluster yet; run `pinset invite` on a peer that is',
      )
    const ticket = new Uint8Array(randomBytes(TICKET_BYTES))
    const ticketHash = new Uint8Array(hash('sha256', ticket, 'buffer'))
    const invitation = { name, createdMs, expireAtMs, mayBeAway, ticketHash, used: null }
    const { revision } = await this.#consensus.changeSettings({ kind: 'add-invitation', invitation }, options)
    const [secret] = this.#consensus.settings().secrets
    if (secret === undefined) throw new Error('a member always knows the secret of its cluster')
    const addresses = addressesToJoin(this.#consensus.status(), this.#listenAddresses())
    // The cluster stores the setting `mayBeAway` with the hash of the ticket.
    const token = invitationToToken({ secret, clusterId, addresses, ticket, mayBeAway: false })
    return { invitation: toOpen(invitation), token, revision }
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
