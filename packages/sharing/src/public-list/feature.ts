/**
 * The list of public pins, from which volunteers keep copies. It needs no table and no route, because it is stored as
 * the versions of a name. `ipns` runs its builder while the list is published, and `follows` reads the lists of others.
 */
import { LIST_NAME } from '@pinset/endpoints'

import type { Feature } from '../feature.ts'
import { LIST_ROOT_KEY } from './list-paths.ts'

export const PUBLIC_LIST_FEATURE: Feature = {
  create: () => ({
    isGenerated: ({ metadata }) => LIST_ROOT_KEY in metadata,
    generatedNames: () => [LIST_NAME],
  }),
}
