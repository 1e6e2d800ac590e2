/** The frames of an RPC stream after the handshake. Each method has its own codec for the body. */
import { choice, field, message, type ValueOf } from '@pinset/protocol'

const id = field.uint({ max: 0xffff_ffff })

const failure = message('failure', {
  id: [1, id],
  code: [2, field.text({ min: 1, max: 128 })],
  message: [3, field.note(8192)],
  /** Further fields of the error. */
  fields: [4, field.textMap({ maxEntries: 16, maxKeyBytes: 64, maxValueBytes: 1024 })],
})

export const rpcFrame = choice('an RPC frame', {
  request: [
    1,
    message('request', {
      id: [1, id],
      method: [2, field.text({ min: 1, max: 128 })],
      /** How long the caller waits. */
      timeoutMs: [3, field.uint({ max: 0xffff_ffff })],
      body: [4, field.bytes()],
    }),
  ],
  response: [2, message('response', { id: [1, id], body: [2, field.bytes()] })],
  failure: [3, failure],
  cancel: [4, message('cancel', { id: [1, id] })],
})
export type RpcFrame = ValueOf<typeof rpcFrame>

/** An error as it is sent. */
export type RpcFailure = Omit<ValueOf<typeof failure>, 'id'>
