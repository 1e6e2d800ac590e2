/**
 * An HTTP client may send the files of a removed pin again. Their root is known only at the end, so they would go to
 * any member, and take the space of other removed pins there.
 */
import { type Block, carHeader, carSection, isBlockOf, readCar } from '@pinset/dag'
import { MAX_CIDS_ASKED } from '@pinset/interface'
import { sumBy } from '@pinset/model'
import { free } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { SectionReader } from './section-reader.ts'

export interface SkipOptions {
  /** Whether an upload of this size needs no space of removed content. Up to this size, all blocks pass. */
  readonly fitsUnusedSpace: (bytes: number) => Promise<boolean>
  readonly areStored: (cids: readonly CID[]) => Promise<readonly boolean[]>
  readonly arePinned: (cids: readonly CID[]) => Promise<readonly boolean[]>
  readonly onSkipped: (blocks: readonly Block[]) => Promise<void>
}

const BATCH_BYTES = 8 << 20

/** Yields the CAR sections, without those of stored blocks. */
export async function* skipStored(
  sections: AsyncIterable<Uint8Array>,
  options: SkipOptions,
): AsyncGenerator<Uint8Array> {
  using reader = new SectionReader(sections)
  yield* reader.run(options.fitsUnusedSpace)
  if (reader.hasEnded) return

  for await (const batch of readBatches(reader.run(() => true))) {
    const skipped = new Set(await selectSkipped(batch, options))
    if (skipped.size > 0) await options.onSkipped([...skipped])

    for (const block of batch) {
      if (!skipped.has(block)) yield Buffer.concat(carSection(block))
      free(block.bytes)
    }
  }
}

/**
 * Returns the blocks to leave out. A stored block without a pin may be deleted to make room for the new blocks. So it
 * is sent again, unless such blocks outweigh the new blocks of this batch.
 */
async function selectSkipped(
  batch: readonly Block[],
  { areStored, arePinned }: SkipOptions,
): Promise<readonly Block[]> {
  const found = await areStored(batch.map(({ cid }) => cid))
  // A block with a wrong hash goes on, so that the node refuses the upload.
  const stored = batch.filter(({ cid, bytes }, at) => found[at] === true && isBlockOf(cid, bytes))
  if (stored.length === 0 || stored.length === batch.length) return stored

  const hasPin = await arePinned(stored.map(({ cid }) => cid))
  const pinned = stored.filter((_, at) => hasPin[at])
  const unpinnedBytes = countBytes(stored) - countBytes(pinned)
  const newBytes = countBytes(batch) - countBytes(stored)
  return unpinnedBytes > newBytes ? stored : pinned
}

function countBytes(blocks: readonly Block[]): number {
  return sumBy(blocks, ({ bytes }) => bytes.length)
}

async function* readBatches(sections: AsyncIterable<Uint8Array>): AsyncGenerator<readonly Block[]> {
  async function* car(): AsyncGenerator<Uint8Array> {
    yield carHeader([])
    yield* sections
  }

  const batch: Block[] = []
  let bytes = 0
  try {
    for await (const block of (await readCar(car())).blocks) {
      batch.push(block)
      bytes += block.bytes.length
      if (batch.length === MAX_CIDS_ASKED || bytes >= BATCH_BYTES) {
        yield batch.splice(0)
        bytes = 0
      }
    }
  } catch (error) {
    // An interrupted upload keeps its blocks, so that it can continue.
    yield batch
    throw error
  }

  if (batch.length > 0) yield batch
}
