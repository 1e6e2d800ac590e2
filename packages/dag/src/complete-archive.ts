/**
 * Checks that a streamed archive is complete. An archive has no announced length, and a proxy can end a broken response without an error. So only the
 * content can tell.
 */
import { CarBlockIterator } from '@ipld/car'
import { reader } from 'it-reader'
import type { CID } from 'multiformats/cid'
import { identity } from 'multiformats/hashes/identity'

import { CidSet } from './cid-set.ts'
import { blockLinks } from './links.ts'

type Chunks = AsyncIterable<Uint8Array>

const TAR_RECORD_BYTES = 512
const TAR_READ_BYTES = 1 << 16
const MAX_PAX_BYTES = 1 << 20

/**
 * Passes on a CAR file (https://ipld.io/specs/transport/car/carv1/) in which each block comes once, after a block that links to it. Does not check hashes.
 * Cannot notice missing blocks below a block that `blockLinks` cannot decode.
 *
 * @param toError - makes the error that is thrown if the file ends before its DAG is complete. Errors of `chunks` are thrown unchanged.
 */
export function checkCarIsComplete(chunks: Chunks, toError: (cause: unknown) => Error): AsyncGenerator<Uint8Array> {
  return passOn(chunks, readCar, toError)
}

/**
 * Passes on a tar archive (POSIX.1-2001, pax format).
 *
 * @param toError - makes the error that is thrown if the end-of-archive records are missing. Errors of `chunks` are thrown unchanged.
 */
export function checkTarIsComplete(chunks: Chunks, toError: (cause: unknown) => Error): AsyncGenerator<Uint8Array> {
  return passOn(chunks, readTar, toError)
}

/** @param read - reads the archive, yields after each step, and throws if the archive is incomplete. */
async function* passOn(
  chunks: Chunks,
  read: (chunks: Chunks) => AsyncIterable<void>,
  toError: (cause: unknown) => Error,
): AsyncGenerator<Uint8Array> {
  const received: Uint8Array[] = []
  let failure: { readonly error: unknown } | undefined
  const source = (async function* (): AsyncGenerator<Uint8Array> {
    try {
      for await (const chunk of chunks) {
        received.push(chunk)
        yield chunk
      }
    } catch (error) {
      failure = { error }
      throw error
    }
  })()
  try {
    for await (const _ of read(source)) yield* received.splice(0)
    for await (const _ of source) yield* received.splice(0)
    yield* received
  } catch (cause) {
    throw failure === undefined ? toError(cause) : failure.error
  } finally {
    await source.return(undefined)
  }
}

async function* readCar(chunks: Chunks): AsyncGenerator<void> {
  const linked = new CidSet()
  let missing = 0
  const expect = (cids: readonly CID[]): void => {
    for (const cid of cids) {
      if (!linked.add(cid)) continue
      // An identity CID contains its block, so an archive may leave the block out.
      if (cid.multihash.code === identity.code) expect(knownLinks(cid, cid.multihash.digest))
      else missing += 1
    }
  }
  const car = await CarBlockIterator.fromIterable(chunks)
  expect(await car.getRoots())
  for await (const { cid, bytes } of car) {
    const wasLinked = !linked.add(cid)
    if (wasLinked && cid.multihash.code !== identity.code) missing -= 1
    expect(knownLinks(cid, bytes))
    yield
  }
  if (missing > 0) throw new Error('blocks of the DAG are missing')
}

function knownLinks(cid: CID, bytes: Uint8Array): readonly CID[] {
  try {
    return blockLinks(cid, bytes)
  } catch {
    return [] // Kubo decodes more blocks than Pinset, and these must stay downloadable
  }
}

/** it-tar does not check that an archive is complete. */
async function* readTar(chunks: Chunks): AsyncGenerator<void> {
  const input = reader(chunks)
  const read = async (length: number): Promise<Buffer> => {
    const { done, value } = await input.next(length)
    if (done === true) throw new Error('the end of the archive is missing')
    const bytes = value.subarray()
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  }
  /** An extended header can give the size of the next entry. */
  let paxSize: number | undefined
  for (let header = await read(TAR_RECORD_BYTES); header.some(Boolean); header = await read(TAR_RECORD_BYTES)) {
    const size = paxSize ?? Number.parseInt(header.toString('latin1', 124, 136), 8)
    let left = Math.ceil(size / TAR_RECORD_BYTES) * TAR_RECORD_BYTES
    paxSize = undefined
    if (header.toString('latin1', 156, 157) === 'x' && left <= MAX_PAX_BYTES) paxSize = sizeInPax(await read(left))
    else
      for (; left > 0; left -= TAR_READ_BYTES) {
        await read(Math.min(left, TAR_READ_BYTES))
        yield
      }
    yield
  }
  await read(TAR_RECORD_BYTES)
}

/** Each record is `LENGTH KEY=VALUE\n`. */
function sizeInPax(records: Buffer): number | undefined {
  for (let rest = records.toString('latin1'); Number.parseInt(rest) > 0; rest = rest.slice(Number.parseInt(rest))) {
    const [, size] = /^\d+ size=(\d+)\n/u.exec(rest) ?? []
    if (size !== undefined) return Number(size)
  }
  return undefined
}
