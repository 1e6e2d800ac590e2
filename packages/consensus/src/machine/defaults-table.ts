/**
 * The options of pins that have none of their own. A new cluster has no row, and so has the safest values: all peers
 * keep a pin, and added content is private.
 */
import { EVERYWHERE, type PinDefaults } from '@pinset/interface'
import { createCodec, pb, type ValueOf } from '@pinset/protocol'
import type { Rows, Table } from '@pinset/replica'

import { pinDefaults } from '../codec/fields.ts'

type ChosenDefaults = ValueOf<typeof pinDefaults>

/** One row, with the empty key. It is synced, so that a crash cannot bring back the default `public`. */
export const DEFAULTS: Table<ChosenDefaults> = {
  name: 'defaults',
  inMemory: true,
  sync: true,
  ...createCodec('defaults row', pb.PinDefaults, pinDefaults),
}

export function rowToDefaults({ replication = EVERYWHERE, visibility }: ChosenDefaults = {}): PinDefaults {
  return visibility === undefined ? { replication } : { replication, visibility }
}

/** Changes only the options that the change names. */
export function changeDefaults(rows: Rows, change: ChosenDefaults): { readonly kind: 'done' } {
  const present = rows.get(DEFAULTS, '')
  rows.set(DEFAULTS, '', {
    replication: change.replication ?? present?.replication,
    visibility: change.visibility ?? present?.visibility,
  })
  return { kind: 'done' }
}
