/**
 * Reads `identity.json` and `cluster.key`: the private key of this peer, and the secret of its cluster. Only their
 * owner can read these files.
 */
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

/** Creates a key, and writes it to `identity.json`. */
export async function createIdentity(directory: DataDirectory): Promise<Identity> {
  const privateKey = await generatePrivateKey()
  const peerId = peerIdOf(privateKey)
  const identity = { id: peerId, private_key: Buffer.from(privateKeyToBytes(privateKey)).toString('base64') }
  await writeFileAtomic(directory.identity, `${JSON.stringify(identity, null, 2)}\n`, PRIVATE)
  return { peerId, privateKey }
}

/**
 * Returns the key of this peer, and its id.
 *
 * @throws {InvalidRequestError} when the file is missing or damaged, or its peer id does not belong to its key.
 */
export async function readIdentity(directory: DataDirectory): Promise<Identity> {
  const advice = 'this peer cannot prove who it is; restore the file from a backup'
  return await readKeyFile(directory.identity, advice, (text) => {
    const { id, private_key: key } = JSON.parse(text) as { readonly id?: unknown; readonly private_key?: unknown }
    if (typeof key !== 'string') throw new Error('there is no "private_key"')

    const privateKey = privateKeyFromBytes(Buffer.from(key, 'base64'))
    const peerId = peerIdOf(privateKey)
    if (id !== undefined && id !== peerId) {
      throw new Error(`"id" does not match the private key, which belongs to ${peerId}`)
    }
    return { peerId, privateKey }
  })
}

export async function writeClusterKey(directory: DataDirectory, secret: Uint8Array): Promise<void> {
  await writeFileAtomic(directory.clusterKey, secretToSwarmKey(secret), PRIVATE)
}

/**
 * Returns the secret of the cluster.
 *
 * @throws {InvalidRequestError} when the file is missing or damaged.
 */
export async function readClusterKey(directory: DataDirectory): Promise<Uint8Array> {
  return await readKeyFile(directory.clusterKey, 'copy it from another peer of the cluster', parseSwarmKey)
}

/** @param advice - for a missing file. */
async function readKeyFile<Key>(path: string, advice: string, parse: (text: string) => Key): Promise<Key> {
  const text = await tryReadFile(path)
  if (text === undefined) throw new InvalidRequestError(`${path} is missing: ${advice}`)

  try {
    return parse(text)
  } catch (cause) {
    throw new InvalidRequestError(`${path}: ${messageOf(cause)}`, { cause })
  }
}
