/** Starts the HTTP APIs of a peer: one for each address in the `api` part of `config.json`. */
import {
  type Api,
  type ApiComponents,
  type ApiInit,
  ApiListenError,
  createApi,
  createGateway,
  createIpfsProxy,
  createPinningService,
  createWaitingApi,
  type StartWait,
} from '@pinset/api'
import { apiAddress, type Config, DEFAULT_GATEWAY, isOpenAddress, OFF } from '@pinset/config'
import { pageDirectory } from '@pinset/dashboard'
import { isLoopback } from '@pinset/model'
import type { Owned } from '@pinset/replica/internal'
import { hostname, networkInterfaces } from 'node:os'
import { resolve } from 'node:path'

import type { Peer } from './create-peer.ts'
import type { PeerOptions } from './peer-options.ts'
import { type ApiName, recallPort, rememberPort } from './repo/ports-file.ts'

/** A missing URL means that the peer does not have this API. */
export interface ApiUrls {
  readonly api: string
  readonly ipfsProxy?: string
  readonly pinningService?: string
  readonly gateway?: string
}

type ListenOptions = Pick<PeerOptions, 'directory' | 'config' | 'logger'> & { readonly owned: Owned }
type StartOptions = ListenOptions & { readonly peer: Peer }

type UserApiName = Exclude<ApiName, 'gateway'>

/**
 * @returns `local`: the URLs for programs on this machine. `api`: the URL of the API for all others, if they can reach
 *   it.
 */
export async function startApis(options: StartOptions): Promise<{ readonly api: string; readonly local: ApiUrls }> {
  const { peer, config, logger, owned } = options
  const { listen, ipfsProxy, pinningService, gateway, hostNames, cors, maxRequestsPerSecond } = config.api
  const common = {
    requireLogin: requiresLogin(config.api),
    maxRequestsPerSecond,
    hostNames: [hostname(), ...hostNames],
    corsOrigins: cors.origins,
    linkUrl: () => config.api.linkUrl?.replace(/\/+$/u, '') ?? peer.gateway.url ?? '',
  }

  const create = (name: UserApiName, init: ApiInit): Api => {
    const onResponse: ApiComponents['onResponse'] = (request) => peer.counters.responded(name, request)
    const { cluster, ipfs, features } = peer
    const settings = { ...common, ...init }
    switch (name) {
      case 'api':
        return createApi(
          { cluster, featureRoutes: features.routes, logger, onResponse },
          { ...settings, page: pageDirectory },
        )
      case 'ipfsProxy':
        return createIpfsProxy({ cluster, ipfs, logger, onResponse }, settings)
      case 'pinningService':
        return createPinningService({ cluster, logger, onResponse }, settings)
    }
  }

  const start = async (name: UserApiName, address: string): Promise<string> => {
    const { host, port: wanted } = apiAddress(address)
    // On loopback, the proxy has no TLS, because the command `ipfs` and the clients of IPFS Cluster's proxy use none.
    const tls = name === 'ipfsProxy' && isLoopback(host) ? null : findTlsFiles(options)
    const url = await listenOn(options, name, wanted, (port) => create(name, { host, port, tls }))
    if (!isLoopback(host) && tls === null) {
      logger.warn(
        'Other machines can reach an HTTP API without encryption, so anybody on the way can read the tokens. Set api.tls.cert and api.tls.key, or use a VPN',
        { listen: address },
      )
    }
    return url
  }

  const api = await start('api', listen)
  return {
    api,
    local: {
      // The certificate may be for other names than 127.0.0.1, so `pinset` on this machine uses a port without TLS.
      api: api.startsWith('https:') ? await startOne(create('api', { port: 0 }), owned) : api,
      ...(ipfsProxy === OFF ? {} : { ipfsProxy: await start('ipfsProxy', ipfsProxy) }),
      ...(pinningService === OFF ? {} : { pinningService: await start('pinningService', pinningService) }),
      ...(gateway === OFF ? {} : { gateway: await startGateway(options) }),
    },
  }
}

/**
 * Listens on the address of the REST API while the peer waits for its database or for a snapshot.
 *
 * @returns the URL for programs on this machine.
 */
export async function startWaitingApi(wait: StartWait, options: ListenOptions): Promise<string> {
  const { host, port: wanted } = apiAddress(options.config.api.listen)
  const tls = findTlsFiles(options)
  const url = await listenOn(options, 'api', wanted, (port) => createWaitingApi(wait, { host, port, tls }))
  return tls === null ? url : await startOne(createWaitingApi(wait, { port: 0 }), options.owned)
}

/** The absolute paths of the certificate and its key. Null: the peer has none. */
function findTlsFiles({ directory, config }: ListenOptions): { cert: string; key: string } | null {
  const { cert, key } = config.api.tls
  if (cert === undefined || key === undefined) return null
  return { cert: resolve(directory.path, cert), key: resolve(directory.path, key) }
}

/**
 * Whether programs on this machine need a token. All listeners lead to the same pins, so they share this decision.
 * The public gateway does not count, because it has no users.
 */
function requiresLogin({ requireLogin, listen, ipfsProxy, pinningService }: Config['api']): boolean {
  return requireLogin || [listen, ipfsProxy, pinningService].some(isOpenAddress)
}

/** @returns the URL for programs on this machine. */
async function startGateway(options: StartOptions): Promise<string> {
  const { peer, config, logger } = options
  const { gateway: address, gatewayHosts: hosts } = config.api
  const { host, port: wanted } = apiAddress(address)

  const onResponse: ApiComponents['onResponse'] = (request) => peer.counters.responded('gateway', request)
  const { features } = peer
  const components = {
    content: peer.publicContent,
    denylist: () => peer.cluster.denylist(),
    signedUrls: peer.cluster,
    findWebsite: (header: string) => features.findWebsite(header),
    routing: features.routing,
    uploadLimit: peer.uploadLimit,
    logger,
    onResponse,
  }
  const create = (port: number): Api => createGateway(components, { host, port, hosts })

  const url = await listenOn(options, 'gateway', wanted, create).catch(async (error: unknown) => {
    // Nobody has asked for the default port, so it must not stop a second peer on this machine.
    if (!(error instanceof ApiListenError) || address !== DEFAULT_GATEWAY) throw error
    const other = await listenOn(options, 'gateway', 0, create)
    logger.warn(
      'The port of the public gateway is in use, so it uses another one. Choose one with `pinset config api.gateway HOST:PORT`',
      { url: other },
    )
    return other
  })

  peer.gateway.url = ['0.0.0.0', '::'].includes(host) ? `http://${ownAddress()}:${new URL(url).port || 80}` : url
  return url
}

/**
 * For port 0, an API gets the port of its last start again, if that is free.
 *
 * @returns its URL.
 */
async function listenOn(
  options: ListenOptions,
  name: ApiName,
  port: number,
  create: (port: number) => Api,
): Promise<string> {
  const url = await startOne(create(port || (await recallPort(options.directory, name))), options.owned)
  if (port === 0) await rememberPort(options.directory, name, Number(new URL(url).port))
  return url
}

async function startOne(api: Api, owned: Owned): Promise<string> {
  owned.push(() => api.stop())
  return (await api.start()).url
}

function ownAddress(): string {
  const addresses = Object.values(networkInterfaces()).flatMap((all) => all ?? [])
  return addresses.find(({ internal, family }) => !internal && family === 'IPv4')?.address ?? hostname()
}
