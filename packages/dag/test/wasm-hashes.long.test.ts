/** Both implementations of each hash function give the digests of Kubo. */
import { parseCid } from '@pinset/model'
import { randomBytes } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'

import { hasKubo, TestKubo } from '../../../test/support/kubo/test-kubo.ts'
import { createBlake2b, createBlake3, createKeccak, type WasmHash } from '../src/wasm/wasm-hashes.ts'

/** Around the blocks of the functions, the chunks of BLAKE3, and the buffer of the library. */
const SIZES = [0, 1, 63, 64, 65, 71, 72, 127, 128, 129, 135, 136, 1024, 1025, 3073, 16_384, 16_385, 262_158, 1 << 20]
const hex = (bytes: Uint8Array): string => Buffer.from(bytes).toString('hex')

describe.skipIf(!hasKubo)('the hash functions that Node.js lacks', { timeout: 60_000 }, () => {
  let kubo: TestKubo
  beforeAll(async () => {
    kubo = await TestKubo.start()
  }, 60_000)
  afterAll(() => kubo[Symbol.asyncDispose]())

  async function askKubo(mhtype: string, bytes: Uint8Array): Promise<string> {
    const form = new FormData()
    form.append('file', new Blob([Buffer.from(bytes)]))
    const { Key } = JSON.parse(await kubo.call(`block/put?mhtype=${mhtype}`, form)) as { Key: string }
    return hex(parseCid(Key).multihash.digest)
  }

  it.each<[string, WasmHash]>([
    ['blake3', createBlake3(32)],
    ['blake3&mhlen=128', createBlake3(128)],
    ['keccak-256', createKeccak(256)],
    ['keccak-512', createKeccak(512)],
    ...[20, 21, 32, 48, 63, 64].map((length): [string, WasmHash] => [`blake2b-${8 * length}`, createBlake2b(length)]),
  ])('computes %s as Kubo does, before and after WebAssembly has loaded', async (mhtype, hash) => {
    // The blocks of a CAR file begin anywhere in their buffer.
    const blocks = SIZES.map((size) => randomBytes(size + 3).subarray(3))
    const wanted = await Array.fromAsync(blocks, (bytes) => askKubo(mhtype, bytes))

    expect(blocks.map((bytes) => hash.digest(bytes)).map(hex)).toEqual(wanted)
    await hash.load()
    expect(blocks.map((bytes) => hash.digest(bytes)).map(hex)).toEqual(wanted)
  })
})
