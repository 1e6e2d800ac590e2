/** The settings of a peer: the table of all settings, `config.json`, and environment variables. */
export { apiAddress, isOpenAddress } from './api-address.ts'
export {
  type ConfigFile,
  newConfigFile,
  readConfigFile,
  unknownSetting,
  valueInFile,
  withSetting,
  writeConfigFile,
} from './config-file.ts'
export { effectiveConfig, settingValues, type SettingValue } from './effective-config.ts'
export { type Environment, OTHER_VARIABLES, settingVariables, unknownVariables } from './environment.ts'
export { OFF, valueToText } from './setting.ts'
export { ALL_SETTINGS, type Config, DEFAULT_GATEWAY, type NamedSetting } from './settings.ts'
export { describeErrno, tryReadFile, tryReadFileSync } from './read-file.ts'
export { describeUnusedSettings } from './unused-settings.ts'
