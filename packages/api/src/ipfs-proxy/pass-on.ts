/** Passes commands on to the IPFS node of the peer, as streams in both directions. */
import { cidFromText, type RouteDefinition } from '@pinset/endpoints'
import { InvalidRequestError, type IpfsResponse, type IpfsRpc } from '@pinset/interface'
import { Readable } from 'node:stream'
import { text } from 'node:stream/consumers'

import { isReadable, notOwn } from '../access/owner-content.ts'
import type { ApiResponse, Call, EndpointContext } from '../endpoint.ts'
import { ForbiddenError } from '../failure.ts'
import { bodyChunks } from '../upload/body-chunks.ts'
import { withinQuota } from '../upload/quota.ts'
import { absentCommand } from './absent-commands.ts'
import { API_PATH, argumentsOf, commandOf, searchOf } from './options.ts'

type NodeCall = Pick<Call, 'raw' | 'headers' | 'onlyOwner' | 'signal'>

/** The header `Server` of the built-in node. */
const BUILT_IN = 'pinset-ipfs-node'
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

/** Runs one of `NODE_COMMANDS`, if the caller may read its paths. @throws {NotImplementedError} when the built-in node does not have it. */
export async function passOn(
  ipfs: IpfsRpc,
  route: RouteDefinition,
  call: Call,
  context: EndpointContext,
): Promise<ApiResponse> {
  const isMfs = commandOf(route) === 'files/stat' && call.scope !== 'admin'
  const isChecked = route.scope === 'read' && (isMfs || call.onlyOwner !== undefined)
  const response = await (isChecked ? readChecked(ipfs, route, call, context) : askNode(ipfs, call, context))
  if (response.status !== 404 || response.headers['server'] !== BUILT_IN) return toResponse(response)
  await text(response.bytes)
  throw absentCommand((call.raw.url ?? '').slice(API_PATH.length).split('?')[0] ?? '')
}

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
  const body = onlyOwner === undefined ? chunks : withinQuota(cluster, onlyOwner, chunks, { signal })
  return await ipfs.call({ command, headers: pick(headers, [...BODY_HEADERS, ...CLIENT_HEADERS]), body, signal })
}

/**
 * Sends a command that reads content to the node, if the caller may read each path. The node gets only the arguments that were checked, and no body.
 *
 * @throws {NotFoundError} for a path outside of the pins of `onlyOwner`.
 * @throws {ForbiddenError} for a path of MFS, which has the private files of the node's operator.
 */
async function readChecked(
  ipfs: IpfsRpc,
  route: RouteDefinition,
  call: Call,
  context: EndpointContext,
): Promise<IpfsResponse> {
  const { raw, headers, onlyOwner: owner, signal } = call
  checkCommandPath(raw.url)
  const name = commandOf(route)
  const query = searchOf(call)
  query.delete('arg')
  for (const path of await argumentsOf(call, context)) {
    if (name === 'files/stat' && !path.startsWith('/ipfs/'))
      throw new ForbiddenError('only an administrator may read the files of MFS; give a path such as /ipfs/CID/photos')
    const [root = '', ...names] = path.replace(/^\/ip(?:fs|ld)\//u, '').split('/')
    if (root === '' || names.includes('..'))
      throw new InvalidRequestError('you may read only paths below a CID; give a path such as /ipfs/CID/photos')
    const cid = cidFromText(root)
    const isOneBlock = name.startsWith('block/') && names.length === 0
    if (owner !== undefined && !(await isReadable({ cluster: context.cluster, owner }, cid, { isOneBlock, signal })))
      throw notOwn(cid)
    query.append('arg', path)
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
