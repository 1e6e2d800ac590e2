/** The first frame of every stream, in both directions. */
import { createCodec, field, pb, skipUnknownFields, type ValueOf } from '@pinset/protocol'
import * as z from 'zod'

const hello = z.object({
  protocolVersion: field.int({ min: 1 }),
  clusterId: field.text({ max: 128 }).nullable(),
  epoch: field.int(),
  storageId: field.text({ max: 128 }),
  release: field.text({ max: 64 }),
  processId: field.text({ max: 64 }),
  pacesFrames: z.boolean().nullable(),
})
/** transport.proto describes the fields. */
export type Hello = ValueOf<typeof hello>

export const helloFrame = createCodec('the first frame', skipUnknownFields(pb.Hello), hello)
export const helloResponseFrame = createCodec(
  'the response to the first frame',
  skipUnknownFields(pb.HelloResponse),
  z.object({ hello, refusal: field.note(2048), isDuplicate: z.boolean() }),
)
