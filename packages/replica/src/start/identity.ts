/**
 * `replica.json` says which peer a directory belongs to. It is written before the database, so a database without this
 * file is not ours.
 */
import { InvalidRequestError } from '@pinset/interface'
import { hasStorage, type KeyValueEnvironment } from '@pinset/storage'
import {
  generatePrivateKey,
  parseGroup,
  peerIdOf,
  type PrivateKey,
  privateKeyFromBytes,
  privateKeyToBytes,
} from '@pinset/transport'
import { join } from 'node:path'
import * as z from 'zod'

export const IDENTITY_FILE = 'replica.json'
const START_ANEW = 'start with an empty directory, and join the cluster again'

/** A program that brings its own libp2p node keeps the key by itself, and names a group. */
const storedIdentity = z.object({ peerId: z.string(), privateKey: z.base64().optional(), group: z.string().optional() })
type StoredIdentity = z.output<typeof storedIdentity>

/**
 * The key in the directory. The first call creates it.
 *
 * @throws {InvalidRequestError} when the key belongs to the libp2p node of a program.
 */
export async function openKey(environment: KeyValueEnvironment): Promise<PrivateKey> {
  const fresh = await generatePrivateKey()
  const { peerId, privateKey } = await readOrWrite(environment, {
    peerId: peerIdOf(fresh),
    privateKey: Buffer.from(privateKeyToBytes(fresh)).toString('base64'),
  })
  if (privateKey === undefined) {
    throw new InvalidRequestError(
      `${environment.location} belongs to the libp2p node ${peerId} of a program; pass this node as \`libp2p\``,
    )
  }
  const key = privateKeyFromBytes(Buffer.from(privateKey, 'base64'))
  if (peerIdOf(key) !== peerId) throw damaged(environment, `the key does not belong to ${peerId}`)
  return key
}

/**
 * The first call gives the directory to this libp2p node and this group.
 *
 * @throws {InvalidRequestError} when it belongs to another node or group.
 */
export async function claimDirectory(environment: KeyValueEnvironment, peerId: string, group: string): Promise<void> {
  const owner = await readOrWrite(environment, { peerId, group })

  if (owner.peerId !== peerId) {
    throw new InvalidRequestError(
      `${environment.location} belongs to ${owner.peerId}, but the libp2p node is ${peerId}; give the node the same private key at every start, or ${START_ANEW}`,
    )
  }

  const ownGroup = parseGroup(owner.group)
  if (ownGroup !== group) {
    throw new InvalidRequestError(
      `${environment.location} belongs to the group "${ownGroup}", not to "${group}"; give each group its own directory`,
    )
  }
}

async function readOrWrite(environment: KeyValueEnvironment, fresh: StoredIdentity): Promise<StoredIdentity> {
  const content = await environment.readFile(IDENTITY_FILE)
  if (content !== null) {
    try {
      return storedIdentity.parse(JSON.parse(new TextDecoder().decode(content)))
    } catch {
      // The message of a parser may quote the key.
      throw damaged(environment, 'it is no valid JSON with a peer id')
    }
  }
  if (await hasStorage(environment)) {
    throw new InvalidRequestError(
      `${environment.location} has a database, but no ${IDENTITY_FILE}. If it belongs to another program, choose another directory; otherwise ${START_ANEW}`,
    )
  }
  await environment.writeFile(IDENTITY_FILE, new TextEncoder().encode(`${JSON.stringify(fresh, null, 2)}\n`))
  return fresh
}

function damaged({ location }: KeyValueEnvironment, problem: string): InvalidRequestError {
  return new InvalidRequestError(
    `${join(location, IDENTITY_FILE)} is damaged: ${problem}; restore this file, or ${START_ANEW}`,
  )
}
