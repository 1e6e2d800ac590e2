import { LockedError } from '@pinset/interface'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFile } from 'node:fs/promises'
import { describe, expect, it, onTestFinished } from 'vitest'

import { lockDirectory } from '../src/lock.ts'
import { temporaryDirectory } from './support/storages.ts'

const LOCK_FILE = new URL('../src/lock.ts', import.meta.url)

/** Another process locks the directory until it is killed. */
async function owner(directory: string) {
  const script = `
    const { lockDirectory } = await import(${JSON.stringify(LOCK_FILE)})
    await lockDirectory(${JSON.stringify(directory)}).then(() => console.log('held'), (err) => console.log(err.name))
    setInterval(() => {}, 1000)`
  const child = spawn(process.execPath, ['-C', 'pinset-source', '--input-type=module', '-e', script], {
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  onTestFinished(() => void child.kill('SIGKILL'))
  const [line] = (await once(child.stdout, 'data')) as [Buffer]
  return { child, said: line.toString().trim() }
}

describe('lockDirectory', () => {
  it('lockDirectory() refuses while another process has the lock, and names this process', async () => {
    const directory = await temporaryDirectory()
    const { child, said } = await owner(directory)
    expect(said).toBe('held')

    const error: unknown = await lockDirectory(directory).catch((err: unknown) => err)
    expect(error).toBeInstanceOf(LockedError)
    expect((error as Error).message).toContain(directory)
    expect((error as Error).message).toContain(`process ${child.pid}`)

    child.kill('SIGKILL')
    await once(child, 'exit')
    const lock = await lockDirectory(directory)
    expect(await readFile(lock.path, 'utf8')).toBe(`${process.pid}\n`)
    await lock.release()
  })

  it('lockDirectory() refuses a second lock until the first one is released', async () => {
    const directory = await temporaryDirectory()
    const lock = await lockDirectory(`${directory}/made/here`)
    await expect(lockDirectory(`${directory}/made/here`)).rejects.toBeInstanceOf(LockedError)
    expect((await owner(`${directory}/made/here`)).said).toBe('LockedError')
    await lock.release()
    await lock.release()
    expect((await owner(`${directory}/made/here`)).said).toBe('held')
  })
})
