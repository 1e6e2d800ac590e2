import { spawn } from 'node:child_process'
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'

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

  it('does not end another program that has the process id of a crashed peer', async () => {
    const { directory, child } = start('')
    await expect(stopPeer(directory, { signal: AbortSignal.timeout(200) })).rejects.toThrow('aborted')
    expect([child.exitCode, child.signalCode, readdirSync(directory)]).toEqual([null, null, ['run.json']])
  })
})
