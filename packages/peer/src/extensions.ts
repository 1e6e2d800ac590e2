import { REMOVED_EXTENSION } from '@pinset/catalog'
import type { Extension } from '@pinset/consensus/internal'
import { KUBO_EXTENSION } from '@pinset/members'
import { DENY_EXTENSION } from '@pinset/privacy'
import { FEATURE_EXTENSIONS } from '@pinset/sharing'

import { USER_EXTENSION } from './auth/user-table.ts'

/** All that a peer replicates besides its pins. The running peer and the offline tools use this one list. */
export const EXTENSIONS: readonly Extension[] = [
  USER_EXTENSION,
  DENY_EXTENSION,
  REMOVED_EXTENSION,
  KUBO_EXTENSION,
  ...FEATURE_EXTENSIONS,
]
