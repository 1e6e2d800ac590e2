/** Files of random bytes, so that no node has their blocks yet. */
import { randomBytes } from 'node:crypto'
import { createReadStream, mkdirSync, readSync, writeFileSync } from 'node:fs'
import { open, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'

import { exportDag } from '../../packages/dag/src/index.ts'
import { createBuilder } from '../../packages/unixfs/src/index.ts'

export const SMALL_FILE_BYTES = 4096
const FILES_PER_FOLDER = 100
const MEBIBYTE = 2 ** 20

/** @returns `tree` */
export function writeTree(tree: string, files: number): string {
  for (let n = 0; n < files; n += 1) {
    const folder = join(tree, `${Math.floor(n / FILES_PER_FOLDER)}`)
    mkdirSync(folder, { recursive: true })
    writeFileSync(join(folder, `${n}`), randomBytes(SMALL_FILE_BYTES))
  }
  return tree
}

export function changeOneFile(tree: string): void {
  writeTree(tree, 1)
}

/** @returns `file` */
export function writeLargeFile(file: string, mebibytes: number): string {
  for (let done = 0; done < mebibytes; done += 1) {
    writeFileSync(file, randomBytes(MEBIBYTE), { flag: done === 0 ? 'w' : 'a' })
  }
  return file
}

/**
 * Writes the DAG of a file like `ipfs dag export`.
 *
 * @returns its root.
 */
export async function writeCarFile(file: string, car: string): Promise<string> {
  await using blocks = await open(`${car}.blocks`, 'w+')
  await rm(`${car}.blocks`)
  const places = new Map<string, { readonly start: number; readonly length: number }>()
  let end = 0
  const builder = createBuilder({}, ({ cid, bytes }) => {
    places.set(cid.toString(), { start: end, length: bytes.length })
    end += bytes.length
    writeFileSync(blocks.fd, bytes)
  })
  const { cid: root } = await builder.file(createReadStream(file))
  const sections = exportDag(async (cid) => {
    const { start = 0, length = 0 } = places.get(cid.toString()) ?? {}
    const bytes = Buffer.alloc(length)
    readSync(blocks.fd, bytes, 0, length, start)
    return bytes
  }, root)
  await writeFile(car, sections)
  return root.toString()
}
