/** The report that this peer gives to other members and to users. */
import type { AbortOptions } from '@pinset/interface'
import type { PeerResponse } from '@pinset/members'

import type { ClusterComponents, ClusterInit } from '../components.ts'
import { countPins } from './count-pins.ts'

export type DescribeComponents = Pick<
  ClusterComponents,
  'consensus' | 'dialer' | 'freeLogBytes' | 'ipfs' | 'ipfsConnections' | 'tracker' | 'watch'
>

export async function describePeer(
  components: DescribeComponents,
  { peerId, name, tags, version, gateway }: ClusterInit,
  { withConnections = false, signal }: AbortOptions & { readonly withConnections?: boolean } = {},
): Promise<PeerResponse> {
  const { consensus, dialer, ipfsConnections, tracker, watch } = components
  const { identity: ipfs, error: ipfsError } = await watch.health()
  const logFreeBytes = await components.freeLogBytes().catch(() => null)
  const ipfsNeighbours = withConnections && ipfs !== null ? await components.ipfs.neighbours({ signal }) : []

  const { appliedIndex, members } = consensus.status()
  const connected = withConnections ? members.filter((member) => member.reachable && member.peerId !== peerId) : []
  const revision = tracker.isCurrent ? appliedIndex : 0
  const { here: pins } = await countPins({ consensus, tracker }, peerId, { signal })

  return {
    name,
    addresses: dialer.listenAddresses(),
    version,
    ipfs,
    ipfsError,
    ...(watch.writeError !== undefined && { writeError: watch.writeError }),
    ...(watch.routingError !== undefined && { routingError: watch.routingError }),
    ...(tracker.error !== undefined && { trackerError: tracker.error }),
    ...(!tracker.mayHaveCopies && { hasNeverHadNode: true }),
    ipfsDisconnected: ipfsConnections.own.flatMap(({ peerIds }) => peerIds.filter((id) => id !== peerId)),
    storage: watch.storage,
    tags,
    ...(gateway?.url !== undefined && { gateway: gateway.url }),
    pins,
    addedPins: tracker.uploads.roots,
    queuedBytes: tracker.queuedBytes,
    checkedBytes: tracker.checkedBytes,
    backlog: tracker.backlog,
    revision,
    logFreeBytes,
    connectedMembers: connected.map((member) => member.peerId),
    ipfsNeighbours,
  }
}
