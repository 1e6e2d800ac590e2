/** Which connections the picture shows. */
import type { ClusterStatus, MemberConnection, PeerId } from '@pinset/interface'
import { countText, isSpare } from '@pinset/model'

export interface Edge {
  readonly peerIds: readonly PeerId[]
  /** `ipfs`: the IPFS nodes of the two machines cannot connect. The pair may have a second edge for its connection. */
  readonly kind: MemberConnection['state'] | 'ipfs'
  readonly relay?: PeerId | undefined
}

/** With more machines, the missing connections of one machine that is off would cover the picture. */
const MAX_MACHINES_WITH_ALL_CONNECTIONS = 8

/** The connections in the order in which to draw them, so that problems are on top. */
export function edgesOf({ members, connections = [], ipfsDisconnections = [] }: ClusterStatus): Edge[] {
  const connected = new Set(connections.flatMap(({ state, peerIds }) => (state === 'down' ? [] : peerIds)))
  const off = members.filter(({ reachable, peerId }) => !reachable && !connected.has(peerId))
  const leftOut = new Set(
    off
      .filter((member) => members.length > MAX_MACHINES_WITH_ALL_CONNECTIONS || isSpare(member))
      .map(({ peerId }) => peerId),
  )

  const shown = connections.filter(({ peerIds }) => !peerIds.some((peerId) => leftOut.has(peerId)))
  return [
    ...(['direct', 'relayed', 'down'] as const).flatMap((kind) =>
      shown.filter(({ state }) => state === kind).map(({ peerIds, relay }) => ({ peerIds, kind, relay })),
    ),
    ...ipfsDisconnections.map(({ peerIds }) => ({ peerIds, kind: 'ipfs' as const })),
  ]
}

/**
 * Counts the connections that are down although both machines run, such as `2 connections are missing`. A relayed
 * connection works.
 */
export function connectionProblems(status: ClusterStatus): string[] {
  const running = new Set(status.members.filter(({ reachable }) => reachable).map(({ peerId }) => peerId))
  const edges = edgesOf(status).filter(({ peerIds }) => peerIds.every((peerId) => running.has(peerId)))

  const text = (kind: Edge['kind'], noun: string, state: string): string[] => {
    const count = edges.filter((edge) => edge.kind === kind).length
    return count === 0 ? [] : [`${countText(count, noun)} ${count === 1 ? 'is' : 'are'} ${state}`]
  }
  return [...text('down', 'connection', 'missing'), ...text('ipfs', 'IPFS connection', 'down')]
}
