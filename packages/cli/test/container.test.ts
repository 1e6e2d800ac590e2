import { newConfigFile, writeConfigFile } from '@pinset/config'
import { LockedError } from '@pinset/interface'
import { mkdtempSync, readdirSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'

import { runCommand } from '../../../test/support/peers/index.ts'
import { actAsPeer } from './cli-fixture.ts'

const directory = mkdtempSync(join(tmpdir(), 'pinset-container-'))
const env = { PINSET_CONTAINER: 'true', PINSET_PATH: directory }

afterAll(() => rmSync(directory, { recursive: true }))

function expectContainerAdvice({ code, stderr }: { readonly code: number; readonly stderr: string }): void {
  expect(code).toBe(1)
  expect(stderr).toContain('container')
  expect(stderr).not.toMatch(/pinset (?:up|down)\b/u)
}

describe('a command in a container', () => {
  it.each(['id', 'daemon', 'join', 'logs', 'restart', 'service', 'stop'])('%s names the container', async (word) => {
    expectContainerAdvice(await runCommand([word], { env }))
  })

  it.each(['down', 'up', 'up --force'])('%s leaves a running peer alone', async (line) => {
    await using _ = await actAsPeer(directory, 'http://127.0.0.1:1')
    const files = readdirSync(directory)

    expectContainerAdvice(await runCommand(line.split(' '), { env }))
    expect(readdirSync(directory)).toEqual(files)
  })

  it('advises no restart for a setting that the image overrides', async () => {
    const ofImage = { ...env, PINSET_API_GATEWAY: '0.0.0.0:9098' }
    await writeConfigFile(newConfigFile(join(directory, 'config.json'), {}))
    await using _ = await actAsPeer(directory, 'http://127.0.0.1:1')

    const { stderr } = await runCommand(['config', 'api.gateway', 'off'], { env: ofImage })
    expect(stderr).toContain('change this variable')
    expect(stderr).not.toContain('Restart')
  })

  it('says how to run if it needs a stopped peer', async () => {
    const peer = { recoverCluster: () => Promise.reject(new LockedError('the peer is already running')) }
    expectContainerAdvice(await runCommand(['cluster', 'recover'], { env, peer }))
  })
})
