/** Starts the IPFS node and its API. */
import type { Libp2p } from '@libp2p/interface'
import { chmod, rm } from 'node:fs/promises'
import type { Server } from 'node:http'
import { isIP, BlockList } from 'node:net'

import { openNode } from './node.ts'
import type { NodeComponents } from './node.ts'
import { clusterCommands } from './rpc/commands/cluster-commands.ts'
import { importCommands } from './rpc/commands/import-commands.ts'
import { nodeCommands } from './rpc/commands/node-commands.ts'
import { pinCommands } from './rpc/commands/pin-commands.ts'
import { createRpcServer } from './rpc/server.ts'
import type { NodeSettings } from './settings.ts'

export interface RunningNode {
  /** The path of the Unix socket, or a URL. */
  readonly api: string
  /** The libp2p id of the node. */
  readonly id: string
  readonly libp2p: Libp2p
  close(): Promise<void>
}

const LOOPBACK = new BlockList()
LOOPBACK.addSubnet('127.0.0.0', 8, 'ipv4')
LOOPBACK.addAddress('::1', 'ipv6')

export async function serve(components: NodeComponents, settings: NodeSettings): Promise<RunningNode> {
  const address = parseApiAddress(settings.api)
  const node = await openNode(components, settings)
  const stopping = new AbortController()
  const commands = new Map(
    Object.entries({
      ...pinCommands(node),
      ...importCommands(node),
      ...nodeCommands(node),
      ...clusterCommands(node),
    }),
  )
  const server = await createRpcServer(commands, stopping.signal)
  const close = async (): Promise<void> => {
    stopping.abort(new Error('the IPFS node is stopping'))
    server.close()
    server.closeAllConnections()
    await node.close()
  }
  try {
    const api = await listen(server, address)
    return { api, id: node.libp2p.peerId.toString(), libp2p: node.libp2p, close }
  } catch (err) {
    await close()
    throw err
  }
}

type ApiAddress = { readonly path: string } | { readonly host: string; readonly port: number }

/** Everybody who can call the API controls the node. So the API listens only on loopback addresses. */
function parseApiAddress(api: string): ApiAddress {
  const match = /^(?:\[(.+)\]|([\d.]+)):(\d+)$/.exec(api)
  if (match === null) return { path: api }
  const host = match[1] ?? match[2] ?? ''
  const isLoopback = isIP(host) !== 0 && LOOPBACK.check(host, isIP(host) === 6 ? 'ipv6' : 'ipv4')
  if (!isLoopback) throw new Error(`the API of the IPFS node cannot listen on ${host}; use 127.0.0.1 or a Unix socket`)
  return { host, port: Number(match[3]) }
}

async function listen(server: Server, address: ApiAddress): Promise<string> {
  const listening = Promise.withResolvers<void>()
  server.once('error', listening.reject)
  if ('path' in address) {
    // A killed process may have left the socket. No other process uses it, because this process has the lock.
    await rm(address.path, { force: true })
    const umask = process.umask(0o177)
    server.listen(address.path, listening.resolve)
    process.umask(umask)
    await listening.promise
    await chmod(address.path, 0o600)
    return address.path
  }
  server.listen(address, listening.resolve)
  await listening.promise
  const bound = server.address()
  const port = typeof bound === 'object' && bound !== null ? bound.port : address.port
  return `http://${address.host.includes(':') ? `[${address.host}]` : address.host}:${port}`
}
