import { once } from 'node:events'
import { expect, it } from 'vitest'

import { StorageLimit } from '../src/kubo/storage-limit.ts'

it('removes a pin that Kubo has finished when the limit stops the check of its blocks', async () => {
  let isPinned = false
  const limit = new StorageLimit(async () => ({ usedBytes: 0, freeBytes: isPinned ? 0 : 1000, limit: 'its limit' }))
  const pinning = limit.pin({
    async run(signal) {
      isPinned = true
      await once(signal, 'abort')
      signal.throwIfAborted()
    },
    pinStored: async () => {},
    isPinned: async () => isPinned,
    undo: async () => {
      isPinned = false
    },
    hasFirstBlock: async () => true,
    findRefusal: async () => undefined,
  })
  await expect(pinning).rejects.toThrow(/would exceed/u)
  expect(isPinned).toBe(false)
})
