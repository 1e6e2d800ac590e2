/** Transports within one process, for tests. Only the network is simulated. It has no secrets and no relays. */
import { InvalidRequestError, type Logger, type PeerId, silentLogger } from '@pinset/interface'
import { setImmediate as nextTurn, setTimeout as wait } from 'node:timers/promises'

import { DEFAULT_LIMITS } from '../limits.ts'
import type { Link, Network, NetworkHandler, PeerAddress } from '../network/network.ts'
import { type NetworkTransportInit, Transport } from '../transport.ts'
import { memoryAddress, MemoryLink } from './memory-link.ts'
import { createPlainSigner } from './plain-signer.ts'

const STALL_POLL_MS = 20

/**
 * After a cut, both sides see a closed connection. During a stall they see nothing: data and closes arrive when the
 * stall ends.
 */
export class MemoryTransports {
  readonly #online = new Map<PeerId, NetworkHandler>()
  /** Both ends of each connection that `heal` can bring back. */
  readonly #links = new Set<MemoryLink>()
  readonly #cuts = new Set<string>()
  readonly #stalls = new Set<string>()

  createTransport(
    peerId: PeerId,
    {
      logger = silentLogger,
      electionTimeoutMs = 1000,
      ...init
    }: Partial<NetworkTransportInit & { logger: Logger }> = {},
  ): Transport {
    const network = this.#createNetwork(peerId, init.limits?.dialTimeoutMs ?? DEFAULT_LIMITS.dialTimeoutMs)
    return new Transport({ network, logger }, { ...init, electionTimeoutMs })
  }

  /** Hold all data between two peers back until `heal`. The peers see no error. */
  stall(a: PeerId, b: PeerId): void {
    this.#stalls.add(pairKey(a, b))
    for (const link of this.#between(a, b)) link.isStalled = true
  }

  /**
   * Lose all data on the present connections between two peers. The peers see no error. New connections are not
   * affected.
   */
  abandon(a: PeerId, b: PeerId): void {
    for (const link of this.#between(a, b)) {
      link.isStalled = true
      this.#links.delete(link)
    }
  }

  /** Close all connections between two peers, and prevent new ones until `heal`. */
  cut(a: PeerId, b: PeerId): void {
    this.#cuts.add(pairKey(a, b))
    for (const link of this.#between(a, b)) link.close()
  }

  /** Cut the connections to all present peers. */
  isolate(peer: PeerId): void {
    for (const other of this.#online.keys()) {
      if (other !== peer) this.cut(peer, other)
    }
  }

  /** End cuts and stalls between two peers, of one peer, or all of them. */
  heal(...peers: readonly PeerId[]): void {
    for (const faults of [this.#cuts, this.#stalls]) {
      for (const key of faults) {
        if (peers.every((peer) => key.split(' ').includes(peer))) faults.delete(key)
      }
    }
    for (const link of this.#between(...peers)) {
      link.isStalled = false
      link.deliver()
    }
  }

  #between(...peers: readonly PeerId[]): readonly MemoryLink[] {
    for (const link of this.#links) {
      if (link.isClosed) this.#links.delete(link)
    }
    return [...this.#links].filter((link) =>
      peers.every((peer) => [link.remotePeer, link.other.remotePeer].includes(peer)),
    )
  }

  #createNetwork(localPeer: PeerId, timeoutMs: number): Network {
    let own: NetworkHandler | undefined
    return {
      localPeer,
      signer: createPlainSigner(localPeer),
      start: async (handler) => {
        if (this.#online.has(localPeer)) throw new InvalidRequestError(`${localPeer} is on the network already`)
        own = handler
        this.#online.set(localPeer, own)
      },
      // The transport has closed its links.
      stop: async () => void (this.#online.get(localPeer) === own && this.#online.delete(localPeer)),
      dial: (peer, _addresses, stopping) =>
        this.#dial(localPeer, peer, AbortSignal.any([stopping, AbortSignal.timeout(timeoutMs)])),
      dialRelayed: () => Promise.reject(new Error('this network has no relays')),
      discover: () => null,
      parseAddress,
      setSecrets: () => false,
      listenAddresses: () => [memoryAddress(localPeer)],
    }
  }

  async #dial(from: PeerId, to: PeerId, signal: AbortSignal): Promise<Link> {
    await nextTurn()
    signal.throwIfAborted()
    while (this.#stalls.has(pairKey(from, to))) await wait(STALL_POLL_MS, undefined, { signal })
    const [dialer, listener] = [this.#online.get(from), this.#online.get(to)]
    if (!dialer || !listener || this.#cuts.has(pairKey(from, to))) throw new Error(`nobody listens at /memory/${to}`)
    const [here, there] = [new MemoryLink(dialer, to, true), new MemoryLink(listener, from, false)]
    here.other = there
    there.other = here
    this.#links.add(here).add(there)
    listener.onLink(there)
    dialer.onLink(here)
    return here
  }
}

function pairKey(a: PeerId, b: PeerId): string {
  return a < b ? `${a} ${b}` : `${b} ${a}`
}

function parseAddress(text: string): PeerAddress {
  const [, peerId] = /\/p2p\/([^/]+)$/.exec(text.trim()) ?? []
  if (peerId !== undefined) return { peerId: peerId as PeerId, address: text.trim() }
  throw new InvalidRequestError(`"${text}" is not an address of a peer: its /p2p/<peer id> part is missing`)
}
