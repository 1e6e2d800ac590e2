import { describe, expect, it } from 'vitest'

import { DownloadLimit } from '../src/public-gateway/download-limit.ts'

describe('DownloadLimit', () => {
  it('begins no response for visitors that disconnect in the same turn of the event loop', async () => {
    const limit = new DownloadLimit(1)
    const release = await limit.acquire(['visitor'], new AbortController().signal)
    const visitor = new AbortController()
    const leaving = limit.acquire(['visitor'], visitor.signal)
    const staying = limit.acquire(['visitor'], new AbortController().signal)
    release()
    visitor.abort(new Error('disconnected'))
    await expect(leaving).rejects.toThrow('disconnected')
    await expect(staying).resolves.toBeTypeOf('function')
  })
})
