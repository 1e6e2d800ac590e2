/** `pinset config`: reads and changes the settings in a data directory, also while no peer runs there. */
import {
  ALL_SETTINGS,
  type ConfigFile,
  describeUnusedSettings,
  effectiveConfig,
  type Environment,
  type NamedSetting,
  readConfigFile,
  settingValues,
  type SettingValue,
  unknownSetting,
  unknownVariables,
  valueToText,
  withSetting,
  writeConfigFile,
} from '@pinset/config'
import { messageOf } from '@pinset/interface'
import { hidePassword } from '@pinset/model'
import { join } from 'node:path'

import { CommandError } from '../command-error.ts'
import { isInContainer } from '../connection/container.ts'
import { findRunningPeer } from '../connection/target.ts'
import type { Context } from '../context.ts'
import { quoted, visible, withDataOption } from '../output/format.ts'
import type { Column } from '../output/table.ts'

const COLUMNS: readonly Column<SettingValue>[] = [
  { title: 'SETTING', least: 24, cell: ({ setting }) => setting.name },
  { title: 'VALUE', least: 20, cell: ({ value }) => valueToText(value) },
  { title: 'FROM', least: 12, cell: sourceText },
]

/**
 * Shows all settings, a group or one setting. With `text`, changes one setting.
 *
 * @param text - the new value. The word `default` removes the setting from the file.
 * @throws {CommandError} when the directory has no peer, the name is unknown, or the value does not fit.
 */
export async function config(context: Context, name: string | undefined, text: string | undefined): Promise<void> {
  const { directory, io, options } = context
  if (options.api !== undefined) {
    throw new CommandError(
      'the settings are in the data directory of the peer; name it with --data DIR, not with --api',
    )
  }

  const file = await readConfigFile(join(directory, 'config.json'))
  if (file === undefined) {
    throw new CommandError(
      `there is no peer in ${directory}; create one with \`pinset init\`, or name its directory with --data DIR`,
    )
  }

  // A service has other environment variables than this terminal.
  const running = findRunningPeer(directory)
  const env = running?.environment ?? io.env
  const setting = ALL_SETTINGS.find((each) => each.name === name)
  if (name !== undefined && text !== undefined) {
    if (setting === undefined) throw new CommandError(unknownSetting(name))
    return await change(context, { file, env, isRunning: running !== null }, setting, text)
  }

  const values = shownValues(file, env)
  if (setting !== undefined) {
    const value = values.find((each) => each.setting === setting)
    if (value !== undefined) await context.print(toJson(value), visible(valueToText(value.value)))
    return
  }

  const shown = name === undefined ? values : values.filter((each) => each.setting.name.startsWith(`${name}.`))
  if (name !== undefined && shown.length === 0) throw new CommandError(unknownSetting(name))
  await (context.json ? context.printAll(shown, toJson) : context.printTable(COLUMNS, shown))
  for (const problem of unknownVariables(env)) context.note(problem)
  noteUnused(context, file, env)
}

/** The values without passwords, because people paste this output into bug reports. */
function shownValues(file: ConfigFile, env: Environment): readonly SettingValue[] {
  const hide = (value: unknown): unknown =>
    Array.isArray(value) ? value.map(hide) : typeof value === 'string' ? hidePassword(value) : value
  return settingValues(file, env).map((each) => ({ ...each, value: hide(each.value) }))
}

function sourceText({ setting, from }: SettingValue): string {
  return { environment: setting.variable, file: 'config.json', default: 'default' }[from]
}

function toJson({ setting: { name, variable, default: usual = null }, value = null, from }: SettingValue): object {
  return { name, value, from, default: usual, variable }
}

async function change(
  context: Context,
  { file, env, isRunning }: { readonly file: ConfigFile; readonly env: Environment; readonly isRunning: boolean },
  setting: NamedSetting,
  text: string,
): Promise<void> {
  const { name, values, example: sample, variable } = setting
  const isReset = text === 'default'
  const value = isReset ? undefined : setting.fromText(text)
  if (!isReset && !setting.accepts(value)) {
    throw new CommandError(`${name} must be ${values}; for example: \`pinset config ${name} ${quoted(sample)}\``)
  }

  const changed = withSetting(file, setting, value)
  const now = shownValues(changed, env).find((each) => each.setting === setting)
  await writeConfigFile(changed)
  if (now !== undefined) await context.print(toJson(now), `${name} is ${visible(valueToText(now.value)) || 'not set'}`)
  const isOverridden = now?.from === 'environment'
  if (isOverridden) context.note(`The environment variable ${variable} wins over config.json; change this variable.`)

  try {
    effectiveConfig(changed, env)
  } catch (error) {
    return context.note(`The peer cannot start with these settings yet: ${messageOf(error)}`)
  }

  noteUnused(context, changed, env)
  if (isRunning && !isOverridden) {
    const restart = isInContainer(context.io.env)
      ? 'Restart the container to use the new value.'
      : 'Restart the peer to use the new value; for a service, run `pinset up`.'
    context.note(withDataOption(restart, context.options.data))
  }
}

function noteUnused(context: Context, file: ConfigFile, env: Environment): void {
  for (const text of describeUnusedSettings(file, env)) context.note(withDataOption(text, context.options.data))
}
