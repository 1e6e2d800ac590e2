/** The bytes behind the contents of the model. */
import { CID } from 'multiformats/cid'
import { sha256 } from 'multiformats/hashes/sha2'

import { dagCbor } from '../../../packages/dag/src/codecs/ipld-codecs.ts'
import { blocksToCar, type Files, folderToCar } from '../../support/peers/index.ts'
import { type Content, partsOf } from './model.ts'

export const STORE_BYTES = 1_000_000
const FILM_BYTES = 0.52 * STORE_BYTES
/** One limit for each peer. After a restore, only the first peer is left, so its limit is that of a single peer. */
export const DISK_BYTES = [STORE_BYTES, 1_450_000, 2_400_000]
const ARCHIVE = { files: 15, fileBytes: 100_000 }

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

function createArchive(): Promise<Bytes> {
  const names = Array.from({ length: ARCHIVE.files }, (_, at) => `part-${at}`)
  const parts = Object.fromEntries(names.map((name) => [name, name.padEnd(ARCHIVE.fileBytes, '.')]))
  return createFolder({ 'index.html': 'an archive', ...parts })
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
  archive: await createArchive(),
  absent: await createFolder({ 'index.html': 'nobody uploads this page' }),
}

export const CONTENTS = Object.keys(BYTES) as readonly Content[]

export function cidOf(content: Content): string {
  return BYTES[content].cid
}

/** The blocks that the smaller contents inside of this one lack. */
export function ownBlocksOf(content: Content): readonly CID[] {
  const inner = partsOf(content).flatMap((part) => (part === content ? [] : BYTES[part].blocks))
  return BYTES[content].blocks.map(({ cid }) => cid).filter((cid) => !inner.some((block) => block.cid.equals(cid)))
}

export function findContent(cid: string): Content | undefined {
  return CONTENTS.find((content) => cidOf(content) === cid)
}
