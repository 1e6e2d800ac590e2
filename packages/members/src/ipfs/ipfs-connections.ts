/**
 * Finds pairs of members whose IPFS nodes both run, but cannot connect. Each peer checks its own node, and learns the
 * results of the other members.
 *
 * A member that does not respond, or whose IPFS node is down, is a different problem and is not reported here.
 */
import {
  type Alert,
  type Dialer,
  type IpfsConnector,
  type IpfsDisconnection,
  type IpfsIdentity,
  type Logger,
  MAX_NEIGHBOURS_LISTED,
  type PeerId,
} from '@pinset/interface'
import { nameOf } from '@pinset/model'
import { Listeners } from '@pinset/resources'

import type { MemberReports } from '../reports/member-reports.ts'

/** After a start or a change of address, two nodes connect within this time. */
const GRACE_MS = 15_000

interface Node {
  readonly peerId: PeerId
  readonly name: string
  /** Of the peer. */
  readonly addresses: readonly string[]
  readonly ipfs: IpfsIdentity
}

export interface IpfsConnectionsComponents {
  readonly ipfs: Pick<IpfsConnector, 'id' | 'neighbours'>
  readonly dialer: Pick<Dialer, 'listenAddresses'>
  readonly logger: Logger
}

/** Finds pairs of members whose IPFS nodes run but cannot connect, and raises an alert for each new pair. */
export class IpfsConnections {
  readonly #components: IpfsConnectionsComponents
  readonly #self: Pick<Node, 'peerId' | 'name'>
  readonly #listeners = new Listeners<[Alert]>()
  /** Members whose node is not connected to the node of this peer, and since when. */
  #missingSinceMs: ReadonlyMap<PeerId, number> = new Map()
  #disconnections: readonly IpfsDisconnection[] = []

  constructor(components: IpfsConnectionsComponents, self: Pick<Node, 'peerId' | 'name'>) {
    this.#components = components
    this.#self = self
  }

  /** The result of the last check, for all members. */
  get all(): readonly IpfsDisconnection[] {
    return this.#disconnections
  }

  /** The part of `all` that concerns this peer. */
  get own(): readonly IpfsDisconnection[] {
    return this.#disconnections.filter(({ peerIds }) => peerIds.includes(this.#self.peerId))
  }

  /** Called once for each new disconnection. */
  onAlert(listener: (alert: Alert) => void): () => void {
    return this.#listeners.add(listener)
  }

  /**
   * Updates the list of disconnected pairs.
   *
   * @param reports - of all other members that respond.
   */
  async check(reports: MemberReports['current'], signal: AbortSignal): Promise<void> {
    const others = reports.flatMap(({ ipfs, ...report }) => (ipfs === null ? [] : { ...report, ipfs }))
    const pairs = await this.#ownPairs(others, signal)
    for (const [at, one] of others.entries()) {
      for (const other of others.slice(at + 1)) {
        if (one.ipfsDisconnected.includes(other.peerId) || other.ipfsDisconnected.includes(one.peerId)) {
          pairs.push([one, other])
        }
      }
    }

    const known = new Set(this.#disconnections.map(({ peerIds }) => peerIds.toSorted().join()))
    this.#disconnections = pairs.map((pair) => ({ peerIds: pair.map(({ peerId }) => peerId), message: explain(pair) }))
    for (const [at, { peerIds, message }] of this.#disconnections.entries()) {
      if (known.has(peerIds.toSorted().join())) continue

      this.#components.logger.warn(`Content cannot be copied: ${message}`)
      const { peerId } = (pairs[at] as Pair)[1]
      this.#listeners.emit({ peerId, triggeredMs: Date.now(), message })
    }
  }

  async #ownPairs(others: readonly Node[], signal: AbortSignal): Promise<Pair[]> {
    const { ipfs, dialer } = this.#components
    const own = await Promise.all([ipfs.id({ signal }), ipfs.neighbours({ signal })]).catch(() => null)
    // A full list may leave out connected nodes.
    if (own === null || own[1].length >= MAX_NEIGHBOURS_LISTED) {
      this.#missingSinceMs = new Map()
      return []
    }

    const [identity, neighbours] = own
    const nowMs = performance.now()
    // Two peers may share a Kubo.
    const missing = others.filter(({ ipfs: { id } }) => id !== identity.id && !neighbours.includes(id))
    this.#missingSinceMs = new Map(missing.map(({ peerId }) => [peerId, this.#missingSinceMs.get(peerId) ?? nowMs]))

    return missing
      .filter(({ peerId }) => nowMs - (this.#missingSinceMs.get(peerId) ?? nowMs) >= GRACE_MS)
      .map((other) => [{ ...this.#self, addresses: dialer.listenAddresses(), ipfs: identity }, other])
  }
}

type Pair = readonly [Node, Node]

function explain(pair: Pair): string {
  const nodes = pair.toSorted((one, other) => nameOf(one).localeCompare(nameOf(other)))
  const problem = `the IPFS nodes of ${nodes.map(nameOf).join(' and ')} cannot connect, so they cannot exchange content`
  const clusterPorts = nodes.map((node) => portText(node, node.addresses)).join(' or ')
  if (nodes.every(({ ipfs }) => ipfs.directAddresses === undefined)) {
    return `${problem}; allow several connections at a time from the other machine to ${clusterPorts}`
  }

  const ipfsPorts = nodes.map((node) => portText(node, node.ipfs.addresses)).join(' or ')
  return (
    `${problem}; check that both have the same swarm key, or none. A Kubo on another host or with address filters ` +
    `may be unable to use the port of the cluster: then open ${ipfsPorts} for the other machine`
  )
}

function portText(node: Node, addresses: readonly string[]): string {
  const port = /\/tcp\/(\d+)/u.exec(addresses.join())?.[1]
  return `${port === undefined ? 'a TCP port' : `TCP port ${port}`} of ${nameOf(node)}`
}
