/** Uploads and downloads over HTTP. They run in this process, so their CPU time counts for no system. */
import * as dagPb from '@ipld/dag-pb'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { hash, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { open } from 'node:fs/promises'
import { type IncomingMessage, request, type RequestOptions } from 'node:http'

import { type Block, carHeader, carSection, DAG_PB, RAW } from '../../packages/dag/src/index.ts'
import type { SpawnedPeer } from '../../test/support/processes/spawned-cluster.ts'

const BLOCKS_IN_UPLOAD = 10_000
const UNIXFS_DIRECTORY = Uint8Array.of(8, 1)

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
export async function storeBlocks(peer: SpawnedPeer, length: number): Promise<string[]> {
  const blocks = Array.from({ length }, createLeaf)
  await store(peer, blocks)
  return blocks.map(({ cid }) => cid.toString())
}

/** Like `storeBlocks`, for UnixFS folders with this number of small files. */
export async function storeFolders(peer: SpawnedPeer, length: number, files: number): Promise<string[]> {
  const folders = Array.from({ length }, () => {
    const leaves = Array.from({ length: files }, createLeaf)
    const Links = leaves.map(({ cid, bytes }, at) => ({ Name: `${at}.txt`, Hash: cid, Tsize: bytes.length }))
    const bytes = dagPb.encode(dagPb.prepare({ Data: UNIXFS_DIRECTORY, Links }))
    return { root: createBlock(DAG_PB, bytes), leaves }
  })

  await store(
    peer,
    folders.flatMap(({ root, leaves }) => [...leaves, root]),
  )
  return folders.map(({ root }) => root.cid.toString())
}

function createLeaf(): Block {
  return createBlock(RAW, Buffer.from(randomUUID()))
}

function createBlock(codec: number, bytes: Uint8Array): Block {
  return { cid: CID.createV1(codec, createDigest(0x12, hash('sha256', bytes, 'buffer'))), bytes }
}

async function store(peer: SpawnedPeer, blocks: readonly Block[]): Promise<void> {
  const headers = { 'content-type': 'application/vnd.ipld.car' }
  for (let at = 0; at < blocks.length; at += BLOCKS_IN_UPLOAD) {
    const sections = blocks.slice(at, at + BLOCKS_IN_UPLOAD).flatMap((block) => carSection(block))
    await post(`${peer.runFile.api}/add`, { headers, body: Buffer.concat([carHeader([]), ...sections]) })
  }
}

/**
 * Pins a CID on all peers.
 *
 * @param query - more options, each after a `&`.
 */
export async function pin(peer: SpawnedPeer, cid: string, query = ''): Promise<void> {
  await post(`${peer.runFile.api}/pins/${cid}?replication=-1${query}`)
}

/** Pins a list of CIDs on all peers, with one request. */
export async function pinList(peer: SpawnedPeer, cids: readonly string[]): Promise<void> {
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
