/**
 * Checks that a streamed archive is complete. An archive has no announced length, and a proxy can end a broken response without an error. So only the
 * content can tell.
 */
import { CarBlockIterator } from '@ipld/car'
import type { CID } from 'multiformats/cid'

import { CidSet } from './cid-set.ts'
import { IDENTITY, isBlockOf } from './hashes.ts'
import { blockLinks } from './links.ts'

type Chunks = AsyncIterable<Uint8Array>

/**
 * Passes on a CAR file (https://ipld.io/specs/transport/car/carv1/) in which each block comes once, after a block that links to it. Checks the hashes.
 * Cannot notice missing blocks below a block that `blockLinks` cannot decode.
 *
 * @param toError - makes the error that is thrown if the file ends before its DAG is complete. Errors of `chunks` are thrown unchanged.
 * @param onDamaged - called before the error for a block with a wrong hash.
 */
export function checkCarIsComplete(
  chunks: Chunks,
  toError: (cause: unknown) => Error,
  onDamaged: (cid: CID) => void = () => {},
): AsyncGenerator<Uint8Array> {
  return passOn(chunks, (source) => readCar(source, onDamaged), toError)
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

async function* readCar(chunks: Chunks, onDamaged: (cid: CID) => void): AsyncGenerator<void> {
  const linked = new CidSet()
  let missing = 0
  const expect = (cids: readonly CID[]): void => {
    for (const cid of cids) {
      if (!linked.add(cid)) continue
      // An identity CID contains its block, so an archive may leave the block out.
      if (cid.multihash.code === IDENTITY) expect(knownLinks(cid, cid.multihash.digest))
      else missing += 1
    }
  }
  const car = await CarBlockIterator.fromIterable(chunks)
  expect(await car.getRoots())
  for await (const { cid, bytes } of car) {
    if (!isBlockOf(cid, bytes)) {
      onDamaged(cid)
      throw new Error(`block ${cid.toString()} is damaged`)
    }
    const wasLinked = !linked.add(cid)
    if (wasLinked && cid.multihash.code !== IDENTITY) missing -= 1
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
