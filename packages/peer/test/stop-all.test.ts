import { messageOf, silentLogger } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { explainUnwritable } from '../src/repo/data-directory.ts'
import { atEnd, stopAll } from '../src/stop-all.ts'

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

describe('atEnd', () => {
  it('does not hide the first error if the clean-up fails too', async () => {
    const write = async (): Promise<void> => {
      await using _ = atEnd(() => Promise.reject(new Error('cannot clean up')))
      throw Object.assign(new Error('cannot write'), { code: 'EROFS' })
    }
    const error = await write().catch((err: unknown) => err)
    expect(messageOf(error)).toBe('cannot write')
    expect(messageOf(explainUnwritable('data', error))).toContain('the file system is read-only')
  })
})
