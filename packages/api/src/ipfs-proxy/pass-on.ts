/** Passes commands on to the IPFS node of the peer, as streams in both directions. */
import { cidFromText } from '@pinset/endpoints'
import { InvalidRequestError, type IpfsResponse, type IpfsRpc } from '@pinset/interface'
import { Readable } from 'node:stream'

import { isReadable, notOwn } from '../access/owner-content.ts'
import type { Owned } from '../access/owner-view.ts'
import type { ApiResponse, Call, EndpointContext } from '../endpoint.ts'
import { bodyChunks } from '../upload/body-chunks.ts'
import { createQuotaMeter } from '../upload/quota.ts'
import { API_PATH } from './commands.ts'

type NodeCall = Pick<Call, 'raw' | 'headers' | 'onlyOwner' | 'signal'>

/** The node needs them to read the request, and to refuse web pages. It must not see the credentials of the cluster. */
const BODY_HEADERS = ['content-type', 'content-length', 'content-disposition']
const CLIENT_HEADERS = ['origin', 'referer', 'user-agent']
/** They belong to the connection between the peer and the node. The node also does not know that its response needed a token. */
const DROPPED_HEADERS = new Set([
  'cache-control',
  'connection',
  'keep-alive',
  'transfer-encoding',
  'upgrade',
  'proxy-authenticate',
])

/**
 * Sends the request to the node. Only plain paths pass, which the router and the node read alike. So a request cannot reach another command
 * than the one that was checked.
 *
 * @param command - the command and its options. @default those of the request
 * @throws {InvalidRequestError} for any other path.
 */
export async function askNode(
  ipfs: IpfsRpc,
  { raw, headers, onlyOwner, signal }: NodeCall,
  { cluster, limits }: EndpointContext,
  command = (raw.url ?? '').slice(API_PATH.length),
): Promise<IpfsResponse> {
  checkCommandPath(raw.url)
  const { uploadIdleMs: idleMs, maxUploadBytes: maxBytes } = limits
  const chunks = bodyChunks(raw, { signal, idleMs, maxBytes })
  const body = onlyOwner === undefined ? chunks : (await createQuotaMeter(cluster, onlyOwner, { signal }))(chunks)
  return await ipfs.call({ command, headers: pick(headers, [...BODY_HEADERS, ...CLIENT_HEADERS]), body, signal })
}

/**
 * Sends a command that reads content to the node, if each argument is a path in a pin of the owner. The node gets only the arguments that were
 * checked, and no body, because a body may have more of them.
 *
 * @throws {NotFoundError} for a path outside of the pins.
 */
export async function readOwnFromNode(
  ipfs: IpfsRpc,
  { raw, headers, signal }: NodeCall,
  owned: Owned,
): Promise<IpfsResponse> {
  checkCommandPath(raw.url)
  const [name = '', ...rest] = (raw.url ?? '').slice(API_PATH.length).split('?')
  const query = new URLSearchParams(rest.join('?'))
  if (!query.has('arg')) throw new InvalidRequestError('give the paths as arguments, and not on the standard input')
  for (const path of query.getAll('arg')) {
    const [root = '', ...names] = path.replace(/^\/ip(?:fs|ld)\//u, '').split('/')
    if (root === '' || names.includes('..'))
      throw new InvalidRequestError('you may read only your own pins; give a path such as /ipfs/CID/photos')
    const cid = cidFromText(root)
    const isOneBlock = name.startsWith('block/') && names.length === 0
    if (!(await isReadable(owned, cid, { isOneBlock, signal }))) throw notOwn(cid)
  }
  const command = `${name}?${query.toString()}`
  return await ipfs.call({ command, headers: pick(headers, CLIENT_HEADERS), body: Readable.from([]), signal })
}

function checkCommandPath(url = ''): void {
  if (!/^(?:\/[a-z\d-]+)+(?:\?|$)/u.test(url))
    throw new InvalidRequestError('this is not the path of a command; write arguments as ?arg=…')
}

function pick(headers: Call['headers'], names: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.map((name) => [name, headers[name]]).filter(([, value]) => value)) as Record<
    string,
    string
  >
}

/** The response of the node, for the client. */
export function toResponse({
  status,
  headers,
  bytes,
  trailers,
}: IpfsResponse): ApiResponse & { readonly kind: 'bytes' } {
  const kept = Object.entries(headers).filter(([name]) => !DROPPED_HEADERS.has(name))
  return { kind: 'bytes', status, headers: Object.fromEntries(kept), chunks: bytes, trailers }
}
