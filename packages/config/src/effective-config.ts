/** The settings that count: environment variables before `config.json` before defaults. */
import { InvalidRequestError } from '@pinset/interface'
import { parseDuration } from '@pinset/model'

import { type ConfigFile, valueInFile } from './config-file.ts'
import { type Environment, valueInEnvironment } from './environment.ts'
import { ALL_SETTINGS, CONFIG, type Config, type NamedSetting } from './settings.ts'

/** The value that counts for a setting, and where it comes from. */
export interface SettingValue {
  readonly setting: NamedSetting
  readonly value: unknown
  readonly from: 'environment' | 'file' | 'default'
}

/**
 * The value of every setting.
 *
 * @throws {InvalidRequestError} when an environment variable is wrong.
 */
export function settingValues(file: ConfigFile, env: Environment): readonly SettingValue[] {
  return ALL_SETTINGS.map((setting) => {
    const ofEnvironment = valueInEnvironment(setting, env)
    if (ofEnvironment !== undefined) return { setting, value: ofEnvironment, from: 'environment' }

    const ofFile = valueInFile(setting, file)
    return ofFile === undefined
      ? { setting, value: setting.default, from: 'default' }
      : { setting, value: ofFile, from: 'file' }
  })
}

/**
 * The settings for a peer.
 *
 * @throws {InvalidRequestError} when they are wrong or do not fit together.
 */
export function effectiveConfig(file: ConfigFile, env: Environment): Config {
  const config = toConfig(settingValues(file, env))
  const problem = combinationProblem(config)
  if (problem === null) return config
  throw new InvalidRequestError(`${file.path}: ${problem}; \`pinset config\` shows where each value comes from`)
}

/** Does not check whether the values fit together. */
export function toConfig(values: readonly SettingValue[]): Config {
  const config: Record<string, unknown> = {}
  for (const { setting, value } of values) {
    let group = config
    for (const name of setting.path.slice(0, -1)) {
      group[name] ??= {}
      group = group[name] as Record<string, unknown>
    }
    group[setting.path.at(-1) ?? ''] = value
  }
  return CONFIG.parse(config)
}

/** Settings that contradict each other. */
function combinationProblem({ cluster, api, ipfs, log }: Config): string | null {
  if (parseDuration(cluster.heartbeat) * 3 > parseDuration(cluster.electionTimeout)) {
    return `cluster.heartbeat (${cluster.heartbeat}) must be at most a third of cluster.electionTimeout (${cluster.electionTimeout})`
  }
  if ((api.tls.cert === undefined) !== (api.tls.key === undefined)) {
    return api.tls.cert === undefined ? 'api.tls.key needs api.tls.cert' : 'api.tls.cert needs api.tls.key'
  }
  if (log.trailingEntries * 2 > log.compactAfterEntries) {
    return 'log.trailingEntries must be at most half of log.compactAfterEntries'
  }
  if (ipfs.announcePins && ipfs.dht.length === 0) return 'ipfs.announcePins needs the address of a node in ipfs.dht'
  return null
}
