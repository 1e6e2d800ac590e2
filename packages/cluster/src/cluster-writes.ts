/** The methods of the `Cluster` that change the pinset. */
import {
  Adoption,
  checkCid,
  checkPinOptions,
  checkReplication,
  clusterVersions,
  pinByCid,
  pinMany,
  undelete,
  unpinAfter,
  type VersionComponents,
} from '@pinset/catalog'
import {
  type Cluster,
  type ClusterVersions,
  type Consensus,
  DEFAULT_FACTOR,
  InvalidRequestError,
  type PeerId,
  RefusedError,
} from '@pinset/interface'
import { countText, nameOf } from '@pinset/model'

import type { ClusterComponents } from './components.ts'
import { WritePath, type WritePathComponents } from './pins/write-path.ts'

type WritesComponents = WritePathComponents & Pick<ClusterComponents, 'logger' | 'rpc'>

/** The methods of `ClusterPins` that belong to a write. */
export type Write =
  | 'checkPinOptions'
  | 'createImportStream'
  | 'pin'
  | 'pinMany'
  | 'setDefaultVisibility'
  | 'setReplication'
  | 'unpin'

export function clusterWrites(
  components: WritesComponents,
  self: PeerId,
): Pick<Cluster, Write | 'undelete'> & ClusterVersions {
  const { consensus, content, counters, logger, pool, rpc } = components
  const writePath = new WritePath(components, self)
  const versions: VersionComponents = {
    consensus,
    content,
    record: (request, options) => writePath.writeOne(request, options),
    retentions: new Map(),
    logger,
  }
  /** True while a list is compared with the pinset. This needs much memory, so the peer refuses a second one. */
  let isComparing = false

  return {
    ...clusterVersions(versions),
    undelete: (target, options) => undelete({ consensus, pool, rpc, versions }, target, options),
    async setReplication(factors, options) {
      checkReplication(factors)
      if (factors.min === DEFAULT_FACTOR || factors.max === DEFAULT_FACTOR) {
        throw new InvalidRequestError('the replication factors must be from 1, or -1 for all peers')
      }
      checkEnoughPeers(consensus, factors.min, { countsAway: false })
      return await consensus.logDefaults({ replication: factors }, options)
    },
    setDefaultVisibility: (visibility, options) => consensus.logDefaults({ visibility }, options),
    checkPinOptions(options) {
      checkPinOptions(options)
      checkEnoughPeers(consensus, options.replicationFactorMin)
    },
    pin: (request, options) => pinByCid(versions, request, options),
    async *pinMany(requests, options = {}) {
      const adoption = options.adopt === true ? new Adoption({ consensus, content, rpc }) : undefined
      const list = pinMany(writePath.openForList(options), requests, options, adoption)
      if (options.replace !== true && options.dryRun !== true) return yield* list

      if (isComparing) {
        throw new RefusedError('another list is compared with the pinset now; try again when it has ended')
      }
      isComparing = true
      try {
        yield* list
      } finally {
        isComparing = false
      }
    },
    async unpin(cid, options) {
      checkCid(cid)
      if (options?.successor === undefined) return await counters.write(consensus.logUnpin(cid, options))

      checkCid(options.successor)
      return await counters.write(unpinAfter(consensus, cid, options.successor, options))
    },
    createImportStream: (entries, options) => pool.importEntries(entries, options),
  }
}

/** @param countsAway - false: leave out the peers that may be away, as the allocator does. */
function checkEnoughPeers(consensus: Pick<Consensus, 'peers'>, needed: number, { countsAway = true } = {}): void {
  const { members } = consensus.peers().membership
  const away = countsAway ? [] : members.filter(({ mayBeAway }) => mayBeAway)
  const count = members.length - away.length
  if (needed <= count) return

  const reason = away.length === 0 ? '' : ` for these copies (${away.map(nameOf).join(', ')} may be away for long)`
  throw new RefusedError(
    `the cluster has only ${countText(count, 'peer')}${reason}, so nothing could be pinned on ${needed}; choose a smaller number, or add peers first`,
  )
}
