import { UnauthorizedError } from '@pinset/interface'
import { describe, expect, it, vi } from 'vitest'

import { createClient, watchCluster } from '../src/index.ts'
import { toFailure, withServer } from './client-fixture.ts'

const CID = 'bafkreifjjcie6lypi6ny7amxnfftagclbuxndqonfipmb64f2km2devei4'

function unpinned(revision: number): string {
  return `data: {"kind":"unpin","revision":${revision},"cid":"${CID}","name":""}\n\n`
}

describe('watchCluster()', () => {
  it('continues after the last change, begins anew if the peer has forgotten it, and throws when the peer refuses', async () => {
    const responses: readonly (readonly [number, string])[] = [
      [200, `data: {"kind":"begin","revision":5}\n\n${unpinned(6)}`],
      [200, `data: {"kind":"begin","revision":6}\n\n${unpinned(7)}`],
      [410, 'ERR_REVISION_GONE'],
      [200, 'data: {"kind":"begin","revision":9}\n\n'],
      [401, 'ERR_UNAUTHORIZED'],
    ]
    const asked: string[] = []
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    try {
      await withServer(
        ({ url = '' }, response) => {
          const [status, text] = responses[asked.push(url) - 1] ?? [500, '']
          response.writeHead(status, status === 200 ? {} : { 'x-pinset-error': text }).end(text)
        },
        async (url) => {
          const events = watchCluster(() => createClient({ url }))
          const seen: unknown[] = []
          const reading = async (): Promise<void> => {
            for (;;) {
              const [next] = await Promise.all([events.next(), vi.advanceTimersByTimeAsync(1000)])
              seen.push(next.value)
            }
          }
          expect(await toFailure(reading())).toBeInstanceOf(UnauthorizedError)
          expect(seen).toMatchObject([
            { kind: 'begin', revision: 5, isResumed: false },
            { kind: 'unpin', revision: 6 },
            { kind: 'lost' },
            { kind: 'begin', revision: 6, isResumed: true },
            { kind: 'unpin', revision: 7 },
            { kind: 'lost' },
            { kind: 'begin', revision: 9, isResumed: false },
            { kind: 'lost' },
          ])
          expect(asked).toEqual(['/events', '/events?after=6', '/events?after=7', '/events', '/events?after=9'])
        },
      )
    } finally {
      vi.useRealTimers()
    }
  })

  it('ends when the signal is aborted, also between two attempts', async () => {
    const stop = new AbortController()
    const events = watchCluster(() => createClient({ url: 'http://127.0.0.1:1' }), stop)
    expect((await events.next()).value).toMatchObject({ kind: 'lost' })
    const next = events.next()
    stop.abort()
    expect((await next).done).toBe(true)
  })
})
