import { CorruptError, type PeerId } from '@pinset/interface'

import { field, message } from './codec/index.ts'

const peerIdField = field.id<PeerId>(/^[A-Za-z0-9_-]+$/, 128)
/** A hash, or a sum of hashes. */
const digest = field.bytes({ min: 32, max: 32 })

/** The format of `StateMeta`. */
export const stateMeta = message(
  'meta data of the state',
  {
    appliedIndex: [1, field.uint()],
    appliedTerm: [2, field.uint()],
    head: [3, digest],
    digest: [4, digest],
    membership: [5, field.bytes()],
    membershipIndex: [6, field.uint()],
    committedTimeMs: [7, field.uint()],
    operationVersion: [8, field.uint({ max: 0xffff_ffff })],
    pinCount: [9, field.uint()],
    allocatedPins: [10, field.uint()],
    allocatedPeers: [
      11,
      field.list(message('allocation', { peerId: [1, peerIdField], pins: [2, field.uint({ min: 1 })] }), 4096),
    ],
  },
  {
    check: ({ appliedIndex, appliedTerm, membershipIndex }) => {
      if (appliedIndex > 0 && appliedTerm === 0) throw new CorruptError(`appliedTerm: 0 at index ${appliedIndex}`)
      if (membershipIndex > appliedIndex)
        throw new CorruptError(`membershipIndex: ${membershipIndex} is above the applied index ${appliedIndex}`)
    },
  },
)
