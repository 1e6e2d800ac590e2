/** Finds out which program responds at a URL, and how to read its pins. All requests only read. */
import { MAX_BLOCK_BYTES } from '@pinset/dag'
import { PIN_LIMITS, SourceError } from '@pinset/interface'
import { attempt, cidText, isLoopback } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'

import { isPrivateHost } from '../network/private-hosts.ts'
import { listKubo } from './kubo.ts'
import { readPages } from './pinning-service.ts'
import { Server, type SourceOptions, StatusError } from './server.ts'

/** A source gives CIDs with names, and says where their blocks are. */
export interface Source {
  /** Such as `Kubo at http://127.0.0.1:5001`. */
  readonly title: string
  /**
   * Reads the pins from their beginning, in a format of `readList`.
   *
   * @param onMfs - gets the name of the pin for the MFS of a Kubo, if the list has such a pin.
   * @throws {SourceError} when the source refuses the request, or the list is incomplete. The readable pins come first.
   */
  readonly list: (onMfs?: (name: string) => void) => AsyncIterable<Uint8Array>
  /**
   * Only for a Pinset: a text that changes when the cluster is restored, recovered or replaced.
   *
   * @throws {SourceError} when the peer does not name its cluster.
   */
  readonly readHistory?: () => Promise<string>
  /** IPFS nodes that have the content of all pins. */
  readonly origins?: readonly string[]
  /**
   * Returns a block of a pin, through the API of the source. Does not check its hash. A Pinset sends no bytes for a
   * block that it lacks.
   *
   * @throws {SourceError} when the source cannot be reached, or responds with an error, as a Kubo does for a missing
   *   block.
   */
  readonly getBlock?: (cid: CID, pin: CID) => Promise<Uint8Array>
}

/** A peer without a copy gets a block from the other members within this time. */
const MEMBER_WAIT_MS = 5_000
const FRAME_HEAD_BYTES = 4
const MAX_PEERS_BYTES = 4 << 20

/**
 * Opens a Pinset, an IPFS Cluster, a Pinning Service API, the RPC API of a Kubo, or a list on a web server. There is
 * nothing to close.
 *
 * @throws {InvalidRequestError} when the URL or the token is malformed.
 * @throws {SourceError} when the server cannot be reached, refuses the token, or is none of these.
 */
export async function openSource(url: string, options: SourceOptions): Promise<Source> {
  const server = new Server(url, options)
  // Only the URL of a file has a query.
  const kinds = server.url.search === '' ? [openCluster, openPinningService, openKubo, openFile] : [openFile]

  const failures: StatusError[] = []
  for (const open of kinds) {
    // The start page of an API may need no token, and is no list.
    const mayBeStartPage = server.url.pathname === '/' || failures.some(({ status }) => status === 401)
    if (open === openFile && mayBeStartPage) break

    try {
      const source = await open(server)
      if (source !== undefined) return source
    } catch (error) {
      if (!(error instanceof StatusError) || error.isTemporary) throw error
      failures.push(error)
    }
  }

  throw chooseFailure(server, failures)
}

/** A refused token, a redirect or an error of the server says more than an unknown path. */
function chooseFailure(server: Server, failures: readonly StatusError[]): SourceError {
  return (
    failures.find(({ isDenied }) => isDenied) ??
    failures.findLast(({ status }) => status < 400 || (status >= 500 && status !== 501)) ??
    new SourceError(
      `${server.name} is not a Pinning Service API, the RPC API of a Kubo (port 5001), the REST API of IPFS Cluster or Pinset (port 9094), or a list of pins; check the URL`,
    )
  )
}

async function openCluster(server: Server): Promise<Source | undefined> {
  const { rpc_protocol_version: protocol } = await server.json('GET /id')
  if (typeof protocol !== 'string') return undefined
  if (protocol.includes('pinset')) return createPinsetSource(server)

  return {
    title: `IPFS Cluster at ${server.name}`,
    origins: await findClusterNodes(server),
    list: () => server.stream('GET /allocations?filter=all'),
  }
}

function createPinsetSource(server: Server): Source {
  return {
    title: `Pinset at ${server.name}`,
    // A peer that is behind must not send an older list than the last one.
    list: () => server.stream('GET /state?consistency=linearizable'),
    async readHistory() {
      const { clusterId, epoch } = await server.json('GET /cluster')
      if (typeof clusterId !== 'string') throw new SourceError(`${server.name} belongs to no cluster; check the URL`)
      return hash('sha256', `${clusterId} ${Number(epoch)}`)
    },
    async getBlock(cid, pin) {
      const call = `GET /blocks?cids=${cidText(cid)}&pin=${cidText(pin)}&wait-ms=${MEMBER_WAIT_MS}`
      return (await server.bytes(call, FRAME_HEAD_BYTES + MAX_BLOCK_BYTES)).subarray(FRAME_HEAD_BYTES)
    },
  }
}

/** The TCP addresses of the Kubos. Only a source in a private network may name private addresses. */
async function findClusterNodes(server: Server): Promise<readonly string[]> {
  const { hostname } = server.url
  const isUsable = (address: unknown): address is string => {
    const [, host] = /^\/(?:ip[46]|dns[46]?)\/([^/]+)\/tcp\/\d+\/p2p\/\w+$/u.exec(String(address)) ?? []
    if (host === undefined) return false
    return isLoopback(host) ? isLoopback(hostname) : isPrivateHost(hostname) || !isPrivateHost(host)
  }

  type Peer = { readonly ipfs: { readonly addresses: readonly unknown[] } }
  // Before version 1.0, the response is one array.
  const lines = (await server.bytes('GET /peers', MAX_PEERS_BYTES)).toString().split('\n', PIN_LIMITS.maxOrigins)
  const peers = lines.flatMap((line) => attempt(() => JSON.parse(line) as Peer | Peer[]) ?? [])

  const share = Math.max(1, Math.floor(PIN_LIMITS.maxOrigins / peers.length))
  const addresses = peers.flatMap((peer) => attempt(() => peer.ipfs.addresses.filter(isUsable).slice(-share)) ?? [])
  return addresses.sort().slice(0, PIN_LIMITS.maxOrigins)
}

async function openPinningService(server: Server): Promise<Source | undefined> {
  const { count } = await server.json('GET /pins?limit=1')
  if (typeof count !== 'number') return undefined

  return { title: `the pinning service at ${server.name}`, list: () => readPages(server) }
}

async function openKubo(server: Server): Promise<Source | undefined> {
  if (!('Version' in (await server.json('POST /api/v0/version')))) return undefined

  return {
    title: `Kubo at ${server.name}`,
    list: (onMfs) => listKubo(server, onMfs),
    // Without `offline`, Kubo would search for a missing block, and store it.
    getBlock: (cid) => server.bytes(`POST /api/v0/block/get?arg=${cidText(cid)}&offline=true`, MAX_BLOCK_BYTES),
  }
}

async function openFile(server: Server): Promise<Source | undefined> {
  const list = (): AsyncIterable<Uint8Array> => server.stream('GET')
  for await (const chunk of list()) {
    const isWebPage = Buffer.from(chunk).toString().trimStart().startsWith('<')
    if (isWebPage) return undefined
    break
  }

  return { title: `the list at ${server.name}`, list }
}
