/** Files that somebody deletes while `pinset add` runs. */
import { execFileSync, spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import { type Ran } from '../../../test/support/peers/index.ts'
import { shareCluster } from '../../../test/support/peers/shared-cluster.ts'
import { checkAbility, isWindows } from '../../../test/support/tools.ts'
import { against } from './cli-fixture.ts'

const shared = await shareCluster()
const { records } = shared
const pinset = against(shared)
let directory: string
let tree: string
beforeEach(() => {
  directory = fs.mkdtempSync(join(tmpdir(), 'pinset-vanished-'))
  tree = join(directory, 'busy')
  fs.mkdirSync(join(tree, 'sub'), { recursive: true })
})
afterEach(() => fs.rmSync(directory, { recursive: true }))

const requests = async (): Promise<unknown[]> => [...(await records()).values()].flatMap((record) => record.requests)
const remove = (path: string): void => fs.rmSync(join(tree, path), { recursive: true, force: true })

/**
 * Adds the tree. Its folder `sub` has a file, a pipe and the entry `z`.
 *
 * @param moment - `listed`: after the list of names. `examined`: also after the look at `z`.
 */
async function addWhile(moment: 'listed' | 'examined', change: () => void): Promise<Ran> {
  fs.writeFileSync(join(tree, 'sub', 'a.jpg'), 'a.jpg')
  execFileSync('mkfifo', [join(tree, 'sub', 'pipe')])
  let next: typeof change | undefined = change
  const once = (): void => {
    next?.()
    next = undefined
  }
  // The note is about the pipe. The command examines the rest of the folder in the same turn, and opens `z` later.
  return await pinset(['add', tree], { onNote: moment === 'listed' ? once : () => queueMicrotask(once) })
}

const KINDS = {
  file: (path: string) => fs.writeFileSync(path, 'temporary'),
  link: (path: string) => fs.symlinkSync('a.jpg', path),
  folder: (path: string) => fs.mkdirSync(path),
}

describe.skipIf(isWindows)('pinset add of a folder in use', () => {
  it.each([
    ['file', 'listed', 'sub/z'],
    ['file', 'examined', 'sub/z'],
    ['link', 'examined', 'sub/z'],
    ['folder', 'examined', 'sub/z'],
    ['file', 'listed', 'sub'],
  ] as const)('names a %s that was %s when %s is deleted, and makes a complete version', async (kind, moment, path) => {
    KINDS[kind](join(tree, 'sub', 'z'))
    const ran = await addWhile(moment, () => remove(path))

    expect(ran).toMatchObject({ code: 0, stderr: expect.stringContaining('busy/sub/z: it was deleted meanwhile\n') })
    expect(ran.stderr).toContain('added 1 file, 5 B')
    expect(await requests()).toMatchObject([{ name: 'busy', isPartial: false }])
  })

  it.each(['deleted', 'replaced'])('goes on when the named folder is %s, and marks the pin', async (what) => {
    KINDS.file(join(tree, 'sub', 'z'))
    const ran = await addWhile('listed', () => {
      fs.renameSync(tree, `${tree}-old`)
      if (what === 'replaced') fs.mkdirSync(tree)
    })

    expect(ran.code).toBe(1)
    expect(ran.stderr).toContain('busy/sub/z: there is no such file or directory\n')
    expect(ran.stderr).toContain('added 1 file, 5 B')
    expect(await requests()).toMatchObject([{ name: 'busy', isPartial: true }])
  })

  it.for(['stays', 'goes'])('marks the pin when a disk is unmounted, and its mount point %s', async (what, test) => {
    const sub = join(tree, 'sub')
    const isMounted = spawnSync('mount', ['-t', 'tmpfs', 'none', sub]).status === 0
    test.skip(!checkAbility('tests with a mount', isMounted, 'they need root'))
    using _ = { [Symbol.dispose]: () => void spawnSync('umount', [sub]) }
    KINDS.file(join(sub, 'z'))
    const ran = await addWhile('listed', () => {
      execFileSync('umount', [sub])
      if (what === 'goes') remove('sub')
    })

    expect(ran.code).toBe(1)
    expect(await requests()).toMatchObject([{ name: 'busy', isPartial: true }])
  })
})
