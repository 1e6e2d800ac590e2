/** What the tests of several commands need. */
import { spawnSync } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import process from 'node:process'

import { LOCAL_TOKEN, type Ran, runCommand, type RunOptions } from '../../../test/support/peers/index.ts'
import { isRoot } from '../../../test/support/tools.ts'
import { lockDirectory } from '../../storage/src/lock.ts'

const NOBODY = 65_534

/** Runs commands with an API of a shared cluster, as an administrator. */
export function against(api: {
  readonly url: string
}): (argv: readonly string[], options?: RunOptions) => Promise<Ran> {
  return (argv, options = {}) =>
    runCommand(argv, { ...options, env: { PINSET_API: api.url, PINSET_TOKEN: LOCAL_TOKEN, ...options.env } })
}

/** Makes this process the running peer of a data directory, until the result is disposed. */
export async function actAsPeer(directory: string, api: string): Promise<AsyncDisposable> {
  const lock = await lockDirectory(directory)
  await writeFile(join(directory, 'local.token'), `${LOCAL_TOKEN}\n`)
  await writeFile(join(directory, 'run.json'), JSON.stringify({ pid: process.pid, api }))
  return { [Symbol.asyncDispose]: () => lock.release() }
}

/**
 * Runs a test as a user for whom the permissions of files count, with an empty directory of this user. Root becomes
 * `nobody` meanwhile.
 *
 * `nobody` may be unable to read the repository and the temporary directory of root. So the test must not load files
 * from there.
 *
 * @param needed - `nobody` gets these directories.
 */
export async function withoutRoot(
  test: (directory: string) => Promise<void>,
  needed: readonly string[] = [],
): Promise<void> {
  await using stack = new AsyncDisposableStack()
  if (isRoot) {
    for (const path of needed) spawnSync('chown', ['-R', String(NOBODY), path])
    process.seteuid?.(NOBODY)
    stack.defer(() => process.seteuid?.(0))
  }
  const directory = await mkdtemp(join(isRoot ? '/tmp' : tmpdir(), 'pinset-user-'))
  stack.defer(() => rm(directory, { recursive: true }))
  await test(directory)
}

/** Replaces each time by a text of the same width. */
export function withoutTimes(text: string): string {
  return text.replaceAll(/\d{4}-\d\d-\d\d([ T])\d\d:\d\d:\d\d/gu, 'YYYY-MM-DD$1hh:mm:ss')
}
