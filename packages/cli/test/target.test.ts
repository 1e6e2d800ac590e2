import { execFile } from 'node:child_process'
import { join } from 'node:path'
import process from 'node:process'
import { promisify } from 'node:util'
import { describe, expect, it } from 'vitest'

import { checkAbility, isRoot } from '../../../test/support/tools.ts'

const TARGET = join(import.meta.dirname, '..', 'src', 'connection', 'target.ts')

describe('target.ts', () => {
  // In a container, a user may have no entry in /etc/passwd. Only root can become such a user.
  const canChangeUser = checkAbility('a user without a home directory', isRoot, 'needs root')

  it.skipIf(!canChangeUser)('names the options to use if the user has no home directory', async () => {
    const code = `
      import { dataDirectoryOf } from ${JSON.stringify(TARGET)}
      delete process.env.HOME
      process.setuid(54321)
      try { dataDirectoryOf({}, {}) } catch (error) { console.log(error.message) }`
    const args = ['--input-type=module', '--conditions=pinset-source', '--eval', code]
    const { stdout } = await promisify(execFile)(process.execPath, args)

    expect(stdout).toBe('you have no home directory; name the data directory with --data DIR or PINSET_PATH\n')
  })
})
