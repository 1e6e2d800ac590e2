import { messageOf } from '@pinset/interface'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'

import {
  ALL_SETTINGS,
  type Config,
  effectiveConfig,
  newConfigFile,
  readConfigFile,
  settingValues,
  withSetting,
  writeConfigFile,
} from '../src/index.ts'

let directory: string
let path: string

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'pinset-config-'))
  path = join(directory, 'config.json')
})
afterEach(() => rm(directory, { recursive: true }))

async function configOf(text: string): Promise<Config> {
  await writeFile(path, text)
  const file = await readConfigFile(path)
  return effectiveConfig(file ?? newConfigFile(path, {}), {})
}

function problemOf(text: string): Promise<string> {
  return configOf(text).then(() => 'no problem', messageOf)
}

function named(name: string): (typeof ALL_SETTINGS)[number] {
  const found = ALL_SETTINGS.find((setting) => setting.name === name)
  if (found === undefined) throw new Error(name)
  return found
}

describe('config-file.ts', () => {
  it('a missing setting has its default', async () => {
    const config = await configOf('{ "version": 2, "api": { "listen": "0.0.0.0:9094" } }')
    expect(config.api).toMatchObject({ listen: '0.0.0.0:9094', ipfsProxy: '127.0.0.1:9095', cors: { origins: [] } })
    expect(config.cluster.electionTimeout).toBe('1s')
  })

  it.each([
    ['{\n  "version": 2,\n  "name": "a"\n  "log": {}\n}', 'line 3: a comma is missing at the end of this line'],
    ['{\n  "version": 2,\n  name: "a"\n}', 'line 3: names and texts need double quotes'],
    ['{\n  "version": 2,\n  "name": nas\n}', 'line 3: names and texts need double quotes'],
    ['{\n  "version": 2,\n  "name": "nas\n}', 'line 3: a double quote is missing at the end of a text'],
    ['{ "version": 2, "log": {', 'line 1: a } is missing'],
  ])('a typing error is reported with its line: %j', async (text, problem) => {
    expect(await problemOf(text)).toBe(`${path}, ${problem}`)
  })

  it.each([
    [
      { ipfs: { concurrentPins: 0 } },
      'line 4: ipfs.concurrentPins must be a whole number from 1 to 256; write 32, for example',
    ],
    [{ api: { listen: '9094' } }, 'line 4: api.listen must be an address HOST:PORT; write "0.0.0.0:9094", for example'],
    [
      { cluster: { repinAfter: 600 } },
      'line 4: cluster.repinAfter must be a duration from 1s to 30d; write "1h", for example',
    ],
    [{ api: { hostName: [] } }, 'line 4: there is no setting "api.hostName"; do you mean "api.hostNames"?'],
    [{ colour: 'red' }, 'line 3: there is no setting "colour"; `pinset config` lists them'],
    [{ 'api.listen': '0.0.0.0:9094' }, 'line 3: write api.listen as "api": { "listen": VALUE }, without dots'],
    [{ 'api.tls.key': 'key.pem' }, 'line 3: write api.tls.key as "api": { "tls": { "key": VALUE } }, without dots'],
    [
      { api: { cors: { origins: ['http://localhost:3000/'] } } },
      'line 5: api.cors.origins must be a list of at most 32 origins without a path or a final slash',
    ],
    [
      { api: { gatewayHosts: ['example.org:80'] } },
      'line 4: api.gatewayHosts must be a list of at most 32 host names without a port',
    ],
    [{ api: { hostNames: ['nas', 7] } }, 'line 4: api.hostNames must be a list of at most 32 host names'],
    [{ api: 9094 }, 'line 3: api must have the form { "NAME": VALUE }'],
    [{ tags: { site: 'ä'.repeat(33) } }, 'line 3: tags must be at most 8 pairs NAME=VALUE, with at most 64 bytes'],
  ])('a wrong setting is reported with its line and an example: %j', async (settings, problem) => {
    expect(await problemOf(JSON.stringify({ version: 2, ...settings }, null, 2))).toContain(`${path}, ${problem}`)
  })

  it.each([
    [{ cluster: { heartbeat: '900ms' } }, 'cluster.heartbeat (900ms) must be at most a third'],
    [{ log: { compactAfterEntries: 100, trailingEntries: 60 } }, 'log.trailingEntries must be at most half'],
    [{ ipfs: { dns: ['dns.example:53'] } }, 'ipfs.dns'],
    [{ ipfs: { announcePins: true } }, 'ipfs.announcePins needs the address of a node in ipfs.dht'],
    [{ api: { tls: { cert: 'cert.pem' } } }, 'api.tls.cert needs api.tls.key'],
  ])('settings that contradict each other are refused: %j', async (settings, problem) => {
    expect(await problemOf(JSON.stringify({ version: 2, ...settings }))).toContain(problem)
  })

  it('withSetting() keeps comments and all other settings', async () => {
    await writeFile(path, '{\n  "version": 2,\n  // our backup machine\n  "name": "nas"\n}\n')
    const file = await readConfigFile(path)
    if (file === undefined) throw new Error('no file')
    const changed = withSetting(withSetting(file, named('api.listen'), '0.0.0.0:9094'), named('tags'), { site: 'a' })
    await writeConfigFile(changed)
    expect(await readFile(path, 'utf8')).toBe(
      '{\n  "version": 2,\n  // our backup machine\n  "name": "nas",\n  "api": {\n    "listen": "0.0.0.0:9094"\n  },\n  "tags": {\n    "site": "a"\n  }\n}\n',
    )
    const values = settingValues(withSetting(changed, named('name'), undefined), {})
    expect(values.find(({ setting }) => setting.name === 'name')?.from).toBe('default')
    expect(values.find(({ setting }) => setting.name === 'tags')?.from).toBe('file')
  })

  it('a file of a newer version is refused with the advice to upgrade', async () => {
    expect(await problemOf('{ "version": 3 }')).toMatch(/format 3 of a newer version.*Upgrade Pinset/u)
    expect(await problemOf('{}')).toContain('needs the line "version": 2')
  })
})
