/** Passes the commands that Pinset does not implement on to the Kubo of the peer, as streams in both directions. */
import { InvalidRequestError, type IpfsResponse, type IpfsRpc } from '@pinset/interface'
import { Readable } from 'node:stream'

import type { ApiResponse, Call } from '../endpoint.ts'
import { type BodyCall, bodyChunks } from '../upload/body-chunks.ts'
import { absentCommand } from './absent-commands.ts'
import { API_PATH } from './commands.ts'
import { readSearch } from './options.ts'

/** The node needs these headers to read the request, and to refuse web pages. It must not see any credentials. */
const BODY_HEADERS = ['content-type', 'content-length', 'content-disposition']
const CLIENT_HEADERS = ['origin', 'referer', 'user-agent']
/**
 * These headers of a response belong to the connection between the peer and the node. `cache-control` is dropped
 * because the node does not know that the request needed a token.
 */
const DROPPED_HEADERS = new Set([
  'cache-control',
  'connection',
  'keep-alive',
  'transfer-encoding',
  'upgrade',
  'proxy-authenticate',
])

/**
 * Sends the request as it is. Only plain paths pass, which the router and Kubo read alike. So a request cannot reach
 * another command than the one that was checked.
 *
 * @throws {InvalidRequestError} when the path is not plain.
 * @throws {NotImplementedError} when there is no Kubo.
 */
export async function passOn(kubo: IpfsRpc | undefined, call: BodyCall): Promise<ApiResponse> {
  const { url = '' } = call.raw
  if (!/^(?:\/[a-z\d-]+)+(?:\?|$)/u.test(url)) {
    throw new InvalidRequestError('this is not the path of a command; write arguments as ?arg=…')
  }

  const command = url.slice(API_PATH.length)
  if (kubo === undefined) throw absentCommand(command.split('?')[0] ?? '')

  const headers = pick(call.headers, [...BODY_HEADERS, ...CLIENT_HEADERS])
  return toResponse(await kubo.call({ command, headers, body: bodyChunks(call), signal: call.signal }))
}

/** Sends a command whose arguments the proxy has read already. Kubo gets them in the URL, and no body. */
export async function passOnPaths(
  kubo: IpfsRpc,
  name: string,
  paths: readonly string[],
  call: BodyCall,
): Promise<ApiResponse> {
  const query = readSearch(call)
  query.delete('arg')
  for (const path of paths) query.append('arg', path)

  const command = `${name}?${query.toString()}`
  const headers = pick(call.headers, CLIENT_HEADERS)
  return toResponse(await kubo.call({ command, headers, body: Readable.from([]), signal: call.signal }))
}

function pick(headers: Call['headers'], names: readonly string[]): Record<string, string> {
  return Object.fromEntries(names.filter((name) => headers[name]).map((name) => [name, String(headers[name])]))
}

/** The response of the node, for the client. */
function toResponse({ status, headers, bytes, trailers }: IpfsResponse): ApiResponse {
  const kept = Object.entries(headers).filter(([name]) => !DROPPED_HEADERS.has(name))
  return { kind: 'bytes', status, headers: Object.fromEntries(kept), chunks: bytes, trailers }
}
