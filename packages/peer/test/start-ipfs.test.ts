import { silentLogger } from '@pinset/interface'
import { type Owned, stopAll } from '@pinset/replica/internal'
import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { describe, expect, it } from 'vitest'

import { isWindows } from '../../../test/support/tools.ts'
import { chooseSocket } from '../src/start-ipfs.ts'

describe('chooseSocket()', () => {
  const longPath = `/${'long'.repeat(30)}`

  it('chooses a new named pipe on Windows, and makes no file', () => {
    const owned: Owned = []
    const pipe = chooseSocket(longPath, owned, 'win32')
    expect(pipe.replace(/[\da-f-]{36}$/u, 'ID')).toBe(String.raw`\\.\pipe\pinset-ID`)
    expect(chooseSocket(longPath, owned, 'win32')).not.toBe(pipe)
    expect(owned).toEqual([])
  })

  it.skipIf(isWindows)(
    'chooses a file in the directory elsewhere, or a temporary file if that path is too long',
    async () => {
      const owned: Owned = []
      expect(chooseSocket('/data/ipfs', owned, 'linux')).toBe('/data/ipfs/api')
      const folder = dirname(chooseSocket(longPath, owned, 'darwin'))
      expect(existsSync(folder)).toBe(true)
      await stopAll(owned, silentLogger)
      expect(existsSync(folder)).toBe(false)
    },
  )
})
