import { spawnSync } from 'node:child_process'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir, userInfo } from 'node:os'
import { join } from 'node:path'
import { expect, it } from 'vitest'

import { hasTools } from '../../../test/tools.ts'
import { runCommand } from './cli-fixture.ts'

const hasSystemd = hasTools('systemd-analyze')

it('pinset service names this program, the user and the data directory', async () => {
  const { code, stdout } = await runCommand(['service', '--data', '/srv/all my "pins" 100%'])

  expect(code).toBe(0)
  expect(stdout).toContain(`\nUser=${userInfo().username}\n`)
  expect(stdout).toMatch(/^ExecStart=\S*node\S* \S+ start --data "\/srv\/all my \\"pins\\" 100%%"$/mu)
})

it.skipIf(!hasSystemd)('systemd accepts the unit file of pinset service without a warning', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'pinset-unit-'))
  const unit = join(directory, 'pinset.service')
  await writeFile(unit, (await runCommand(['service'])).stdout)
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', unit], { encoding: 'utf8' })
  await rm(directory, { recursive: true })

  expect({ status, stderr }).toEqual({ status: 0, stderr: '' })
})
