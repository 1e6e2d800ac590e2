/** The public gateway: a port for everybody. It has no API and reads no credentials. Its components give it only public content. */
import type { IpfsContent } from '@pinset/interface'
import { fastify } from 'fastify'

import { API_DEFAULTS, type ApiInit } from '../api-init.ts'
import { type Api, type ApiComponents, appToApi, createNodeServer } from '../server/create-server.ts'

export interface GatewayComponents extends Omit<ApiComponents, 'cluster'> {
  /** Must refuse all content that is not public. */
  readonly content: Pick<IpfsContent, 'open'>
}

export function createGateway(_components: GatewayComponents, init: ApiInit & { hosts?: readonly string[] }): Api {
  const settings = { ...API_DEFAULTS, ...init }
  const app = fastify({ serverFactory: (handler) => createNodeServer(handler, settings), forceCloseConnections: true })
  return appToApi(app, settings, 'api.gateway')
}
