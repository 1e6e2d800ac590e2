/** The frames of a snapshot stream after the handshake. */
import { CorruptError } from '@pinset/interface'
import { choice, field, message, type ValueOf } from '@pinset/protocol'

import { entryId } from './raft-codec.ts'

const nothing = message('nothing', {})

const install = message(
  'install',
  {
    term: [1, field.uint()],
    id: [2, field.text({ min: 1, max: 768 })],
    at: [3, entryId],
    membership: [4, field.bytes()],
    membershipIndex: [5, field.uint()],
  },
  {
    check: ({ at, membershipIndex }) => {
      if (membershipIndex > at.index)
        throw new CorruptError(`membershipIndex: ${membershipIndex} is above the index ${at.index} of the snapshot`)
    },
  },
)

export const snapshotFrame = choice('a snapshot frame', {
  /** Sent during long steps, so that the other side does not give up. */
  working: [1, nothing],
  install: [2, install],
  accept: [3, message('accept', { resumeAfter: [1, field.bytes({ max: 4096 })] })],
  refuse: [4, field.note(2048), 'reason'],
  chunk: [5, message('chunk', { data: [1, field.bytes()] })],
  /** The receiver has written this number of bytes, so the sender may send as many more. */
  credit: [6, field.uint({ max: 0xffff_ffff }), 'bytes'],
  end: [7, nothing],
  received: [8, nothing],
  failed: [9, field.note(2048), 'reason'],
})
export type SnapshotFrame = ValueOf<typeof snapshotFrame>
