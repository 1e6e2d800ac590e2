/** CIDs, pins and members for tests. */
import {
  type Consensus,
  DEFAULT_PIN_OPTIONS,
  type Member,
  type PeerId,
  type Pin,
  type StoredRequest,
} from '@pinset/interface'
import { toPlacement } from '@pinset/model'
import { CID } from 'multiformats/cid'
import { create as createDigest } from 'multiformats/hashes/digest'
import { createHash } from 'node:crypto'

import type { PeerResponse } from '../../src/calls/methods.ts'
import { MemberReports, type MemberReportsComponents } from '../../src/reports/member-reports.ts'

export function cidOf(text: string): CID {
  // With a `Buffer`, the CID would not be deeply equal to a decoded one.
  const digest = new Uint8Array(createHash('sha256').update(text).digest())
  return CID.createV1(0x55, createDigest(0x12, digest))
}

export function pinOf(
  text: string,
  { allocations = [], ...options }: Partial<Pin> & { readonly allocations?: readonly PeerId[] } = {},
): Pin {
  return {
    ...DEFAULT_PIN_OPTIONS,
    cid: cidOf(text),
    placement: toPlacement({ allocations }),
    timestampMs: 1_000,
    ...options,
  }
}

/** The only request of a pin. */
export function requestOf(
  { placement: _placement, bytes: _bytes, timestampMs, ...options }: Pin,
  owner = '',
): StoredRequest {
  return { ...options, owner, createdMs: timestampMs, version: 0, isPartial: false }
}

export function memberOf(name: string): Member {
  return {
    peerId: `peer-${name}` as PeerId,
    storageId: `storage-${name}`,
    name,
    addresses: [],
    suffrage: 'voter',
    vote: 'auto',
    mayBeAway: false,
    site: '',
    supportedVersion: 1,
  }
}

let nodes = 0

/** The response of a peer with a working IPFS node of its own. */
export function toResponse(changes: Partial<PeerResponse> = {}): PeerResponse {
  nodes += 1
  return {
    name: '',
    addresses: [],
    version: '1',
    ipfs: { id: `ipfs-${nodes}`, addresses: [] },
    ipfsError: '',
    ipfsDisconnected: [],
    storage: { usedBytes: 1_000_000_000, freeBytes: 100_000_000_000 },
    tags: {},
    pins: { byStatus: {}, arrivingBytes: 0 },
    addedPins: 0,
    queuedBytes: 0,
    backlog: 0,
    revision: 1,
    logFreeBytes: null,
    connectedMembers: [],
    ipfsNeighbours: [],
    ...changes,
  }
}

/** Adds the store of reports to the components of a test. */
export function withReports<
  Components extends Pick<MemberReportsComponents, 'rpc'> & { readonly consensus: Consensus },
>(components: Components): Components & { readonly reports: MemberReports } {
  const reports = new MemberReports({ clock: { nowMs: () => performance.now() }, ...components })
  return { ...components, reports }
}

export const publicPinOf: typeof pinOf = (name, options) => pinOf(name, { visibility: 'public', ...options })
