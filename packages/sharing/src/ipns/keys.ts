/** The private keys of IPNS names. Each is the file of `ipfs key export`, in base64. */
import { InvalidRequestError } from '@pinset/interface'
import { attempt, encodeMultibase } from '@pinset/model'

import { PUBLICATION_LIMITS, type StoredPublication } from './publication-table.ts'

/** Resolvers may cache a record for a minute. */
const TTL_NS = 60e9

/** Returns a new Ed25519 key. */
export async function createKey(): Promise<string> {
  const { generateKeyPair, privateKeyToProtobuf } = await import('@libp2p/crypto/keys')
  return Buffer.from(privateKeyToProtobuf(await generateKeyPair('Ed25519'))).toString('base64')
}

/**
 * Returns the IPNS name (`k51…`) of a key.
 *
 * @throws {InvalidRequestError} when the key is malformed or ECDSA. The message has no part of the key.
 */
export async function keyToName(privateKey: string): Promise<string> {
  const { privateKeyFromProtobuf } = await import('@libp2p/crypto/keys')
  const fits = privateKey.length <= PUBLICATION_LIMITS.maxKeyBytes
  const key = fits ? attempt(() => privateKeyFromProtobuf(Buffer.from(privateKey, 'base64'))) : undefined

  // Kubo gives an ECDSA key another name.
  if (key === undefined || key.type === 'ECDSA') {
    throw new InvalidRequestError('give an Ed25519, RSA or secp256k1 key, as `ipfs key export` writes it by default')
  }
  return encodeMultibase(key.publicKey.toCID().bytes, 'base36')
}

/** Returns the bytes of a record that old and new resolvers accept. */
export async function signRecord(
  privateKey: string,
  { value, sequence, expiresMs }: Pick<StoredPublication, 'value' | 'sequence' | 'expiresMs'>,
): Promise<Uint8Array> {
  const [{ privateKeyFromProtobuf }, ipns] = await Promise.all([import('@libp2p/crypto/keys'), import('ipns')])
  const key = privateKeyFromProtobuf(Buffer.from(privateKey, 'base64'))

  const expiry = new Date(expiresMs).toISOString()
  const options = { ttlNs: TTL_NS, v1Compatible: true }
  const record = await ipns.createIPNSRecordWithExpiration(key, value, BigInt(sequence), expiry, options)
  return ipns.marshalIPNSRecord(record)
}
