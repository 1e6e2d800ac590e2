/**
 * The Kubos that members use or have used. A Kubo may run while its peer is off or removed. It must never pass for an
 * outsider, because it has uploads.
 */
import type { Extension, ExtensionHost } from '@pinset/consensus/internal'
import { createCodec, field } from '@pinset/protocol'
import type { Table } from '@pinset/replica'

import { pinset as pb } from '../../generated/messages.js'

/** Beyond this number, the oldest Kubo is forgotten. */
const MAX_KUBOS = 1024
const NONE: readonly string[] = []

const codec = createCodec('Kubo ids', pb.KuboIds, field.single('ids', field.list(field.text({ max: 128 }), MAX_KUBOS)))

/** One row, with the empty key. It is synced, because a node fetches after a crash before its peer has a leader. */
const KUBOS: Table<readonly string[]> = { name: 'kubos', inMemory: true, sync: true, ...codec }

/** Its command adds ids. */
export const KUBO_EXTENSION: Extension<readonly string[]> = {
  name: 'kubos',
  tables: [KUBOS],
  codec,
  apply(added, { rows }) {
    const ids = new Set([...(rows.get(KUBOS, '') ?? NONE), ...added])
    rows.set(KUBOS, '', [...ids].slice(-MAX_KUBOS))
    return { kind: 'done' }
  },
}

/** Returns the same array until the table changes. */
export function listKubos(state: Pick<ExtensionHost, 'all'>): readonly string[] {
  return state.all(KUBOS).get('') ?? NONE
}
