import { blake3 } from '@noble/hashes/blake3.js'
import { describe, expect, it } from 'vitest'

import { WasmHash } from '../src/wasm/wasm-hashes.ts'

describe('WasmHash', () => {
  it('changes from JavaScript to WebAssembly by itself', async () => {
    const bytes = Buffer.from('a block')
    let slowCalls = 0
    const inJavaScript = (input: Uint8Array): Uint8Array => {
      slowCalls += 1
      return blake3(input)
    }
    const hash = new WasmHash(inJavaScript, ({ createBLAKE3 }) => createBLAKE3(256))

    const usesJavaScript = (): boolean => {
      const before = slowCalls
      expect(hash.digest(bytes)).toEqual(blake3(bytes))
      return slowCalls > before
    }
    expect(usesJavaScript()).toBe(true)
    await expect.poll(usesJavaScript, { timeout: 15_000 }).toBe(false)
  })
})
