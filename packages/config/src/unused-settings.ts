/** Settings that have no effect because of other settings. They are valid, so people can change one at a time. */
import { isOpenAddress } from './api-address.ts'
import type { ConfigFile } from './config-file.ts'
import { settingValues, toConfig } from './effective-config.ts'
import type { Environment } from './environment.ts'
import { OFF } from './setting.ts'
import type { Config } from './settings.ts'

interface Rule {
  readonly names: readonly string[]
  readonly applies: (config: Config) => boolean
  readonly reason: string
}

const RULES: readonly Rule[] = [
  {
    names: ['ipfs.listen', 'ipfs.routing', 'ipfs.dht', 'ipfs.announcePins', 'ipfs.deleteRemovedAfter'],
    applies: ({ ipfs }) => ipfs.api !== undefined,
    reason: 'the IPFS node at ipfs.api has its own settings',
  },
  { names: ['ipfs.authFile'], applies: ({ ipfs }) => ipfs.api === undefined, reason: 'ipfs.api is not set' },
  {
    names: ['api.hostNames'],
    applies: (config) => config.api.requireLogin || hasOpenApi(config),
    reason: 'every program needs a token (see api.requireLogin)',
  },
  { names: ['api.gatewayHosts'], applies: ({ api }) => api.gateway === OFF, reason: 'api.gateway is off' },
  { names: ['backups.every'], applies: ({ backups }) => backups.keep === 0, reason: 'backups.keep is 0' },
]

/**
 * @returns a sentence for each setting that somebody has set, and that the peer does not use.
 * @throws {InvalidRequestError} when an environment variable is wrong.
 */
export function describeUnusedSettings(file: ConfigFile, env: Environment): readonly string[] {
  const values = settingValues(file, env)
  const config = toConfig(values)

  return values.flatMap(({ setting: { name, variable }, from }) => {
    const rule = RULES.find(({ names, applies }) => names.includes(name) && applies(config))
    if (rule === undefined || from === 'default') return []

    const remedy = from === 'file' ? `\`pinset config ${name} default\` removes it` : `it comes from ${variable}`
    return `The setting ${name} has no effect, because ${rule.reason}; ${remedy}`
  })
}

function hasOpenApi({ api }: Config): boolean {
  return [api.listen, api.ipfsProxy, api.pinningService].some(isOpenAddress)
}
