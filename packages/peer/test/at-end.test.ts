import { messageOf } from '@pinset/interface'
import { describe, expect, it } from 'vitest'

import { atEnd } from '../src/at-end.ts'
import { explainUnwritable } from '../src/repo/data-directory.ts'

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
