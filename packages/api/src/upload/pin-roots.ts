/** Pins the roots of an upload. Each is a new version of its name. */
import type { AddedRoot } from '@pinset/endpoints'
import type { PeerId, Pin, StoredRequest, VersionRequest } from '@pinset/interface'
import { requestIdOf } from '@pinset/model'

import type { Call } from '../endpoint.ts'
import { pinnedOrThrow } from '../outcomes.ts'

type PinnedRoot = Pick<AddedRoot, 'allocations' | 'requestId' | 'version' | 'isUnchanged' | 'wasPinned'>

/** Pins one root. Its disposal ends the protection of the upload. */
interface RootPinner extends AsyncDisposable {
  /** @param emptyBytes - see `VersionWriteOptions`. */
  (root: VersionRequest, emptyBytes?: number): Promise<PinnedRoot>
  /**
   * Applies the retention of the names. Call this after the last root, because the first root alone cannot replace an
   * old version.
   */
  readonly finish: () => Promise<void>
  /** Pass this to `Cluster.createImportStream`, if roots may be pinned after the end of the stream. */
  readonly onProtected: (protection: AsyncDisposable) => void
}

/**
 * Creates the function for one upload. The roots of a CAR file with a name get one date, so that they never replace
 * each other.
 */
export function createRootPinner(call: Pick<Call, 'cluster' | 'actor' | 'defaultVisibility' | 'signal'>): RootPinner {
  const { cluster, actor, defaultVisibility, signal } = call
  const options = { actor, signal, isUpload: true }
  let first: StoredRequest | undefined
  const deferred: (() => Promise<void>)[] = []
  let members: readonly PeerId[] | undefined
  /** A pin for all peers has no allocations, but this response of IPFS Cluster names the peers. */
  const peersOf = ({ allocations }: Pin): readonly PeerId[] => {
    if (allocations.length > 0) return allocations
    members ??= cluster.clusterStatus().members.map(({ peerId }) => peerId)
    return members
  }
  const pinRoot = async (root: VersionRequest, emptyBytes?: number): Promise<PinnedRoot> => {
    const { cid } = root
    if (first !== undefined && first.name !== '' && first.name === root.name) {
      const { outcome } = await cluster.pin({ ...first, cid, pinUpdate: null, origins: root.origins ?? [] }, options)
      const { pin, request } = pinnedOrThrow(outcome, cid)
      return { allocations: peersOf(pin), requestId: requestIdOf(request) }
    }
    const { outcome } = await cluster.addVersion(
      { ...root, mode: 'recursive' },
      { ...options, defaultVisibility, emptyBytes, deferRetention: (retain) => void deferred.push(retain) },
    )
    const { pin, request, version, isAdded, wasPinned } = pinnedOrThrow(outcome, cid)
    first = request
    return { allocations: peersOf(pin), requestId: requestIdOf(request), version, isUnchanged: !isAdded, wasPinned }
  }
  const finish = async (): Promise<void> => {
    for (const retain of deferred.splice(0)) await retain()
  }
  let protection: AsyncDisposable | undefined
  return Object.assign(pinRoot, {
    finish,
    onProtected: (given: AsyncDisposable) => {
      protection = given
    },
    [Symbol.asyncDispose]: async () => await protection?.[Symbol.asyncDispose](),
  })
}
