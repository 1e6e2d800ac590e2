/** The keys of the fixtures. They protect nothing: everybody can compute them from the texts in this file. */
import type { PeerId } from '@pinset/interface'
import { peerIdOf, privateKeyFromBytes } from '@pinset/transport'
import { createPrivateKey, createPublicKey, hash } from 'node:crypto'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'

import { LOCAL_TOKEN } from '../../support/peers/index.ts'

/** What precedes the seed of an Ed25519 key in PKCS #8 (RFC 8410), and in the protobuf of libp2p. */
const PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex')
const LIBP2P_PREFIX = Buffer.from('08011240', 'hex')

export const PASSWORD = 'not a secret'
export const CLUSTER_SECRET = deriveBytes('cluster')
export const PEER_ID: PeerId = peerIdOf(privateKeyFromBytes(Buffer.from(deriveKey('peer'), 'base64')))

/** Returns a libp2p private key in base64. */
export function deriveKey(purpose: string): string {
  const seed = deriveBytes(purpose)
  const key = createPrivateKey({ key: Buffer.concat([PKCS8_PREFIX, seed]), format: 'der', type: 'pkcs8' })
  const publicKey = createPublicKey(key).export({ format: 'der', type: 'spki' }).subarray(-32)
  return Buffer.concat([LIBP2P_PREFIX, seed, publicKey]).toString('base64')
}

/** Writes the key files in the form of release 0.1.0. Do not adapt this function to a later form. */
export async function writeKeyFiles(directory: string): Promise<void> {
  const files = {
    'identity.json': JSON.stringify({ id: PEER_ID, private_key: deriveKey('peer') }),
    'cluster.key': `/key/swarm/psk/1.0.0/\n/base16/\n${Buffer.from(CLUSTER_SECRET).toString('hex')}`,
    'local.token': LOCAL_TOKEN,
  }
  for (const [name, text] of Object.entries(files)) await writeFile(join(directory, name), `${text}\n`, { mode: 0o600 })
}

function deriveBytes(purpose: string): Uint8Array {
  return new Uint8Array(hash('sha256', `public test value for the ${purpose}`, 'buffer'))
}
