import { describe, expect, it } from 'vitest'

import {
  ALL_SETTINGS,
  effectiveConfig,
  newConfigFile,
  settingValues,
  unknownVariables,
  valueToText,
} from '../src/index.ts'

const file = newConfigFile('config.json', { api: { listen: '127.0.0.1:7094', maxRequestsPerSecond: 5 } })

describe('environment.ts', () => {
  it('every setting can be set by its variable, as in its example', () => {
    for (const { name, variable, example, accepts, fromText } of ALL_SETTINGS) {
      const from = settingValues(file, { [variable]: example }).filter((each) => each.from === 'environment')
      expect(from, variable).toMatchObject([{ setting: { name }, value: fromText(example) }])
      expect(accepts(fromText(valueToText(fromText(example)))), name).toBe(true)
    }
  })

  it('every default is accepted', () => {
    const wrong = ALL_SETTINGS.filter((setting) => setting.default !== undefined && !setting.accepts(setting.default))
    expect(wrong).toEqual([])
  })

  it('a variable counts more than the file, and an empty one counts as missing', () => {
    const env = { PINSET_API_LISTEN: '0.0.0.0:9094', PINSET_API_MAX_REQUESTS_PER_SECOND: '' }
    expect(effectiveConfig(file, env).api).toMatchObject({ listen: '0.0.0.0:9094', maxRequestsPerSecond: 5 })
  })

  it('lists, pairs and switches have a simple form', () => {
    const config = effectiveConfig(file, {
      PINSET_CLUSTER_LISTEN: '/ip4/0.0.0.0/tcp/9096, /ip6/::/tcp/9096',
      PINSET_TAGS: 'site=berlin,rack=2',
      PINSET_API_REQUIRE_LOGIN: 'true',
      PINSET_IPFS_ROUTING: 'off',
    })
    expect(config).toMatchObject({
      tags: { site: 'berlin', rack: '2' },
      cluster: { listen: ['/ip4/0.0.0.0/tcp/9096', '/ip6/::/tcp/9096'] },
      api: { requireLogin: true },
      ipfs: { routing: [] },
    })
  })

  it.each([
    ['PINSET_API_LISTEN', '9094', 'PINSET_API_LISTEN=0.0.0.0:9094'],
    ['PINSET_TAGS', 'berlin', 'PINSET_TAGS=site=berlin,rack=2'],
    ['PINSET_IPFS_CONCURRENT_PINS', 'many', 'PINSET_IPFS_CONCURRENT_PINS=32'],
    ['PINSET_API_REQUIRE_LOGIN', 'yes', 'PINSET_API_REQUIRE_LOGIN=true'],
  ])('a wrong value names the variable and an example: %s', (variable, value, example) => {
    expect(() => effectiveConfig(file, { [variable]: value })).toThrow(`write it like ${example}`)
  })

  it('an unknown variable gets a warning with the nearest name, but those of Kubernetes do not', () => {
    const env = {
      PINSET_PORT: 'tcp://10.0.0.1:9094',
      PINSET_SERVICE_HOST: '10.0.0.1',
      PINSET_PATH: '/data',
    }
    expect(unknownVariables(env)).toEqual([])
    expect(unknownVariables({ PINSET_API_LISTN: 'x' })).toEqual([
      'The environment variable PINSET_API_LISTN has no effect, because there is no such setting. Do you mean PINSET_API_LISTEN?',
    ])
  })
})
