/** `id`, `version`, `repo/stat` and `swarm/*`. */
import { peerIdFromString } from '@libp2p/peer-id'
import { multiaddrToEndpoint } from '@pinset/libp2p'

import { NodeError, toError } from '../../errors.ts'
import type { IpfsNode } from '../../node.ts'
import { parsePeerAddress } from '../../routing/peering.ts'
import type { Command } from '../command.ts'
import { value, values } from './responses.ts'

const ADDRESSES = { name: 'address', count: 'some' } as const

export function nodeCommands(node: IpfsNode): Record<string, Command> {
  const { libp2p, peering } = node
  return {
    version: {
      run: () =>
        value({
          Version: node.version,
          Commit: '',
          Repo: '1',
          System: `${process.arch}/${process.platform}`,
          Golang: '',
        }),
    },
    id: {
      fixed: { 'peerid-base': 'b58mh' },
      run: () => {
        const id = libp2p.peerId.toString()
        return value({
          ID: id,
          PublicKey: Buffer.from(node.publicKey).toString('base64'),
          Addresses: libp2p.getMultiaddrs().map(String),
          AgentVersion: `pinset-ipfs-node/${node.version}`,
          Protocols: libp2p.getProtocols().toSorted(),
        })
      },
    },
    'repo/stat': {
      options: { 'size-only': 'bool' },
      run: async ({ options }) => {
        await node.store.check()
        const { blocks, bytes, freeBytes } = await node.store.usage()
        const isSizeOnly = options.bool('size-only', false)
        return value({
          RepoSize: bytes,
          StorageMax: bytes + freeBytes,
          NumObjects: isSizeOnly ? 0 : blocks,
          RepoPath: isSizeOnly ? '' : node.directory,
          Version: isSizeOnly ? '' : 'pinset@1',
        })
      },
    },
    'swarm/connect': {
      argument: ADDRESSES,
      run: async ({ args, signal }) => {
        const results = await Promise.all(
          args.map(async (text) => {
            const { id, address } = parsePeerAddress(text)
            try {
              const endpoint = multiaddrToEndpoint(address)
              if (endpoint?.kind === 'https') await node.bitswap.gateways.connect(endpoint, signal)
              else await libp2p.dial(address, { signal })
            } catch (cause) {
              signal.throwIfAborted()
              throw new NodeError(`connect ${id.toString()} failure: ${toError(cause).message}`, { cause })
            }
            return `connect ${id.toString()} success`
          }),
        )
        return value({ Strings: results })
      },
    },
    'swarm/peers': {
      fixed: { direction: 'false', identify: 'false', latency: 'false', streams: 'false', verbose: 'false' },
      run: () => {
        const peers = libp2p
          .getConnections()
          .filter(({ status }) => status === 'open')
          .map(({ remoteAddr, remotePeer }) => ({
            Addr: remoteAddr.toString().replace(/\/p2p\/[^/]+$/, ''),
            Peer: remotePeer.toString(),
          }))
        return value({ Peers: peers.length === 0 ? null : peers })
      },
    },
    'swarm/peering/add': {
      argument: ADDRESSES,
      run: ({ args }) => {
        const targets = Map.groupBy(args.map(parsePeerAddress), ({ id }) => id.toString())
        for (const sameId of targets.values()) {
          const [first] = sameId
          if (first !== undefined)
            peering.add(
              first.id,
              sameId.map(({ address }) => address),
            )
        }
        return values(statuses(targets.keys()))
      },
    },
    'swarm/peering/ls': {
      run: () =>
        value({
          Peers: peering.list().map(({ id, addresses }) => ({
            ID: id.toString(),
            Addrs: addresses.map((address) => address.toString().replace(/\/p2p\/[^/]+$/, '')),
          })),
        }),
    },
    'swarm/peering/rm': {
      argument: { name: 'ID', count: 'some' },
      run: ({ args }) => {
        const ids = args.map((text) => peerIdFromString(text).toString())
        for (const id of ids) peering.remove(id)
        return values(statuses(ids))
      },
    },
  }
}

async function* statuses(ids: Iterable<string>): AsyncGenerator {
  for (const id of ids) yield { ID: id, Status: 'success' }
}
