/** The everyday commands for users who see only their own pins. `packages/peer/test/owners.test.ts` has the rules. */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, it } from 'vitest'

import { bytesOf, pinset, type RunResult, TestCluster } from './harness.ts'

it('lets two users add, list, read and remove folders with one name, and lets a third token only add', async () => {
  await using cluster = await TestCluster.of(2)
  const peer = cluster.peer(1)
  const login = async (...user: readonly string[]) => {
    const PINSET_TOKEN = (await peer.must('users', 'add', ...user)).trim()
    const env = { PINSET_API: peer.runFile.api, PINSET_TOKEN, XDG_CACHE_HOME: cluster.directoryOf('cache') }
    const run = (...args: readonly string[]): Promise<RunResult> => pinset(args, { env })
    const must = async (...args: readonly string[]): Promise<string> => {
      const { code, stdout, stderr } = await run(...args)
      expect(code, `${args.join(' ')}: ${stderr}`).toBe(0)
      return stdout
    }
    return { run, must }
  }
  const folderOf = (user: string): string => {
    const folder = join(cluster.directoryOf(user), 'public')
    mkdirSync(join(folder, 'films'), { recursive: true })
    writeFileSync(join(folder, 'films', 'film.bin'), bytesOf(user, 3_000_000))
    writeFileSync(join(folder, `${user}.txt`), `from ${user}`)
    return folder
  }
  const alice = await login('alice', '--scope', 'pin')
  const bob = await login('bob', '--scope', 'pin')
  const ci = await login('ci', '--scope', 'add', '--owner', 'alice')

  const ofAlice = (await ci.must('add', '--quieter', folderOf('alice'))).trim()
  const ofBob = (await bob.must('add', '--quieter', folderOf('bob'))).trim()
  for (const user of [alice, ci]) {
    const shown = `${await user.must('ls', '--json')}${await user.must('status', '--wait', '--json')}`
    expect([shown.includes(ofAlice), shown.includes(ofBob)]).toEqual([true, false])
  }
  expect(await alice.must('ls', 'public')).toContain('alice.txt')
  const target = cluster.directoryOf('restored')
  await alice.must('get', 'public', '--output', target)
  expect(readFileSync(join(target, 'films', 'film.bin')).equals(bytesOf('alice', 3_000_000))).toBe(true)
  const link = (await alice.must('link', 'public/alice.txt')).trim()
  expect(await (await fetch(link)).text()).toBe('from alice')

  expect((await alice.run('cat', `${ofBob}/bob.txt`)).stderr).toContain('only your own pins')
  for (const args of [
    ['cat', 'public/alice.txt'],
    ['rm', 'public'],
  ]) {
    expect((await ci.run(...args)).stderr).toContain('only the scope "add"')
  }
  await alice.must('rm', 'public')
  expect((await fetch(link)).status).toBe(403)
  expect(await bob.must('cat', 'public/bob.txt')).toBe('from bob')
})
