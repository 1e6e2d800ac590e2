/** Compares, changes and reads the settings of names. */
import {
  ADMIN_OWNER,
  type NameSettings,
  NO_SETTINGS,
  type OwnedName,
  type PinsetView,
  UNNAMED,
} from '@pinset/interface'

import { withFactors } from '../pin.ts'

/** Options that may become settings. */
export type NameSettingsChange = { readonly [Key in keyof NameSettings]?: NameSettings[Key] | undefined }

const FIELDS = ['visibility', 'keep', 'source', 'replicationFactorMin', 'replicationFactorMax', 'renamedFrom'] as const

/** A key for maps. No owner contains the NUL character. */
export function nameKey({
  owner = ADMIN_OWNER,
  name,
}: {
  readonly owner?: string | undefined
  readonly name: string
}): string {
  return `${owner}\0${name}`
}

/** Whether all settings are equal. Undefined counts as `NO_SETTINGS`. */
export function haveSameSettings(a: NameSettings = NO_SETTINGS, b: NameSettings = NO_SETTINGS): boolean {
  return FIELDS.every((field) => a[field] === b[field])
}

/** The settings with the given values. Undefined: nothing is chosen, so the name needs no row. */
export function withSettings(settings: NameSettings | undefined, given: NameSettingsChange): NameSettings | undefined {
  const present = settings ?? NO_SETTINGS
  const { visibility = present.visibility, keep = present.keep, source = present.source } = given
  const next = { visibility, keep, source, ...withFactors(present, given) }
  return haveSameSettings(next, NO_SETTINGS) ? undefined : next
}

/**
 * The settings that a list of pins may export or import: all except the visibility `public`. A list must not decide
 * that later uploads become public.
 */
export function listedSettings(settings: NameSettings | undefined): NameSettings | undefined {
  if (settings === undefined) return undefined
  return withSettings(undefined, { ...settings, visibility: settings.visibility === 'private' ? 'private' : undefined })
}

/** The settings of these names, by `nameKey`. */
export async function findSettings(view: PinsetView, names: readonly OwnedName[]): Promise<Map<string, NameSettings>> {
  const named = names.filter(({ name }) => name !== UNNAMED)
  const all = await view.settings(named)

  const found = new Map<string, NameSettings>()
  for (const [at, name] of named.entries()) {
    const settings = all[at]
    if (settings !== undefined) found.set(nameKey(name), settings)
  }
  return found
}
