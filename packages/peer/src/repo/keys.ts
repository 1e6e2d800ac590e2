/** Reads `identity.json` and `cluster.key`: the private key of this peer, and the secret of its cluster. Only their owner can read these files. */
import { InvalidRequestError, type PeerId, messageOf } from '@pinset/interface'
import {
  generatePrivateKey,
  parseSwarmKey,
  peerIdOf,
  type PrivateKey,
  privateKeyFromBytes,
  privateKeyToBytes,
  secretToSwarmKey,
} from '@pinset/transport'

import { type DataDirectory, tryReadFile, writeFileAtomic } from './data-directory.ts'

const PRIVATE = 0o600

export interface Identity {
  readonly peerId: PeerId
  readonly privateKey: PrivateKey
}

export async function createIdentity(directory: DataDirectory): Promise<Identity> {
  const privateKey = await generatePrivateKey()
  const peerId = peerIdOf(privateKey)
  const text = JSON.stringify(
    { id: peerId, private_key: Buffer.from(privateKeyToBytes(privateKey)).toString('base64') },
    null,
    2,
  )
  await writeFileAtomic(directory.identity, `${text}\n`, PRIVATE)
  return { peerId, privateKey }
}

/** @throws {InvalidRequestError} when the file is missing or damaged, or its peer id does not belong to its key. */
export async function readIdentity(directory: DataDirectory): Promise<Identity> {
  const text = await tryReadFile(directory.identity)
  if (text === undefined)
    throw new InvalidRequestError(
      `${directory.identity} is missing: this peer cannot prove who it is; restore the file from a backup`,
    )
  try {
    const { id, private_key: key } = JSON.parse(text) as { readonly id?: unknown; readonly private_key?: unknown }
    if (typeof key !== 'string') throw new Error('there is no "private_key"')
    const privateKey = privateKeyFromBytes(Buffer.from(key, 'base64'))
    const peerId = peerIdOf(privateKey)
    if (id !== undefined && id !== peerId)
      throw new Error(`"id" does not match the private key, which belongs to ${peerId}`)
    return { peerId, privateKey }
  } catch (error) {
    throw new InvalidRequestError(`${directory.identity}: ${messageOf(error)}`, { cause: error })
  }
}

export async function writeClusterKey(directory: DataDirectory, secret: Uint8Array): Promise<void> {
  await writeFileAtomic(directory.clusterKey, secretToSwarmKey(secret), PRIVATE)
}

/** The secret of the cluster. */
export async function readClusterKey(directory: DataDirectory): Promise<Uint8Array> {
  const text = await tryReadFile(directory.clusterKey)
  if (text === undefined)
    throw new InvalidRequestError(`${directory.clusterKey} is missing: copy it from another peer of the cluster`)
  try {
    return parseSwarmKey(text)
  } catch (error) {
    throw new InvalidRequestError(`${directory.clusterKey}: ${messageOf(error)}`, { cause: error })
  }
}

/** Accepts a swarm key file or its 64 hex digits. @throws {InvalidRequestError} */
export function parseSecret(text: string): Uint8Array {
  const hex = text.trim()
  if (/^[0-9a-fA-F]{64}$/.test(hex)) return Uint8Array.from(Buffer.from(hex, 'hex'))
  try {
    return parseSwarmKey(text)
  } catch (error) {
    const why = messageOf(error)
    throw new InvalidRequestError(`the secret is neither a swarm key file (three lines) nor 64 hex digits: ${why}`, {
      cause: error,
    })
  }
}
