import { spawn } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

import { isWindows } from '../../../test/support/tools.ts'
import { lockDirectory } from '../../storage/src/lock.ts'
import { stopPeer } from '../src/connection/stop-peer.ts'

const MODULE = new URL('../src/connection/stop-peer.ts', import.meta.url)

/** Starts a process, and names it in `run.json`. */
function start(script: string) {
  const directory = mkdtempSync(join(tmpdir(), 'pinset-stop-'))
  const args = ['-C', 'pinset-source', '--input-type=module', '-e', `setInterval(() => {}, 1000); ${script}`, directory]
  const child = spawn(process.execPath, args, { stdio: 'ignore' })
  writeFileSync(join(directory, 'run.json'), JSON.stringify({ pid: child.pid, api: '' }))
  onTestFinished(() => {
    child.kill()
    rmSync(directory, { recursive: true })
  })
  return { directory, child }
}

describe('stopPeer', () => {
  it('waits until the process has ended by itself, and can be repeated', async ({ signal }) => {
    const { directory, child } = start(`
      const { waitForStop } = await import(${JSON.stringify(MODULE)})
      await waitForStop(process.argv[1], new AbortController())
      process.exit(7)`)
    expect([await stopPeer(directory, { signal }), await stopPeer(directory, { signal })]).toEqual([true, false])
    await expect.poll(() => child.exitCode).toBe(7)
  })

  it('sees from the lock that another program has the process id of a crashed peer', async () => {
    const { directory, child } = start('')
    const lock = await lockDirectory(directory)
    await expect(stopPeer(directory, { signal: AbortSignal.timeout(200) })).rejects.toThrow('aborted')
    await lock.release()
    expect(await stopPeer(directory, { signal: AbortSignal.timeout(200) })).toBe(false)
    expect([child.exitCode, child.signalCode]).toEqual([null, null])
    expect(readdirSync(directory)).toEqual(['lock', 'lock.sqlite', 'run.json'])
  })

  it.skipIf(isWindows)('does not write through a link', async () => {
    const { directory, child } = start('')
    const other = join(directory, 'other')
    writeFileSync(other, 'text')
    symlinkSync(other, join(directory, `stop-${child.pid}`))
    await expect(stopPeer(directory, { signal: AbortSignal.abort() })).rejects.toThrow('aborted')
    expect(readFileSync(other, 'utf8')).toBe('text')
  })
})
