/**
 * The parts that a `SocketProtocol` can share with the transport: flow control, and the encoding of calls and errors.
 * They may change in any release.
 *
 * @module `@pinset/transport/internal`
 */
export { MAX_WINDOW_BYTES, MIN_WRITE_BYTES, SendWindow, type SendWindowGroup } from './network/send-window.ts'
export type { ProtocolTraffic } from './network/traffic.ts'
export { decodeResponse, encodeRequest } from './rpc/rpc-calls.ts'
export { errorToFailure, failureToError, unknownMethod } from './rpc/rpc-errors.ts'
export { decodeBody } from './rpc/rpc-server.ts'
export { startTimeLimit } from './rpc/time-limit.ts'
