/** The frames of an RPC stream after the handshake. Each method has its own codec for the body. */
import { createCodec, field, pb, sentDiagnosis, skipUnknownFields, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

const uint32 = field.int({ max: 0xffff_ffff })
const name = field.text({ min: 1, max: 128 })

export const rpcFrame = createCodec(
  'an RPC frame',
  skipUnknownFields(pb.RpcFrame),
  field.oneof({
    request: z.object({ id: uint32, method: name, timeoutMs: uint32, body: field.bytes() }),
    response: z.object({ id: uint32, body: field.bytes() }),
    failure: z.object({ id: uint32, code: name, message: field.note(8192), diagnosis: sentDiagnosis }),
    cancel: z.object({ id: uint32 }),
  }),
)
export type RpcFrame = ValueOf<typeof rpcFrame>
