import { QUOTA_REFUSALS } from '@pinset/interface'
import { KEY_REFUSALS } from '@pinset/replica/internal'

/**
 * Why a command is refused. The rows of idempotency keys contain these texts, so a change needs a new
 * `OPERATION_VERSION`.
 */
export const REFUSALS = Object.freeze({
  recursiveToDirect: 'the pin is recursive and cannot become direct; unpin it first',
  publishesMore: 'only the first block is public, and this would publish all blocks; make the direct pin private first',
  publishesPart: 'this CID has a private recursive pin, so this would publish all blocks; keep the direct pin private',
  ...KEY_REFUSALS,
  tooManyRequests: 'this CID has too many pin requests; remove old versions of it, or use less metadata',
  isShard: 'this is a shard of another pin; change that pin instead',
  shardsEverywhere: 'this content is sharded, so no peer keeps all of it; choose a number of copies',
  shardsOnNamedPeers: 'this content needs shards, so it cannot be allocated to named peers; leave out the allocations',
  shardsLackPeers: 'a list cannot give a sharded pin more copies; change this pin alone',
  changedMeanwhile: 'somebody else has changed this pin meanwhile',
  pinQuota: QUOTA_REFUSALS.pins,
  byteQuota: QUOTA_REFUSALS.bytes,
  denied: 'a deny rule of the cluster blocks this content; ask an administrator',
})

/** The outcome of a command that has changed nothing. */
export function refused(reason: string): { readonly kind: 'refused'; readonly reason: string } {
  return { kind: 'refused', reason }
}
