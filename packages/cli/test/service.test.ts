/** Independent programs read the files of the services. `test/end-to-end/installation` runs the services of systemd. */
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'

import { hasTools } from '../../../test/support/tools.ts'
import { launchdService } from '../src/service/launchd.ts'
import { systemdServices } from '../src/service/systemd.ts'
import { toStablePath } from '../src/service/this-machine.ts'
import { windowsService } from '../src/service/windows.ts'

const hasSystemd = process.platform === 'linux' && hasTools('systemd-analyze')
const hasPython = process.platform !== 'win32' && hasTools('python3')
const program = [process.execPath, 'start', '--data', '/srv/"pins" & <café> 100% $HOME']
const init = { name: 'pinset-alice', user: 'alice', home: '/home/alice', program }

function python(module: string, expression: string, input: Buffer): unknown {
  const script = `import json, sys, ${module}; data = sys.stdin.buffer.read(); print(json.dumps(${expression}))`
  return JSON.parse(execFileSync('python3', ['-c', script], { input, encoding: 'utf8' }))
}

it.skipIf(!hasSystemd).each([true, false])('systemd accepts the unit; of the system: %s', async (isSystem) => {
  const directory = await mkdtemp(join(tmpdir(), 'pinset-unit-'))
  onTestFinished(() => rm(directory, { recursive: true }))
  const text = String(systemdServices(init).find(({ needsRoot }) => needsRoot === isSystem)?.definition)
  const unit = join(directory, 'pinset.service')
  await writeFile(unit, text)

  expect(spawnSync('systemd-analyze', ['verify', unit], { encoding: 'utf8' })).toMatchObject({ status: 0, stderr: '' })
  expect(text).toContain(String.raw`"/srv/\"pins\" & <café> 100%% $$HOME"`)
  expect(text.includes('\nUser=alice\n')).toBe(isSystem)
})

it.skipIf(!hasPython)('plistlib reads the daemon of launchd', () => {
  expect(python('plistlib', 'plistlib.loads(data)', launchdService(init).definition)).toMatchObject({
    Label: 'pinset-alice',
    UserName: 'alice',
    ProgramArguments: program,
    KeepAlive: { SuccessfulExit: false },
  })
})

it.skipIf(!hasPython)('an XML parser reads the task of Windows', () => {
  const { definition } = windowsService({ ...init, home: 'C:\\Zoë & Al', program: ['C:\\a b\\node.exe', 'D:\\'] })
  const fields = '{each.tag.split("}")[1]: each.text for each in tree.fromstring(data).iter()}'
  expect(python('xml.etree.ElementTree as tree', fields, definition)).toMatchObject({
    UserId: 'alice',
    Arguments: String.raw`/d /s /c ""C:\a b\node.exe" "D:\\" 2>>"C:\Zoë & Al\AppData\Local\pinset\pinset-alice.log""`,
  })
})

it.each([
  ['Cellar/node@24/24.1.0_1', 'opt/node@24'],
  ['snap/node/10653', 'snap/node/current'],
])('a service runs the Node.js of %s from %s, which survives an upgrade', async (version, link) => {
  const root = await mkdtemp(join(tmpdir(), 'pinset-node-'))
  onTestFinished(() => rm(root, { recursive: true }))
  const node = `${root}/${version}/bin/node`
  expect(toStablePath(node)).toBe(node)
  await mkdir(join(root, link, 'bin', 'node'), { recursive: true })
  expect(toStablePath(node)).toBe(`${root}/${link}/bin/node`)
})
