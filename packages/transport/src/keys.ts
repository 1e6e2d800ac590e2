/** The private key of a peer, its peer id, and the secret of the cluster. */
import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import { peerIdFromPrivateKey } from '@libp2p/peer-id'
import { InvalidRequestError, messageOf, type PeerId } from '@pinset/interface'
import { textToPeerId } from '@pinset/libp2p'
import { randomBytes } from 'node:crypto'

export type { PrivateKey } from '@libp2p/interface'

export const SECRET_BYTES = 32
const SWARM_KEY_HEADER = '/key/swarm/psk/1.0.0/'
const SWARM_KEY_CODEC = '/base16/'

/** A new Ed25519 key. It is the identity of a peer, so keep it secret and use it for one peer only. */
export async function generatePrivateKey(): Promise<PrivateKey> {
  return await generateKeyPair('Ed25519')
}

/**
 * @param bytes - in the protobuf format of libp2p.
 * @throws {InvalidRequestError} when the bytes are no such key.
 */
export function privateKeyFromBytes(bytes: Uint8Array): PrivateKey {
  try {
    return privateKeyFromProtobuf(bytes)
  } catch (err) {
    throw new InvalidRequestError('the private key is damaged: it is not a libp2p private key', { cause: err })
  }
}

/**
 * The key in the protobuf format of libp2p, without encryption.
 *
 * @see https://github.com/libp2p/specs/blob/master/peer-ids/peer-ids.md
 */
export function privateKeyToBytes(key: PrivateKey): Uint8Array {
  return privateKeyToProtobuf(key)
}

/** The libp2p peer id of this key, such as `12D3KooW…`. */
export function peerIdOf(key: PrivateKey): PeerId {
  return peerIdFromPrivateKey(key).toString() as PeerId
}

/**
 * @returns the peer id in its canonical form.
 * @throws {InvalidRequestError} when the text is no peer id.
 */
export function parsePeerId(text: string): PeerId {
  try {
    return textToPeerId(text.trim()).toString() as PeerId
  } catch (err) {
    throw new InvalidRequestError(`"${shown(text)}" is not a peer id; one looks like 12D3KooW…`, { cause: err })
  }
}

/** A new secret for a cluster: 32 random bytes. */
export function generateSecret(): Uint8Array {
  return new Uint8Array(randomBytes(SECRET_BYTES))
}

/** The three lines of a `swarm.key` file. */
export function secretToSwarmKey(secret: Uint8Array): string {
  return `${SWARM_KEY_HEADER}\n${SWARM_KEY_CODEC}\n${Buffer.from(secret).toString('hex')}\n`
}

/**
 * Checks the text of a `swarm.key` file.
 *
 * @returns the secret in it.
 * @throws {InvalidRequestError} when a line is wrong. The message names the line, but not the secret.
 */
export function parseSwarmKey(text: string): Uint8Array {
  const lines = text.trim().split(/\r\n|\r|\n/)
  const [header, codec, secret] = lines.map((line) => line.trim())

  if (header !== SWARM_KEY_HEADER) throw swarmKeyError(`its first line is not "${SWARM_KEY_HEADER}"`)
  if (codec !== SWARM_KEY_CODEC) throw swarmKeyError(`its second line is not "${SWARM_KEY_CODEC}"`)
  if (secret === undefined) throw swarmKeyError('its third line, the secret, is missing')
  if (!/^[0-9a-f]*$/i.test(secret)) throw swarmKeyError('its third line has characters that are not hexadecimal')
  if (secret.length !== 2 * SECRET_BYTES) {
    throw swarmKeyError(`its third line has ${secret.length} characters instead of 64`)
  }
  if (lines.length > 3) throw swarmKeyError(`it has ${lines.length} lines instead of 3`)

  return Uint8Array.from(Buffer.from(secret, 'hex'))
}

/**
 * Accepts a swarm key file or its 64 hex digits.
 *
 * @throws {InvalidRequestError} when the text is neither.
 */
export function parseSecret(text: string): Uint8Array {
  const hex = text.trim()
  if (/^[0-9a-fA-F]{64}$/.test(hex)) return Uint8Array.from(Buffer.from(hex, 'hex'))

  try {
    return parseSwarmKey(text)
  } catch (cause) {
    const problem = 'the secret is neither a swarm key file (three lines) nor 64 hex digits'
    throw new InvalidRequestError(`${problem}: ${messageOf(cause)}`, { cause })
  }
}

function swarmKeyError(what: string): InvalidRequestError {
  return new InvalidRequestError(
    `the secret is not a swarm key: ${what}; copy the whole key file of a peer of the cluster`,
  )
}

/** Shortens an input for an error message. */
export function shown(text: string): string {
  return text.length > 100 ? `${text.slice(0, 100)}…` : text
}
