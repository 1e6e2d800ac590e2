import { describe, expect, it } from 'vitest'

import { UploadParts } from '../src/pool/storing/upload-parts.ts'

describe('UploadParts', () => {
  it('releases only the parts of idle uploads for a collection', async () => {
    const parts = new UploadParts(3_600_000)
    const released: string[] = []
    parts.keep('a', { roots: [], abandon() {}, release: async () => void released.push('a') })

    await parts.releaseIdle()
    expect(released).toEqual([])
    await parts.releaseIdle(0)
    expect(released).toEqual(['a'])
  })
})
