import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { afterEach, expect, it } from 'vitest'

const SOURCE = pathToFileURL(join(import.meta.dirname, '..', 'src', 'blockstore', 'block-files.ts')).href
const directory = mkdtempSync(join(tmpdir(), 'pinset-block-files-'))
afterEach(() => rmSync(directory, { recursive: true }))

it('a block that does not fit on the disk is an error and leaves no incomplete file', () => {
  const program = `
    const { BlockFiles } = await import(${JSON.stringify(SOURCE)})
    const files = new BlockFiles(${JSON.stringify(directory)})
    await files.open()
    const outcome = await files.write('aabb', new Uint8Array(1 << 20)).then(() => 'written', (err) => err.code)
    console.log(outcome, await files.size('aabb'))`
  // The limit is 300 KiB or 600 KiB, because the unit depends on the shell.
  const limited = ['-c', 'ulimit -f 600 && exec "$0" --input-type=module -e "$1"', process.execPath, program]
  expect(execFileSync('sh', limited, { encoding: 'utf8' })).toBe('EFBIG undefined\n')
})
