/**
 * On Linux, LevelDB calls fdatasync and Node.js calls fsync. So strace can tell their syncs apart, in a process that
 * believes it runs on macOS.
 */
import { spawnSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'

import { checkAbility, hasTools } from '../../../../test/support/tools.ts'
import { temporaryDirectory } from '../support/storages.ts'

const ENVIRONMENT = new URL('../../src/level/level-environment.ts', import.meta.url)
const canTrace =
  hasTools('strace') &&
  checkAbility('syncs of macOS', spawnSync('strace', ['true']).status === 0, 'strace cannot trace')

describe.runIf(canTrace)('a synced write', () => {
  it('ends after a sync of Node.js on macOS, and has only the sync of LevelDB on Linux', async () => {
    const directory = await temporaryDirectory()
    const script = `
      const { LevelEnvironment } = await import(${JSON.stringify(ENVIRONMENT)})
      const store = await new LevelEnvironment(${JSON.stringify(directory)}).open('log', { create: true })
      for (const [value, sync] of [['linux', true], ['darwin', true], ['darwin', false]]) {
        Object.defineProperty(process, 'platform', { value })
        process.chdir('.')
        await store.batch([{ kind: 'delete', key: Uint8Array.of(1) }], { sync })
      }`
    const trace = join(directory, 'trace')
    const node = [process.execPath, '-C', 'pinset-source', '--input-type=module', '-e', script]
    const { status, stderr } = spawnSync('strace', ['-f', '-o', trace, '-e', 'trace=fsync,fdatasync,chdir', ...node])
    expect(status, String(stderr)).toBe(0)
    const writes = readFileSync(trace, 'utf8').split('chdir(').slice(-3)
    expect(writes.map((calls) => calls.match(/\w+sync(?=\()/gu))).toEqual([['fdatasync'], ['fdatasync', 'fsync'], null])
  })
})
