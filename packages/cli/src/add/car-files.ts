/** `pinset add --format car`. All files go into one request, because a DAG may be spread over several of them. */
import type { AddedRoot, ClientAddOptions } from '@pinset/client'
import { readCar, splitCar } from '@pinset/dag'
import { countText, sumBy } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'
import { closeSync, createReadStream, fstatSync, openSync, statSync } from 'node:fs'
import { basename } from 'node:path'

import { CommandError } from '../command-error.ts'
import type { Context } from '../context.ts'
import { cannotRead } from '../files/read-files.ts'
import { transferReporter } from '../views/progress.ts'
import { pinRoots } from './block-sender.ts'
import type { Uploaded } from './uploader.ts'

const READ_BYTES = 1 << 20

/**
 * Uploads CAR files, and returns their pinned roots.
 *
 * @param optionsOf - the options for the pin of this file.
 * @param storedBytes - the size of the last versions, whose blocks the files may repeat.
 * @throws {CommandError} when a file cannot be read, or no file names a root.
 */
export async function uploadCarFiles(
  context: Context,
  paths: readonly string[],
  optionsOf: (path: string) => ClientAddOptions,
  storedBytes: number,
): Promise<Uploaded> {
  const { client } = context
  const totalBytes = sumBy(paths, sizeOf)
  const report = transferReporter(context, 'adding')
  let bytes = 0

  const contentOf = async function* (path: string): AsyncGenerator<Uint8Array> {
    try {
      for await (const piece of createReadStream(path, { highWaterMark: READ_BYTES }) as AsyncIterable<Buffer>) {
        bytes += piece.byteLength
        report(bytes, totalBytes)
        yield piece
      }
    } catch (error) {
      throw cannotRead(path, error)
    }
  }

  const files = paths.map((path) => ({ path: basename(path), content: contentOf(path) }))
  const options = optionsOf(paths[0] ?? '')
  // One request has one name for its pins. If the names differ, each file gets its own request afterwards.
  const pinsLater = options.noPin !== true && paths.some((path) => optionsOf(path).pin?.name !== options.pin?.name)
  const expectedBytes = Math.max(0, totalBytes - storedBytes)
  const uploadId = randomUUID()
  const asPart = (pinsLater || options.noPin === true) && { noPin: true, uploadId }

  const added = await client.add(files, { ...options, ...asPart, format: 'car', expectedBytes })
  if (added.length === 0) {
    throw new CommandError('nothing was pinned, because no file names a root; add all parts with one command')
  }
  noteUnlinked(context, added[0])

  const roots = pinsLater ? await pinEachFile(context, paths, optionsOf, added[0]?.dagBytes ?? 0) : added
  return {
    roots,
    files: paths.length,
    bytes,
    unreadable: 0,
    changed: 0,
    originals: { listBlocks: () => listBlocks(paths) },
  }
}

/** Reads the files again. A pipe cannot repeat its blocks. */
async function* listBlocks(paths: readonly string[]): AsyncGenerator<CID> {
  for (const path of paths.filter((each) => statSync(each).isFile())) {
    await using file = createReadStream(path, { highWaterMark: READ_BYTES })
    for await (const { cid } of (await readCar(file)).blocks) yield cid
  }
}

/** Makes one version of each stored file. A file without roots, or with those of an earlier file, is only a part. */
async function pinEachFile(
  { client }: Context,
  paths: readonly string[],
  optionsOf: (path: string) => ClientAddOptions,
  dagBytes: number,
): Promise<AddedRoot[]> {
  const versions = new Map<string, AddedRoot>()
  for (const path of paths) {
    const roots = await readRoots(path)
    if (roots.length === 0 || versions.has(roots.join())) continue

    const pinned = await pinRoots(client, roots, optionsOf(path))
    versions.set(roots.join(), { ...pinned, path: basename(path), dagBytes })
  }
  return [...versions.values()]
}

async function readRoots(path: string): Promise<readonly CID[]> {
  await using file = createReadStream(path)
  return (await splitCar(file, (problem) => new CommandError(`${path} ${problem}`))).roots
}

function noteUnlinked(context: Context, { droppedBlocks = 0, uncheckedBlocks = 0 }: Partial<AddedRoot> = {}): void {
  const advice = 'to keep everything, name all roots in the CAR file, or add the file itself without --format car'
  if (droppedBlocks > 0) {
    context.note(
      `warning: ${countText(droppedBlocks, 'block is', 'blocks are')} not kept, because the roots of the CAR file do not contain ${droppedBlocks === 1 ? 'it' : 'them'}; ${advice}`,
    )
  }
  if (uncheckedBlocks > 0) {
    context.note(
      `the cluster keeps only blocks that a root links to, and could not check this for ${countText(uncheckedBlocks, 'block')}`,
    )
  }
}

/** @throws {CommandError} when the file cannot be read. */
function sizeOf(path: string): number {
  let stats
  try {
    const fd = openSync(path, 'r')
    stats = fstatSync(fd)
    closeSync(fd)
  } catch (error) {
    throw new CommandError(`${cannotRead(path, error).message}; nothing was added`, { cause: error })
  }

  if (stats.isDirectory()) throw new CommandError(`${path} is a directory; give the CAR files in it`)
  return stats.size
}
