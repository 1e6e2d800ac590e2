/** Uploads and downloads over HTTP. They run in this process, so their CPU time counts for no system. */
import { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { open } from 'node:fs/promises'
import { type IncomingMessage, request, type RequestOptions } from 'node:http'

import { carHeader, carSection } from '../../packages/dag/src/index.ts'
import { cidOf, type TestPeer } from '../../test/end-to-end/harness.ts'

/**
 * @param url - of `/add` in the API of a peer, or in Kubo's RPC API.
 * @returns the CID.
 */
export async function upload(url: string, file: Blob): Promise<string> {
  const body = new FormData()
  body.append('file', file, 'upload')
  const text = await post(url, { body })
  const [, cid] = /"(?:cid|Hash)":"(\w+)"/u.exec(text) ?? []
  if (cid === undefined) throw new Error(`${url} has refused an upload: ${text}`)
  return cid
}

/**
 * Stores new small blocks on one peer, without a pin.
 *
 * @returns their CIDs.
 */
export async function storeBlocks(peer: TestPeer, length: number): Promise<string[]> {
  const texts = Array.from({ length }, () => randomUUID())
  const sections = texts.flatMap((text) => carSection({ cid: CID.parse(cidOf(text)), bytes: Buffer.from(text) }))
  const headers = { 'content-type': 'application/vnd.ipld.car' }
  await post(`${peer.runFile.api}/add`, { headers, body: Buffer.concat([carHeader([]), ...sections]) })
  return texts.map(cidOf)
}

/**
 * Pins a CID on all peers.
 *
 * @param query - more options, each after a `&`.
 */
export async function pin(peer: TestPeer, cid: string, query = ''): Promise<void> {
  await post(`${peer.runFile.api}/pins/${cid}?replication=-1${query}`)
}

/** Pins a list of CIDs on all peers, with one request. */
export async function pinList(peer: TestPeer, cids: readonly string[]): Promise<void> {
  const init = { method: 'POST', body: `${cids.join('\n')}\n`, headers: { 'content-type': 'application/octet-stream' } }
  const response = await peer.host.fetch(`${peer.runFile.api}/pins?replication=-1`, init)

  const text = await response.text()
  if (!text.includes(`"recorded":${cids.length},`)) throw new Error(`${peer.name} has refused a list: ${text}`)
}

export async function download(url: string, options: RequestOptions = {}): Promise<AsyncIterable<Buffer>> {
  const [response] = (await once(request(url, options).end(), 'response')) as [IncomingMessage]
  if (![200, 206].includes(response.statusCode ?? 0)) {
    throw new Error(`${url} has responded with ${response.statusCode}`)
  }
  return response
}

/** @throws unless the chunks are equal to this part of a file. */
export async function compareWithFile(
  chunks: AsyncIterable<Buffer>,
  path: string,
  start = 0,
  end?: number,
): Promise<void> {
  await using file = await open(path)
  let at = start
  for await (const chunk of chunks) {
    const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(chunk.length), 0, chunk.length, at)
    if (!chunk.equals(buffer.subarray(0, bytesRead))) {
      throw new Error(`a download differs from ${path} after byte ${at}`)
    }
    at += chunk.length
  }
  if (at !== (end ?? (await file.stat()).size)) throw new Error(`a download of ${path} has ended at byte ${at}`)
}

async function post(url: string, init: RequestInit = {}): Promise<string> {
  const response = await fetch(url, { method: 'POST', ...init })
  const text = await response.text()
  if (!response.ok) throw new Error(`${url} has responded with ${response.status}: ${text}`)
  return text
}
