import { describe, expect, it } from 'vitest'

import { checkPlace } from '../src/files/write-file.ts'

describe.runIf(process.platform === 'linux')('a target in /dev', () => {
  it.each(['/dev/null', '/dev/stdout', '/dev/fd', '/dev/unplugged-disk', '/dev/pts/no-such-terminal'])(
    'is refused: %s',
    (target) => {
      expect(() => checkPlace(target)).toThrow('is a device or a pipe')
    },
  )

  it.each(['/dev/shm', '/dev/shm/photos'])('may be a folder, or be in one: %s', (target) => {
    expect(() => checkPlace(target)).not.toThrow()
  })
})
