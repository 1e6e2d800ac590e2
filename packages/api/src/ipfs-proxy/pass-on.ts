/** Passes commands on to the IPFS node of the peer, as streams in both directions. */
import { InvalidRequestError, type IpfsResponse, type IpfsRpc } from '@pinset/interface'

import type { ApiResponse, Call, EndpointContext } from '../endpoint.ts'
import { bodyChunks } from '../upload/body-chunks.ts'
import { API_PATH } from './commands.ts'

/** The node needs them to read the request, and to refuse web pages. It must not see the credentials of the cluster. */
const REQUEST_HEADERS = ['content-type', 'content-length', 'content-disposition', 'origin', 'referer', 'user-agent']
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
  { raw, headers, signal }: Pick<Call, 'raw' | 'headers' | 'signal'>,
  { limits }: EndpointContext,
  command = (raw.url ?? '').slice(API_PATH.length),
): Promise<IpfsResponse> {
  if (!/^(?:\/[a-z\d-]+)+(?:\?|$)/u.test(raw.url ?? ''))
    throw new InvalidRequestError('this is not the path of a command; write arguments as ?arg=…')
  const { uploadIdleMs: idleMs, maxUploadBytes: maxBytes } = limits
  return await ipfs.call({
    command,
    headers: Object.fromEntries(
      REQUEST_HEADERS.map((name) => [name, headers[name]]).filter(([, value]) => value),
    ) as Record<string, string>,
    body: bodyChunks(raw, { signal, idleMs, maxBytes }),
    signal,
  })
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
