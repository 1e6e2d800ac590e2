/**
 * The IPFS proxy: a Kubo RPC API whose pins are the pins of the cluster. So `ipfs --api /ip4/127.0.0.1/tcp/9095 pin add
 * CID` pins in the cluster.
 */
import { type IpfsRpc } from '@pinset/interface'
import type { IncomingMessage } from 'node:http'
import { unescape } from 'node:querystring'

import type { ApiInit } from '../api-init.ts'
import type { ApiDefinition, Endpoint } from '../endpoint.ts'
import type { Failure } from '../failure.ts'
import type { Api, ApiComponents } from '../server/api.ts'
import { createServer } from '../server/create-server.ts'
import { refusedCommand } from './absent-commands.ts'
import { COMMANDS, KUBO_ROUTES, toRoute } from './commands.ts'
import { DAG_HANDLERS } from './dags.ts'
import { FILE_HANDLERS } from './files.ts'
import { NODE_HANDLERS } from './node.ts'
import { type CommandName, withKuboOptions } from './options.ts'
import { passOn } from './pass-on.ts'
import { PIN_HANDLERS } from './pins.ts'
import { createPutHandlers } from './puts.ts'
import { createReadHandlers } from './reads.ts'
import { UPLOAD_HANDLERS } from './uploads.ts'

const OTHER_COMMANDS = toRoute('*', { scope: 'list', hasNoBody: true })

/**
 * Creates the server of the setting `api.ipfsProxy`. It listens after `start()`.
 *
 * @param components.ipfs - a Kubo, for the commands that Pinset does not implement. Without it, they are refused with a
 *   reason.
 * @throws {InvalidRequestError} when the TLS certificate cannot be used.
 */
export function createIpfsProxy(
  components: ApiComponents & { readonly ipfs?: IpfsRpc | undefined },
  init?: ApiInit,
): Api {
  const { cluster, ipfs: kubo } = components
  const reads = createReadHandlers({ ...FILE_HANDLERS, ...DAG_HANDLERS }, kubo)
  const handlers = { ...PIN_HANDLERS, ...UPLOAD_HANDLERS, ...createPutHandlers(cluster), ...NODE_HANDLERS, ...reads }

  const passedOn = (route: Endpoint['route']): Endpoint => ({ route, handle: (call) => passOn(kubo, call) })
  const isForKubo = (name: CommandName): boolean => kubo !== undefined && (name === 'id' || name === 'version')
  const endpoints: readonly Endpoint[] = [
    ...(Object.keys(COMMANDS) as CommandName[]).map((name) =>
      isForKubo(name) ? passedOn(toRoute(name, COMMANDS[name])) : withKuboOptions(name, handlers),
    ),
    ...KUBO_ROUTES.map(passedOn),
    { route: OTHER_COMMANDS, handle: ({ params }) => Promise.reject(refusedCommand(String(params['*' as never]))) },
  ]

  const definition: ApiDefinition = {
    setting: 'api.ipfsProxy',
    omitsVisibility: true,
    endpoints,
    // `withKuboOptions` or Kubo checks them.
    ignoresUnknownOptions: true,
    rewriteUrl: commandUrl(endpoints),
    failure: kuboError,
  }
  return createServer(definition, components, init)
}

/** Kubo also takes the last part of the path as an argument: `pin/add/CID`. This function moves it to the query. */
function commandUrl(endpoints: readonly Endpoint[]): (request: IncomingMessage) => string {
  const commands = new Set(endpoints.map(({ route }) => route.path))
  return ({ url = '' }) => {
    const [path = '', ...rest] = url.split('?')
    // `ipfs --api-auth` sends the token in a header, and also here. It must reach neither the IPFS node nor the log.
    const options = rest.join('?').split('&')
    const query = options.filter((option) => !option.startsWith('api-auth=')).join('&')

    const end = path.lastIndexOf('/')
    const command = path.slice(0, end)
    if (!commands.has(path) && commands.has(command) && end < path.length - 1) {
      const argument = new URLSearchParams({ arg: unescape(path.slice(end + 1)) })
      return `${command}?${argument.toString()}${query === '' ? '' : `&${query}`}`
    }
    return query === '' ? path : `${path}?${query}`
  }
}

/** Codes of errors in Kubo. */
const CODES: Readonly<Record<number, number>> = { 400: 1, 403: 4 }

function kuboError({ status, message }: Failure): ReturnType<ApiDefinition['failure']> {
  // For 404, the command line of Kubo prints "Command not found" instead of the message.
  const json = { Message: message, Code: CODES[status] ?? 0, Type: 'error' }
  return { status: status === 404 ? 500 : status, json }
}
