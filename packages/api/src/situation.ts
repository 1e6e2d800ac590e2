/** Tells from the counters of the peers whether the same pins are unfinished as before. */
import type { PeerId, PeerInfo } from '@pinset/interface'

/** A repair and a loss together may leave the counters unchanged. So a cached result is valid only this long. */
export const SITUATION_MS = 60_000

/** Whether a peer has sent its counters, and then stopped responding. Its unfinished pins are not known. */
export function hasLostPeer(peers: readonly PeerInfo[], silent: ReadonlySet<PeerId>): boolean {
  return peers.some(({ id, pins }) => pins !== null && silent.has(id))
}

/** Whether the peer can list its unfinished pins, so that all its other pins are complete. */
export function listsUnfinished({ ipfs, revision }: PeerInfo): boolean {
  return ipfs !== null && revision !== undefined
}

/** Changes with the pinset, when a peer gains or loses a copy, and when it stops responding. */
export function situationKey(revision: number, peers: readonly PeerInfo[]): string {
  const parts = peers.map((peer) => {
    const { id, ipfs, pins } = peer
    return [id, ipfs?.id, peer.revision, pins?.byStatus.pinned, pins?.damaged, pins?.missing].join()
  })
  return [revision, ...parts.sort()].join(' ')
}
