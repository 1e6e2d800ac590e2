/** The first frame of every stream, in both directions. */
import { field, message, type ValueOf } from '@pinset/protocol'

export const helloFrame = message('the first frame', {
  protocolVersion: [1, field.uint({ min: 1 })],
  /** Null while the peer belongs to no cluster. */
  clusterId: [2, field.optional(field.text({ max: 128 }))],
  epoch: [3, field.uint()],
  storageId: [4, field.text({ max: 128 })],
  /** Release of the program, for messages to people. */
  release: [5, field.text({ max: 64 })],
  /** A new random text at each start of the process. */
  processId: [6, field.text({ max: 64 })],
})
export type Hello = ValueOf<typeof helloFrame>

export const helloResponseFrame = message('the answer to the first frame', {
  hello: [1, helloFrame],
  /** Why the stream is refused; empty when it is accepted. */
  refusal: [2, field.note(2048)],
  /** Refused because another process runs with a copy of the opener's data directory. */
  isDuplicate: [3, field.bool],
})
