/** The HTTP API of a peer. */
export type { ApiInit } from './api-init.ts'
export { createApi } from './create-api.ts'
export { createWaitingApi, type StartWait } from './create-waiting-api.ts'
export { createIpfsProxy } from './ipfs-proxy/create-ipfs-proxy.ts'
export { createPinningService } from './pinning-service/create-pinning-service.ts'
export { createGateway } from './public-gateway/create-gateway.ts'
export { ERROR_STATUS } from './failure.ts'
export { Shares } from './limits/shares.ts'
export type { FinishedRequest } from './endpoint.ts'
export type { Api, ApiComponents } from './server/api.ts'
export { ApiListenError } from './server/listen-error.ts'

// For features.
export { done as doneResponse, json as jsonResponse, lines as linesResponse } from './endpoint.ts'
export { createRoutes, type FeatureHandlers, type FeatureRoutes } from './feature-routes.ts'
export type { NamedContent, PublicRouting, Website } from './public-gateway/ports.ts'
export { selectedOwner } from './rest/requests.ts'
