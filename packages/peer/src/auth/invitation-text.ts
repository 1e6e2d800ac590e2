/**
 * The text of an invitation: one line with which a new peer joins a cluster. The peer keeps it in a file until it has
 * joined.
 *
 * The line is `pinset1` and then, in base64url, the encoded message and the first 4 bytes of its SHA-256 as a checksum.
 */
import {
  type ClusterStatus,
  type Consensus,
  InvalidRequestError,
  type Logger,
  messageOf,
  type MultiaddrText,
  TICKET_BYTES,
} from '@pinset/interface'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { JoinInit } from '@pinset/replica/internal'
import { interleave, parseMultiaddr } from '@pinset/transport'
import { createHash } from 'node:crypto'
import { rm } from 'node:fs/promises'
import * as z from 'zod'

import { type DataDirectory, tryReadFile } from '../repo/data-directory.ts'

const PREFIX = 'pinset1'
const CHECK_BYTES = 4
const MAX_ADDRESSES = 32

const key = field.bytes({ min: 32, max: 32 })
const content = createCodec(
  'invitation',
  pb.InvitationText,
  z.object({
    secret: key,
    clusterId: key,
    /** Of members, each with a `/p2p/` part. */
    addresses: field.list(field.text({ min: 1, max: 1024 }), MAX_ADDRESSES),
    /** The leader lets a new peer in only if it knows this ticket. */
    ticket: field.bytes({ min: TICKET_BYTES, max: TICKET_BYTES }),
    mayBeAway: z.boolean(),
  }),
)

/** The id of the cluster is in hex. */
export type InvitationText = Omit<ValueOf<typeof content>, 'clusterId'> & { readonly clusterId: string }

/**
 * The addresses for an invitation. This peer comes first, because it is certainly running.
 *
 * @param listening - the addresses of this peer. A new cluster learns them only shortly after the start.
 */
export function addressesToJoin(
  { members, peerId }: Pick<ClusterStatus, 'members' | 'peerId'>,
  listening: readonly MultiaddrText[],
): readonly MultiaddrText[] {
  const own = members.filter((member) => member.peerId === peerId)
  const others = members.filter((member) => member.peerId !== peerId)
  const known = interleave([...own, ...others].map((member) => member.addresses))
  return (known.length > 0 ? known : listening).slice(0, MAX_ADDRESSES)
}

/** Returns the line for `pinset up INVITATION`. */
export function invitationToToken({ clusterId, ...invitation }: InvitationText): string {
  const bytes = content.encode({ ...invitation, clusterId: Uint8Array.from(Buffer.from(clusterId, 'hex')) })
  return PREFIX + Buffer.concat([bytes, checksumOf(bytes)]).toString('base64url')
}

/**
 * Reads the line of an invitation. No error contains the line, because it is a secret.
 *
 * @throws {InvalidRequestError} when the line is no invitation, is damaged, or has a newer format.
 */
export function tokenToInvitation(token: string): InvitationText {
  const text = token.trim()
  if (!text.startsWith(PREFIX)) {
    throw new InvalidRequestError(
      `this is not an invitation: an invitation begins with "${PREFIX}". Run \`pinset invite\` on a peer of the cluster to print one`,
    )
  }

  const all = Buffer.from(text.slice(PREFIX.length), 'base64url')
  const bytes = all.subarray(0, Math.max(0, all.length - CHECK_BYTES))
  if (all.length <= CHECK_BYTES || !all.subarray(-CHECK_BYTES).equals(checksumOf(bytes))) {
    throw new InvalidRequestError('the invitation is damaged; copy the whole line again')
  }

  let message: ValueOf<typeof content>
  try {
    message = content.decode(new Uint8Array(bytes))
  } catch (error) {
    throw new InvalidRequestError(
      'the invitation cannot be read; if a newer version of Pinset made it, install that version here',
      { cause: error },
    )
  }

  if (message.addresses.length === 0) {
    throw new InvalidRequestError('the invitation is incomplete; make a new one with `pinset invite`')
  }
  for (const address of message.addresses) parseMultiaddr(address)
  return { ...message, clusterId: Buffer.from(message.clusterId).toString('hex') }
}

/** With which invitation this peer joins. Null: it has joined, or waits to be added. */
export async function readInvitation({ invitation }: DataDirectory): Promise<JoinInit | null> {
  const token = await tryReadFile(invitation)
  if (token === undefined) return null
  const { clusterId, addresses, ticket, mayBeAway } = tokenToInvitation(token)
  return { clusterId, addresses, ticket, mayBeAway }
}

/** Deletes the invitation as soon as this peer has joined, because it is a secret. */
export function deleteWhenJoined(
  { events }: Pick<Consensus, 'events'>,
  { invitation }: DataDirectory,
  logger: Logger,
): void {
  const end = events.on('status:change', ({ clusterId }) => {
    if (clusterId === null) return
    end()
    rm(invitation, { force: true }).catch((error: unknown) =>
      logger.warn('Cannot delete the invitation. Delete it, because it is a secret', {
        file: invitation,
        reason: messageOf(error),
      }),
    )
  })
}

function checksumOf(bytes: Uint8Array): Buffer {
  return createHash('sha256').update(bytes).digest().subarray(0, CHECK_BYTES)
}
