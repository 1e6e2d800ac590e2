import { silentLogger } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { stopAll } from '../../src/start/stop-all.ts'

describe('stop-all.ts', () => {
  it('stopAll() stops each part once in reverse order, even after one has failed to stop', async () => {
    const stopped: string[] = []
    const errors: unknown[] = []
    const owned = [
      async () => stopped.push('lock'),
      async () => {
        stopped.push('api')
        throw new Error('it does not stop')
      },
      async () => stopped.push('run.json'),
    ]
    const logger = {
      ...silentLogger,
      error: (_: string, fields?: { readonly err?: unknown }) => void errors.push(fields?.err),
    }
    await stopAll(owned, logger)
    await stopAll(owned, logger)

    expect(stopped).toEqual(['run.json', 'api', 'lock'])
    expect(errors).toEqual([new Error('it does not stop')])
  })
})
