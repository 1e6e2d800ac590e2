import type { IncomingMessage, ServerResponse } from 'node:http'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'

import { handleInCohorts } from '../src/server/cohorts.ts'

describe('handleInCohorts()', () => {
  it('handles each request once and in order, and leaves the thread between two cohorts', async () => {
    const handled: number[] = []
    const listener = handleInCohorts(({ url }) => handled.push(Number(url)))
    const numbers = Array.from({ length: 300 }, (_, at) => at)
    const counts: number[] = []
    for (const arriving of [numbers.slice(0, 200), numbers.slice(200, 299), [], numbers.slice(299)]) {
      for (const number of arriving) listener({ url: `${number}` } as IncomingMessage, {} as ServerResponse<never>)
      await nextTurn()
      counts.push(handled.length)
    }
    expect([counts, handled]).toEqual([[128, 256, 299, 300], numbers])
  })
})
