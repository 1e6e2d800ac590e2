/** The bytes behind the versions of a pool. */
import type { CID } from 'multiformats/cid'
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'

import { folderToCar } from '../../../support/peers/index.ts'
import type { Version } from './model.ts'

export const FILE_BYTES = 50_000
/** An inner folder is smaller than a shard, and an outer folder is larger. */
const FILES_PER_FOLDER = { inner: 4, outer: 16 }

export function pathOf(position: number): string {
  const { inner, outer } = FILES_PER_FOLDER
  return `year-${Math.floor(position / outer)}/day-${Math.floor(position / inner)}/file-${position}`
}

export function bytesOf(file: number): Buffer {
  return Buffer.alloc(FILE_BYTES, `file ${file}, `)
}

export function hashOf({ multihash }: CID): string {
  return Buffer.from(multihash.digest).toString('base64')
}

export async function buildFolder(files: readonly number[]): Promise<Pick<Version, 'blocks' | 'cid' | 'files'>> {
  const { cid, blocks } = await folderToCar(Object.fromEntries(files.map((file, at) => [pathOf(at), bytesOf(file)])))
  return { cid, files, blocks: new Map(blocks.map((block) => [hashOf(block.cid), block.bytes.length])) }
}

/** The computer of the user, with one folder for each name. */
export class Folders implements Disposable {
  readonly directory = mkdtempSync(join(tmpdir(), 'pinset-folders-'))
  readonly #written = new Map<string, readonly number[]>()
  #lastFile = 0;

  [Symbol.dispose](): void {
    rmSync(this.directory, { recursive: true })
  }

  /** The number of a file that no version has. */
  readonly createFile = (): number => {
    this.#lastFile += 1
    return this.#lastFile
  }

  /** Writes only the changed files, so that `pinset add` can use its cache. Returns the path of the folder. */
  write({ name, files }: Version): string {
    const folder = join(this.directory, name)
    const before = this.#written.get(name) ?? []
    this.#written.set(name, files)

    for (const [at, file] of files.entries()) {
      if (before[at] === file) continue
      const path = join(folder, pathOf(at))
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, bytesOf(file))
    }

    for (let at = files.length; at < before.length; at++) removeWithEmptyParents(join(folder, pathOf(at)))
    return folder
  }
}

function removeWithEmptyParents(path: string): void {
  rmSync(path, { recursive: true })
  if (readdirSync(dirname(path)).length === 0) removeWithEmptyParents(dirname(path))
}
