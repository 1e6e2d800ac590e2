/** The peers of `FakeCluster`, and what they say about themselves and their pins. */
import type { ClusterStatus, PeerId, PeerInfo, PinCounts, PinInfo, PinStatus } from '@pinset/interface'

export const PEERS = [
  '12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN',
  '12D3KooWQYhTNQdmr3ArTeUHRYzFg94BKyTkoWBDWez9kSCVe2Xo',
  '12D3KooWSahP5pFRCEfaziPEba7urXGeif6T1y8jmodzdFUvzBHj',
] as unknown as readonly [PeerId, PeerId, PeerId]

export function clusterStatusOf(peerIds: readonly PeerId[], revision: number): ClusterStatus {
  return {
    clusterId: 'ab'.repeat(32),
    epoch: 1,
    peerId: PEERS[0],
    relation: 'member',
    isLeftBehind: false,
    role: 'leader',
    leader: PEERS[0],
    term: 3,
    commitIndex: revision,
    appliedIndex: revision,
    head: 'cd'.repeat(32),
    stateDigest: 'ef'.repeat(32),
    membershipIndex: 1,
    pending: false,
    members: peerIds.map((peerId, index) => ({
      peerId,
      name: `p${index}`,
      suffrage: 'voter',
      wanted: 'voter',
      vote: 'auto',
      mayBeAway: false,
      site: '',
      addresses: [`/ip4/10.0.0.${index + 1}/tcp/9096/p2p/${peerId}`],
      reachable: true,
      matchIndex: revision,
      appliedIndex: revision,
      respondedAtMs: null,
      allocatedPins: 0,
    })),
    quorum: { size: 2, reachable: 3, tolerates: 1 },
    replication: { min: -1, max: -1 },
    secretIsChanging: false,
    haltedReason: null,
  }
}

/** @param pins - null: the peer does not answer. */
export function peerInfoOf(peerIds: readonly PeerId[], peerId: PeerId, pins: PinCounts | null): PeerInfo {
  const index = peerIds.indexOf(peerId)
  const isDown = pins === null
  return {
    id: peerId,
    name: `p${index}`,
    addresses: [`/ip4/10.0.0.${index + 1}/tcp/9096/p2p/${peerId}`],
    version: isDown ? '' : '0.1.0-fake',
    rpcProtocol: '/pinset/rpc/1',
    clusterPeers: peerIds,
    clusterPeersAddresses: [],
    ipfs: isDown ? null : { id: peerId, addresses: [`/ip4/10.0.0.${index + 1}/tcp/4001/p2p/${peerId}`] },
    ipfsError: '',
    storage: isDown ? null : { usedBytes: 2_000_000_000, freeBytes: 120_000_000_000 },
    tags: index === 0 ? { site: 'berlin' } : {},
    pins,
    error: isDown ? 'the peer does not answer' : '',
  }
}

export function pinInfoOf(peerId: PeerId, index: number, status: PinStatus): PinInfo {
  return {
    peerId,
    peerName: `p${index}`,
    ipfsPeerId: peerId,
    ipfsAddresses: [`/ip4/10.0.0.${index + 1}/tcp/4001/p2p/${peerId}`],
    status,
    timestampMs: Date.UTC(2026, 0, 1),
    error: status === 'pin_error' ? 'no space left' : '',
    attemptCount: 0,
    priorityPin: false,
    ...(status === 'pinning' ? { progress: { blocks: 7, bytes: 4096 } } : {}),
  }
}
