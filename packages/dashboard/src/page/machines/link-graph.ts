/** Which links the picture shows. */
import type { ClusterStatus, MemberLink, PeerId } from '@pinset/interface'
import { countText, isSpare } from '@pinset/model'

export interface Edge {
  readonly peerIds: readonly PeerId[]
  /** `ipfs`: the IPFS nodes of the two machines cannot connect. The pair may have a second edge for its link. */
  readonly kind: MemberLink['state'] | 'ipfs'
  readonly relay?: PeerId | undefined
}

/** With more machines, the missing links of one machine that is off would cover the picture. */
const MAX_MACHINES_WITH_ALL_LINKS = 8

/** The links in the order in which to draw them, so that problems are on top. */
export function edgesOf({ members, links = [], ipfsDisconnections = [] }: ClusterStatus): Edge[] {
  const linked = new Set(links.flatMap(({ state, peerIds }) => (state === 'down' ? [] : peerIds)))
  const off = members.filter(({ reachable, peerId }) => !reachable && !linked.has(peerId))
  const leftOut = new Set(
    off.filter((member) => members.length > MAX_MACHINES_WITH_ALL_LINKS || isSpare(member)).map(({ peerId }) => peerId),
  )
  const shown = links.filter(({ peerIds }) => !peerIds.some((peerId) => leftOut.has(peerId)))
  return [
    ...(['direct', 'relayed', 'down'] as const).flatMap((kind) =>
      shown.filter(({ state }) => state === kind).map(({ peerIds, relay }) => ({ peerIds, kind, relay })),
    ),
    ...ipfsDisconnections.map(({ peerIds }) => ({ peerIds, kind: 'ipfs' as const })),
  ]
}

/** Counts the links that are down although both machines run, such as `2 links are missing`. A relayed link works. */
export function linkProblems(status: ClusterStatus): string[] {
  const running = new Set(status.members.filter(({ reachable }) => reachable).map(({ peerId }) => peerId))
  const edges = edgesOf(status).filter(({ peerIds }) => peerIds.every((peerId) => running.has(peerId)))
  const text = (kind: Edge['kind'], noun: string, state: string): string[] => {
    const count = edges.filter((edge) => edge.kind === kind).length
    return count === 0 ? [] : [`${countText(count, noun)} ${count === 1 ? 'is' : 'are'} ${state}`]
  }
  return [...text('down', 'link', 'missing'), ...text('ipfs', 'IPFS link', 'down')]
}
