/** The secret that an operator gives to all machines in advance. The cluster stores only what is derived from it. */
import { InvalidRequestError, PREPARED_INVITATION, type StoredInvitation, TICKET_BYTES } from '@pinset/interface'
import { parseSecret } from '@pinset/transport'
import { hash, hkdfSync } from 'node:crypto'

/**
 * Neither part can be computed from the other. So a copy of the secret or of an ordinary invitation does not contain
 * the ticket.
 */
export interface PreparedSecret {
  /** The secret of the cluster, which lets a peer connect. */
  readonly secret: Uint8Array
  /** Lets a peer join. */
  readonly ticket: Uint8Array
}

const SECRET_BYTES = 32
const NO_END_MS = Date.UTC(9999, 0)

/**
 * @param text - 64 hex digits, or a swarm key file.
 * @throws {InvalidRequestError} when the text is not 64 hex digits.
 */
export function parsePreparedSecret(text: string): PreparedSecret {
  const prepared = bytesOf(text)
  const derive = (purpose: string, bytes: number): Uint8Array =>
    new Uint8Array(hkdfSync('sha256', prepared, '', `pinset ${purpose}`, bytes))
  return { secret: derive('secret', SECRET_BYTES), ticket: derive('ticket', TICKET_BYTES) }
}

/** The invitation with which the cluster admits peers that have this secret. */
export function preparedInvitation({ ticket }: PreparedSecret): StoredInvitation {
  const ticketHash = new Uint8Array(hash('sha256', ticket, 'buffer'))
  return {
    name: PREPARED_INVITATION,
    ticketHash,
    createdMs: Date.now(),
    expireAtMs: NO_END_MS,
    mayBeAway: false,
    used: null,
  }
}

function bytesOf(text: string): Uint8Array {
  try {
    return parseSecret(text)
  } catch (cause) {
    throw new InvalidRequestError(
      'the prepared secret must be 64 hex digits; run `openssl rand -hex 32 > secret` once, and copy the file to all machines',
      { cause },
    )
  }
}
