/** Reads the CIDs, paths and names of peers that a person has typed. `pin-names.ts` finds the names of pins. */
import { type IpfsPath, type PinsetClient, splitPath } from '@pinset/client'
import { cidFromText, peerIdFromText } from '@pinset/endpoints'
import type { PeerId } from '@pinset/interface'
import { attempt, nameOf } from '@pinset/model'
import type { CID } from 'multiformats/cid'

import { CommandError } from '../command-error.ts'

const MAX_CANDIDATES = 10
const IPNS_PATH = /^(?:ipns:\/\/|\/ipns\/)(.+)$/u

/**
 * Reads a CID, or a path such as `CID/album`, `/ipfs/CID/album` or `/ipns/NAME`.
 *
 * @throws {InvalidRequestError} when the text begins with neither a CID nor an IPNS name.
 */
export function parseContent(text: string): CID | IpfsPath {
  const name = IPNS_PATH.exec(text)?.[1]
  if (name !== undefined) return `/ipns/${name}`

  const { pin, path } = splitPath(text)
  const cid = cidFromText(pin)
  return path === '' ? cid : `/ipfs/${cid.toString()}/${path}`
}

/**
 * Returns a peer id unchanged. Otherwise returns the id of the member with this name.
 *
 * @throws {CommandError} when no member has this name, or several have it.
 */
export async function findPeer(client: PinsetClient, text: string): Promise<PeerId> {
  const peerId = attempt(() => peerIdFromText(text))
  if (peerId !== undefined) return peerId

  const { members } = await client.cluster()
  const names = members.map(({ name }) => name).sort()
  const named = members.filter(({ name }) => name === text && text !== '')
  const [first, ...others] = named
  if (first === undefined) {
    throw new CommandError(
      `no peer is named ${JSON.stringify(text)}, and it is not a peer id; the peers are ${names.join(', ')}`,
    )
  }
  if (others.length === 0) return first.peerId

  throw new CommandError(`${named.length} peers match ${JSON.stringify(text)}; use the peer id instead`, {
    details: someOf(
      named.map((peer) => `${peer.peerId}  ${peer.reachable ? (peer.addresses[0] ?? '') : 'does not answer'}`),
    ),
  })
}

/** The names of all members. A peer without a name has its id. */
export async function peerNames(client: PinsetClient): Promise<ReadonlyMap<PeerId, string>> {
  const { members } = await client.cluster()
  return new Map(members.map((member) => [member.peerId, nameOf(member)]))
}

/** The first lines of a list, for the details of an error. */
export function someOf(lines: readonly string[]): readonly string[] {
  const more = lines.length - MAX_CANDIDATES
  return more > 0 ? [...lines.slice(0, MAX_CANDIDATES), `and ${more} more`] : lines
}

/** Whether the text is a CID, or a path below one. */
export function isContentAddress(text: string): boolean {
  return attempt(() => parseContent(text)) !== undefined
}
