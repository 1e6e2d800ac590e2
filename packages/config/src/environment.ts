/** Settings in environment variables: `PINSET_API_LISTEN` is `api.listen`. An empty variable counts as missing. */
import { InvalidRequestError } from '@pinset/interface'
import { hidePassword } from '@pinset/model'

import { nearest } from './nearest.ts'
import { ALL_SETTINGS, type NamedSetting } from './settings.ts'

export type Environment = Readonly<Record<string, string | undefined>>

/** Variables that are not settings of a peer. `pinset` reads them. */
export const OTHER_VARIABLES: Readonly<Record<string, string>> = {
  PINSET_PATH: 'The data directory, like `--data`.',
  PINSET_API: 'The URL of the API that commands use, like `--api`.',
  PINSET_TOKEN: 'The token for this API.',
  PINSET_LOG: 'What `pinset start` logs: `debug`, `info`, `warn`, `error` or `silent`.',
  PINSET_JOIN: 'The invitation for `pinset up` and `pinset init`.',
  PINSET_PEERS: 'The machines of the cluster for `pinset start`, like `--peers`.',
  PINSET_SECRET: 'The prepared secret for `pinset start --peers`.',
  PINSET_SECRET_FILE: 'A file with this secret, like `--secret`.',
  PINSET_CONTAINER: '`true` in the image. Then only the container runtime starts and stops the peer.',
}
/** Set by `bin/pinset.js`. */
const INTERNAL_VARIABLES = new Set(['PINSET_NODE'])

/** Kubernetes sets such variables for a service with the name `pinset`. */
const OF_KUBERNETES = /_(?:SERVICE_(?:HOST|PORT(?:_\w+)?)|PORT(?:_\d+_(?:TCP|UDP)(?:_\w+)?)?)$/u

/**
 * Reads a setting from its variable.
 *
 * @returns undefined if the variable is not set.
 * @throws {InvalidRequestError} when its value is wrong.
 */
export function valueInEnvironment(setting: NamedSetting, env: Environment): unknown {
  const text = env[setting.variable]
  if (text === undefined || text === '') return undefined

  const value = setting.fromText(text)
  if (setting.accepts(value)) return value
  throw new InvalidRequestError(
    `the environment variable ${setting.variable} is ${JSON.stringify(hidePassword(text).slice(0, 80))}, but must be ${setting.values}; write it like ${setting.variable}=${setting.example}`,
  )
}

/** The variables that are settings of a peer, without passwords. */
export function settingVariables(env: Environment): Environment {
  const set = ALL_SETTINGS.filter(({ variable }) => env[variable])
  return Object.fromEntries(set.map(({ variable }) => [variable, hidePassword(env[variable] ?? '')]))
}

/** @returns a sentence for each variable that looks like a setting, and is none. */
export function unknownVariables(env: Environment): readonly string[] {
  const known = [...ALL_SETTINGS.map(({ variable }) => variable), ...Object.keys(OTHER_VARIABLES)]
  return Object.keys(env)
    .filter((name) => name.startsWith('PINSET_') && !OF_KUBERNETES.test(name))
    .filter((name) => !known.includes(name) && !INTERNAL_VARIABLES.has(name))
    .map((name) => {
      const similar = nearest(name, known)
      const advice = similar === undefined ? '; `pinset config` lists them' : `. Do you mean ${similar}?`
      return `The environment variable ${name} has no effect, because there is no such setting${advice}`
    })
}
