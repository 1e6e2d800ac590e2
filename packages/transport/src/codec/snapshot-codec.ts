/** The frames of a snapshot stream after the handshake. */
import { createCodec, field, pb, skipUnknownFields, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

import { entryId } from './raft-codec.ts'

const install = z
  .object({
    term: field.int(),
    id: field.text({ min: 1, max: 768 }),
    at: entryId,
    membership: field.bytes(),
    membershipIndex: field.int(),
  })
  .refine(({ at, membershipIndex }) => membershipIndex <= at.index, {
    path: ['membershipIndex'],
    error: 'is above the index of the snapshot',
  })

export const snapshotFrame = createCodec(
  'a snapshot frame',
  skipUnknownFields(pb.SnapshotFrame),
  field.oneof({
    working: field.empty,
    install,
    accept: z.object({ resumeAfter: field.bytes({ max: 4096 }) }),
    refuse: ['reason', field.note(2048)],
    chunk: z.object({ data: field.bytes() }),
    credit: ['bytes', field.int({ max: 0xffff_ffff })],
    end: field.empty,
    received: field.empty,
    failed: ['reason', field.note(2048)],
  }),
)
export type SnapshotFrame = ValueOf<typeof snapshotFrame>
