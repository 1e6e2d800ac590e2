/**
 * A restore or a recovery begins a new epoch, and each new epoch is on hold until somebody resumes it.
 *
 * The table records the end of a hold, not its beginning. So no crash, snapshot or second restore can lose a hold.
 */
import type { DatabaseIdentity } from '@pinset/interface'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import type { Table } from '@pinset/replica'
import * as z from 'zod'

import type { Extension, ExtensionHost } from './extension.ts'

const FIRST_EPOCH = 1

const codec = createCodec(
  'resumed epoch',
  pb.ResumedEpoch,
  z.object({ clusterId: field.text({ max: 64 }).nullable(), epoch: field.int() }),
)
type ResumedEpoch = ValueOf<typeof codec>

/** One row, with the empty key. It is synced, because a peer serves some content after a crash without a leader. */
const RESUMED: Table<ResumedEpoch> = { name: 'resumed', inMemory: true, sync: true, ...codec }

/** Its command resumes an epoch. A program without this extension is never on hold. */
export const HOLD_EXTENSION: Extension<ResumedEpoch> = {
  name: 'hold',
  tables: [RESUMED],
  codec,
  apply(resumed, { rows }) {
    rows.set(RESUMED, '', resumed)
    return { kind: 'done' }
  },
}

export function isEpochOnHold({ clusterId, epoch }: DatabaseIdentity, state: Pick<ExtensionHost, 'all'>): boolean {
  if (epoch <= FIRST_EPOCH) return false

  const resumed = state.all(RESUMED).get('')
  return resumed?.epoch !== epoch || resumed.clusterId !== clusterId
}
