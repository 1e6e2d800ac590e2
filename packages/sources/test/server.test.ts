import { setImmediate } from 'node:timers/promises'
import { afterEach, describe, expect, it, vi } from 'vitest'

import { Server } from '../src/services/server.ts'
import { serve } from './web-server.ts'

const DAY_MS = 86_400_000
const { signal } = new AbortController()

afterEach(() => void vi.useRealTimers())

describe('a long list', () => {
  it('may take days, if its reader is slow', async () => {
    vi.useFakeTimers({ toFake: ['performance'] })
    using source = await serve(() => new Uint8Array(4 << 20))

    let bytes = 0
    for await (const chunk of new Server(source.url, { signal }).stream('GET')) {
      bytes += chunk.length
      vi.advanceTimersByTime(DAY_MS)
    }
    expect(bytes).toBe(4 << 20)
  })

  it('fails if its source sends almost nothing', async () => {
    vi.useFakeTimers({ toFake: ['performance'] })
    const rest = Promise.withResolvers<string>()
    using source = await serve((_url, _request, response) => {
      response.write('first')
      return rest.promise
    })
    const chunks = new Server(source.url, { signal }).stream('GET')
    await chunks.next()

    const next = chunks.next()
    await setImmediate()
    vi.advanceTimersByTime(DAY_MS)
    rest.resolve('second')
    await expect(next).rejects.toThrow('needs more than')
  })
})
