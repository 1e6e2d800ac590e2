/** The HTTP API of a peer. */
export type { ApiInit } from './api-init.ts'
export { createApi } from './create-api.ts'
export { createIpfsProxy } from './ipfs-proxy/create-ipfs-proxy.ts'
export { createPinningService } from './pinning-service/create-pinning-service.ts'
export { ERROR_STATUS } from './failure.ts'
export { isLoopback } from './plugins/guard.ts'
export { type FinishedRequest, type Api, type ApiComponents } from './server/http-listener.ts'
export { ApiListenError } from './server/listen-error.ts'
