/** Pins the roots of an upload. Each is a new version of its name. */
import type { AddedRoot } from '@pinset/endpoints'
import {
  type AddedEntry,
  ALL_PEERS,
  type PeerId,
  type Pin,
  type VersionRequest,
  type VersionWriteOptions,
} from '@pinset/interface'
import { requestIdOf } from '@pinset/model'

import type { Call } from '../endpoint.ts'
import { pinnedOrThrow } from '../outcomes.ts'

type PinnedRoot = Pick<AddedRoot, 'allocations' | 'requestId' | 'version' | 'isUnchanged' | 'wasPinned' | 'isSharded'>

/** Pins one root. Its disposal ends the protection of the upload. */
interface RootPinner extends AsyncDisposable {
  (
    root: VersionRequest,
    options?: Pick<VersionWriteOptions, 'allowEmpty'> & Partial<Pick<AddedEntry, 'path' | 'placement'>>,
  ): Promise<PinnedRoot>
  /** Pass this to `Cluster.createImportStream`, if roots may be pinned after the end of the stream. */
  readonly onProtected: (protection: AsyncDisposable) => void
}

/** Creates the function for one upload. */
export function createRootPinner(call: Pick<Call, 'cluster' | 'actor' | 'defaultVisibility' | 'signal'>): RootPinner {
  const { cluster, actor, defaultVisibility, signal } = call
  let members: readonly PeerId[] | undefined
  let protection: AsyncDisposable | undefined

  /** A pin for all peers has no allocations, but this response of IPFS Cluster names the peers. */
  const peersOf = ({ placement }: Pin): readonly PeerId[] => {
    if (placement.kind === 'peers') return placement.peers
    members ??= cluster.clusterStatus().members.map(({ peerId }) => peerId)
    return members
  }

  const findHolders = async (pin: Pin): Promise<readonly PeerId[]> => {
    if (pin.replicationFactorMax === ALL_PEERS) return peersOf(pin)
    // The pin is committed, so a failed read must not fail the upload.
    const info = await cluster.status(pin.cid, { local: true, signal }).catch(() => undefined)
    return info?.shards?.holders.map(({ peerId }) => peerId) ?? []
  }

  const pinRoot = async (...[root, options]: Parameters<RootPinner>): Promise<PinnedRoot> => {
    const { path, placement, ...checks } = options ?? {}
    const { shards, holder, isPlanned, ...placed } = placement ?? {}
    const paths = [root.source, path].filter((known) => known !== undefined)

    const { outcome } = await cluster.addVersion(
      { ...root, ...placed, mode: 'recursive' },
      { ...checks, paths, shards, holder, isPlanned, actor, signal, defaultVisibility, isUpload: true },
    )

    const { pin, request, version, isAdded, wasPinned } = pinnedOrThrow(outcome, root.cid)
    const pinned = { requestId: requestIdOf(request), version, isUnchanged: !isAdded, wasPinned }
    if (pin.placement.kind !== 'shards') return { ...pinned, allocations: peersOf(pin) }
    return { ...pinned, allocations: await findHolders(pin), isSharded: true }
  }

  return Object.assign(pinRoot, {
    onProtected: (given: AsyncDisposable) => {
      protection = given
    },
    [Symbol.asyncDispose]: async () => await protection?.[Symbol.asyncDispose](),
  })
}
