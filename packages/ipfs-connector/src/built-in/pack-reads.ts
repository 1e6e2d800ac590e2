/**
 * Reads large blocks from the packs of the built-in node, so that their bytes pass only through this process.
 *
 * Raft's log uses the same four threads of Node.js. So a hanging disk gets only one of them, and all connectors of this
 * process share that limit. The node sends the blocks that cannot be read here in time. Only the node records damage.
 */
import { blockFrame } from '@pinset/dag'
import type { AbortOptions } from '@pinset/interface'
import { allocate, joinSmall, waitBriefly } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { type FileRange, RangeReader } from './range-reader.ts'

/** A block, and where its bytes were a moment ago. */
export interface PackedBlock extends FileRange {
  readonly cid: CID
}

const MAX_THREADS = 1
const MAX_WAIT_MS = 1_000
/** A group ends with the block that reaches this size. A slow caller keeps one group in memory. */
const GROUP_BYTES = 2 << 20

const reader = new RangeReader(MAX_THREADS)
/** The groups that are still being read after `MAX_WAIT_MS`. */
let lateGroups = 0
let lastWait: Promise<unknown> = Promise.resolve()

/**
 * Yields a block stream, only as fast as the caller takes it. Does not check hashes.
 *
 * @param askNode - gets a block stream from the node.
 */
export async function* readPacks(
  blocks: readonly PackedBlock[],
  askNode: (cids: readonly CID[]) => AsyncIterable<Uint8Array>,
  { signal }: AbortOptions = {},
): AsyncGenerator<Uint8Array> {
  for (const group of splitIntoGroups(blocks)) {
    signal?.throwIfAborted()
    const read = await readGroup(group)
    yield* read === undefined ? askNode(group.map(({ cid }) => cid)) : joinSmall(read.flatMap(blockFrame))
  }
}

/** Resolves when the running reads have ended or are late. Then they cannot keep `process.exit` waiting. */
export async function settlePackReads(): Promise<void> {
  await lastWait
}

/** Undefined if the disk fails or is slow, or if compaction has moved a block. */
async function readGroup(group: readonly PackedBlock[]): Promise<readonly Uint8Array[] | undefined> {
  if (lateGroups > 0) return undefined

  const reading = Promise.allSettled(group.map((block) => reader.read(block, allocate(block.length))))
  const waiting = waitBriefly(reading, MAX_WAIT_MS).then((hasEnded) => {
    if (!hasEnded) void watchLateGroup(reading)
    return hasEnded
  })
  lastWait = waiting
  if (!(await waiting)) return undefined

  const blocks = (await reading).flatMap((result) => (result.status === 'fulfilled' ? [result.value] : []))
  const isComplete = group.every(({ length }, at) => blocks[at]?.length === length)
  return isComplete ? blocks : undefined
}

async function watchLateGroup(reading: Promise<unknown>): Promise<void> {
  lateGroups += 1
  if (lateGroups === 1) process.on('exit', killProcess)

  await reading

  lateGroups -= 1
  if (lateGroups === 0) process.off('exit', killProcess)
}

/** `process.exit` waits for all file operations, so the process would stay for as long as the disk hangs. */
function killProcess(): void {
  process.kill(process.pid, 'SIGKILL')
}

function* splitIntoGroups(blocks: readonly PackedBlock[]): Generator<readonly PackedBlock[]> {
  let group: PackedBlock[] = []
  let groupBytes = 0

  for (const block of blocks) {
    group.push(block)
    groupBytes += block.length
    if (groupBytes < GROUP_BYTES) continue

    yield group
    group = []
    groupBytes = 0
  }

  if (group.length > 0) yield group
}
