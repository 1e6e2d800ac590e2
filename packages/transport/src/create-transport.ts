/** Creates the transport over libp2p. */
import type { Libp2p, PrivateKey } from '@libp2p/interface'
import { InvalidRequestError, type Logger } from '@pinset/interface'

import { SECRET_BYTES } from './keys.ts'
import { DEFAULT_LIMITS } from './limits.ts'
import { parseMultiaddr } from './multiaddrs.ts'
import { parseGroup } from './network/group.ts'
import { createLibp2pNetwork } from './network/libp2p-network.ts'
import type { Mdns } from './network/local-discovery.ts'
import { SharedNetwork } from './network/shared-network.ts'
import { type NetworkTransportInit, Transport } from './transport.ts'

/** What the transport uses. */
export interface TransportComponents {
  readonly logger: Logger
}

/** The settings of a transport. `electionTimeoutMs` must be the same as in consensus. */
export interface TransportInit extends NetworkTransportInit {
  readonly privateKey: PrivateKey
  /** Each has 32 bytes. See `setSecrets`. */
  readonly secrets: readonly Uint8Array[]
  /** Multiaddrs to listen on; port 0 takes a free one. */
  readonly listen: readonly string[]
  /**
   * Addresses to tell other peers.
   *
   * @default the addresses in `listen`
   */
  readonly announce?: readonly string[]
  /**
   * `mdns` of `@libp2p/mdns`, to search the local network while a member has no direct connection.
   *
   * @default no search
   */
  readonly mdns?: Mdns | undefined
}

/**
 * The settings of a transport on the libp2p node of a program. All members of a cluster must use this kind of
 * transport, or none.
 */
export interface SharedNodeTransportInit extends NetworkTransportInit {
  /** A started node. Its peer id and its addresses are those of the transport. `stop()` leaves it running. */
  readonly libp2p: Libp2p
  /**
   * Clusters with different group names can share the node. All members of a cluster need the same name: up to 64
   * letters, digits, `.`, `_` and `-`.
   *
   * @default 'default'
   */
  readonly group?: string
  /** Each has 32 bytes. Another peer must prove one of them before it can use a protocol of the transport. */
  readonly secrets: readonly Uint8Array[]
}

/**
 * Creates a transport. Without `libp2p`, it gets a node of its own, with TCP, noise and yamux. It neither listens nor
 * dials before `start()`.
 *
 * @example
 *   const transport = await createTransport(
 *     { logger },
 *     { privateKey, secrets: [secret], listen: ['/ip4/0.0.0.0/tcp/9096'], electionTimeoutMs: 1000 },
 *   )
 *   await transport.start(consensus.admission)
 *
 * @throws {InvalidRequestError} when an address, a secret or the name of the group is invalid.
 */
export async function createTransport(
  { logger }: TransportComponents,
  init: TransportInit | SharedNodeTransportInit,
): Promise<Transport> {
  const { secrets } = init
  if (secrets.some(({ length }) => length !== SECRET_BYTES)) {
    throw new InvalidRequestError(`a secret does not have ${SECRET_BYTES} bytes`)
  }
  const limits = { ...DEFAULT_LIMITS, ...init.limits }

  if ('libp2p' in init) {
    const network = new SharedNetwork({ libp2p: init.libp2p, group: parseGroup(init.group), secrets, limits }, logger)
    return new Transport({ network, logger }, init)
  }

  const { privateKey, mdns, advise, socketProtocol } = init
  const listen = init.listen.map((address) => parseMultiaddr(address).address)
  const announce = (init.announce ?? []).map((address) => parseMultiaddr(address).address)
  const network = await createLibp2pNetwork(
    { privateKey, secrets, listen, announce, limits, mdns, advise, socketProtocol },
    logger,
  )
  return new Transport({ network, logger }, init)
}
