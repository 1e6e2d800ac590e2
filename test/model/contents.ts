/** The bytes behind the contents of the model. */
import { CID } from 'multiformats/cid'
import { sha256 } from 'multiformats/hashes/sha2'

import { dagCbor } from '../../packages/dag/src/codecs/ipld-codecs.ts'
import { blocksToCar, type Files, folderToCar } from '../peers/index.ts'
import type { Content } from './model.ts'

export const STORE_BYTES = 1_000_000
const FILM_BYTES = 0.52 * STORE_BYTES

interface Bytes extends Awaited<ReturnType<typeof folderToCar>> {
  /** Undefined: only a CAR file can have this content. */
  readonly files?: Files
}

async function createFolder(files: Files): Promise<Bytes> {
  return { ...(await folderToCar(files)), files }
}

/** The CAR file names both roots. Their version has the CID of a block that links to them. */
async function createPair(...folders: Bytes[]): Promise<Bytes> {
  const roots = folders.map(({ cid }) => CID.parse(cid))
  const blocks = folders.flatMap((folder) => folder.blocks)
  const bytes = dagCbor.encode({ type: 'pinset-roots', roots })
  const cid = CID.createV1(dagCbor.code, await sha256.digest(bytes))
  return { cid: cid.toString(), car: blocksToCar(roots, blocks), blocks: [...blocks, { cid, bytes }] }
}

const green = await createFolder({ 'index.html': 'a green page' })
const blue = await createFolder({ 'index.html': 'a blue page' })

export const BYTES: Readonly<Record<Content, Bytes>> = {
  red: await createFolder({ 'index.html': 'a red page' }),
  green,
  blue,
  album: await createFolder({ 'index.html': 'an album', 'red/index.html': 'a red page' }),
  pair: await createPair(green, blue),
  secret: await createFolder({ 'app/.env': 'PASSWORD=example', 'index.html': 'an app' }),
  empty: await createFolder({ 'index.html': '' }),
  film: await createFolder({ film: Buffer.alloc(FILM_BYTES, 'a film.....'), 'index.html': 'a film' }),
  sequel: await createFolder({ film: Buffer.alloc(FILM_BYTES, 'a sequel...'), 'index.html': 'a sequel' }),
  absent: await createFolder({ 'index.html': 'nobody uploads this page' }),
}

export const CONTENTS = Object.keys(BYTES) as readonly Content[]

export function cidOf(content: Content): string {
  return BYTES[content].cid
}

export function findContent(cid: string): Content | undefined {
  return CONTENTS.find((content) => cidOf(content) === cid)
}
