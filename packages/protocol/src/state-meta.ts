import * as z from 'zod'

import { pinset as pb } from '../generated/messages.js'
import { createCodec } from './codec.ts'
import { bytes, hash, int, refuse } from './fields.ts'

/** The format of `StateMeta`, on disk and in snapshots. */
export const stateMeta = createCodec(
  'meta data of the state',
  pb.StateMeta,
  z
    .object({
      appliedIndex: int(),
      appliedTerm: int(),
      head: hash,
      digest: hash,
      membership: bytes(),
      membershipIndex: int(),
      committedTimeMs: int(),
      operationVersion: int({ max: 0xffff_ffff }),
    })
    .check((context) => {
      const { appliedIndex, appliedTerm, membershipIndex } = context.value
      if (appliedIndex > 0 && appliedTerm === 0) refuse(context, `0 at index ${appliedIndex}`, 'appliedTerm')
      if (membershipIndex > appliedIndex) {
        refuse(context, `${membershipIndex} is above the applied index ${appliedIndex}`, 'membershipIndex')
      }
    }),
)
