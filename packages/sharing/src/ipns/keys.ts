/** The private keys of IPNS names. Each is the file of `ipfs key export`, in base64. */
import { dagCbor } from '@pinset/dag'
import { type ClusterStatus, InvalidRequestError, type NameRecord } from '@pinset/interface'
import { attempt, checkNotOnHold, encodeMultibase } from '@pinset/model'
import { hash } from 'node:crypto'

import { PUBLICATION_LIMITS, type StoredPublication } from './publication-table.ts'

/** Resolvers may cache a record for a minute. */
const TTL_NS = 60e9
/**
 * A signed field that changes when the cluster is restored, recovered or replaced. Other resolvers ignore it.
 *
 * @see https://specs.ipfs.tech/ipns/ipns-record/#extensible-data-dag-cbor
 */
const HISTORY_FIELD = '_pinset_history'
const HISTORY_CHARACTERS = 16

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

/**
 * Returns the bytes of a record that old and new resolvers accept.
 *
 * @throws {OnHoldError} when the cluster is on hold.
 */
export async function signRecord(
  privateKey: string,
  { ipnsName, value, sequence, expiresMs }: Pick<StoredPublication, 'ipnsName' | 'value' | 'sequence' | 'expiresMs'>,
  consensus: { isOnHold(): boolean; status(): Pick<ClusterStatus, 'clusterId' | 'epoch'> },
): Promise<Uint8Array> {
  checkNotOnHold(consensus)

  const { clusterId, epoch } = consensus.status()
  const [{ privateKeyFromProtobuf }, ipns] = await Promise.all([import('@libp2p/crypto/keys'), import('ipns')])
  const key = privateKeyFromProtobuf(Buffer.from(privateKey, 'base64'))

  const expiry = new Date(expiresMs).toISOString()
  const options = { ttlNs: TTL_NS, v1Compatible: true }
  const record = await ipns.createIPNSRecordWithExpiration(key, value, BigInt(sequence), expiry, options)

  // With the name in the hash, nobody can tell that two names belong to one cluster.
  const history = hash('sha256', `${clusterId} ${epoch} ${ipnsName}`).slice(0, HISTORY_CHARACTERS)
  const data = dagCbor.encode({ ...(dagCbor.decode(record.data) as object), [HISTORY_FIELD]: history })
  const signatureV2 = await key.sign(Buffer.concat([Buffer.from('ipns-signature:'), data]))
  return ipns.marshalIPNSRecord({ ...record, data, signatureV2 })
}

/** Returns the history in the last of these verified records, or undefined if no Pinset cluster has signed it. */
export async function readHistory(records: readonly NameRecord[]): Promise<string | undefined> {
  const last = records.at(-1)
  if (last === undefined) return undefined

  const { data } = (await import('ipns')).unmarshalIPNSRecord(last.bytes)
  const history = attempt(() => (dagCbor.decode(data) as Record<string, unknown>)[HISTORY_FIELD])
  return typeof history === 'string' && /^[0-9a-f]{1,64}$/u.test(history) ? history : undefined
}
