/** Files of random bytes, so that no node has their blocks yet. */
import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'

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
  for (let done = 0; done < mebibytes; done += 1)
    writeFileSync(file, randomBytes(MEBIBYTE), { flag: done === 0 ? 'w' : 'a' })
  return file
}
