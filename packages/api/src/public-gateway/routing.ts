/**
 * Tells other nodes where the public content of this cluster is, and passes IPNS records on. No request starts a search
 * outside.
 *
 * @see https://specs.ipfs.tech/routing/http-routing-v1/
 */
import { InvalidRequestError, type IpfsContent, NotFoundError } from '@pinset/interface'
import { multihashText, parseKey } from '@pinset/model'
import { isPrivateHost, originToMultiaddr, RECORD_TYPE } from '@pinset/sources'
import { sha256 } from 'multiformats/hashes/sha2'
import { hash } from 'node:crypto'
import type { IncomingMessage } from 'node:http'

import type { ApiResponse } from '../endpoint.ts'
import { searchOf, visitedOrigin } from '../gateway/addresses.ts'
import { rootFrom } from '../gateway/content-path.ts'
import { disposition, notModified, refusal } from '../gateway/responses.ts'
import type { PublicRouting } from './ports.ts'

const PATH = /^\/routing\/v1\/(providers|peers|ipns)\/(\w{1,256})(?:\?|$)/u

interface PeerRecord {
  readonly Schema: 'peer'
  readonly ID: string
  readonly Addrs: readonly string[]
  readonly Protocols: readonly string[]
}

/** Responds to a request below `/routing/v1`. Private content has no providers, like unknown content. */
export async function routingResponse(
  { raw, signal }: { readonly raw: IncomingMessage; readonly signal: AbortSignal },
  content: Pick<IpfsContent, 'open'>,
  routing: PublicRouting,
): Promise<ApiResponse<never>> {
  const [, kind, id = ''] = PATH.exec(raw.url ?? '') ?? []
  if (kind === undefined) return refusal(501, 'this server knows only providers/CID, peers/ID and ipns/NAME')
  if (kind === 'ipns') return await recordResponse(raw, id, routing)
  if (kind === 'peers') {
    const key = requireKey(id)
    return jsonResponse({ Peers: (await listPeers(raw, routing)).filter(({ ID }) => parseKey(ID) === key) })
  }

  try {
    using _ = await content.open(rootFrom(id), { offline: true, signal })
  } catch (error) {
    if (error instanceof NotFoundError) return jsonResponse({ Providers: [] })
    throw error
  }
  return jsonResponse({ Providers: await listPeers(raw, routing) })
}

/**
 * Responds with the IPNS record of a key. Caches must ask again each time, because their delays would add up in a chain
 * of gateways.
 *
 * @throws {InvalidRequestError} when the name is not a key.
 * @throws {NotFoundError} when this peer serves no record for the key.
 */
export async function recordResponse(
  raw: IncomingMessage,
  name: string,
  routing: PublicRouting,
): Promise<ApiResponse<never>> {
  const record = await routing.findRecord(requireKey(name))
  if (record === undefined) throw new NotFoundError('this server has no record of this name')

  const { bytes } = record
  const caching = { etag: `"${hash('sha256', bytes)}"`, 'cache-control': 'no-cache', vary: 'accept' }
  const file = new URLSearchParams(searchOf(raw.url)).get('filename') || `${name}.ipns-record`
  const headers = {
    ...caching,
    ...record.headers,
    'content-type': RECORD_TYPE,
    ...disposition('attachment', file),
  }
  return notModified(raw.headers, headers) ?? { kind: 'buffer', status: 200, headers, bytes }
}

/**
 * This gateway at the address that the visitor has used, and then the IPFS nodes. Only a direct visitor from a private
 * network gets private addresses.
 */
async function listPeers({ headers, socket }: IncomingMessage, routing: PublicRouting): Promise<PeerRecord[]> {
  const { scheme, host } = visitedOrigin(headers)
  const url = URL.parse(`${scheme}://${host}`)
  if (url === null) throw new InvalidRequestError('the header Host must have the name of this server')

  const isForwarded = 'x-forwarded-for' in headers || 'forwarded' in headers
  const isNear = !isForwarded && [url.hostname, socket.remoteAddress ?? ''].every(isPrivateHost)
  const nodes = routing.nodes().flatMap(({ id, addresses }): PeerRecord[] => {
    const shown = addresses.filter((address) => isNear || !isPrivateHost(address.split('/')[2] ?? ''))
    const Addrs = shown.map((address) => address.replace(`/p2p/${id}`, ''))
    return Addrs.length === 0 ? [] : [{ Schema: 'peer', ID: id, Addrs, Protocols: ['transport-bitswap'] }]
  })

  // HTTP needs no key. With this id, all peers behind one proxy are the same provider.
  const ID = multihashText(await sha256.digest(Buffer.from(url.origin)))
  const Addrs = [originToMultiaddr(url.origin)]
  return [{ Schema: 'peer', ID, Addrs, Protocols: ['transport-ipfs-gateway-http'] }, ...nodes]
}

function requireKey(text: string): string {
  const key = parseKey(text)
  if (key === undefined) throw new InvalidRequestError('give a public key, such as k51…')
  return key
}

/** No cache may keep the response, because it depends on the visitor. */
function jsonResponse(value: object): ApiResponse<never> {
  const headers = { 'content-type': 'application/json', 'cache-control': 'no-store' }
  return { kind: 'buffer', status: 200, headers, bytes: Buffer.from(JSON.stringify(value)) }
}
