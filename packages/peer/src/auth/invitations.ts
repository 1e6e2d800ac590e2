/** Creates, lists and takes back invitations. `invitation-text.ts` has the text that a new peer gets. */
import { checkExpiry, checkText } from '@pinset/catalog'
import {
  type Consensus,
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

export function createInvitations(
  consensus: Pick<Consensus, 'changeSettings' | 'settings' | 'status'>,
  listenAddresses: () => readonly MultiaddrText[],
): Invitations {
  const isOpen = ({ used, expireAtMs }: StoredInvitation): boolean => used === null && expireAtMs > Date.now()
  return {
    list: () => consensus.settings().invitations.filter(isOpen).map(toOpen),

    async create({ name, expireAtMs, mayBeAway }, options) {
      const createdMs = Date.now()
      checkName(name)
      if (name === PREPARED_INVITATION) {
        throw new InvalidRequestError(`the name ${name} is reserved; choose another one`)
      }
      checkExpiry('the invitation', expireAtMs, createdMs)

      const { clusterId, relation } = consensus.status()
      if (clusterId === null || relation !== 'member') {
        throw new InvalidRequestError(
          relation === 'removed'
            ? 'this peer was removed from its cluster; run `pinset invite` on a member'
            : 'this peer is not a member of a cluster yet; run `pinset invite` on a peer that is',
        )
      }

      const ticket = new Uint8Array(randomBytes(TICKET_BYTES))
      const ticketHash = new Uint8Array(hash('sha256', ticket, 'buffer'))
      const invitation = { name, createdMs, expireAtMs, mayBeAway, ticketHash, used: null }
      const { revision } = await consensus.changeSettings({ kind: 'add-invitation', invitation }, options)

      const [secret] = consensus.settings().secrets
      if (secret === undefined) throw new Error('a member always knows the secret of its cluster')
      const addresses = addressesToJoin(consensus.status(), listenAddresses())
      // The cluster stores the setting `mayBeAway` with the hash of the ticket.
      const token = invitationToToken({ secret, clusterId, addresses, ticket, mayBeAway: false })
      return { invitation: toOpen(invitation), token, revision }
    },

    async remove(invited, options) {
      checkName(invited)
      return await consensus.changeSettings({ kind: 'rm-invitation', invited }, options)
    },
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
