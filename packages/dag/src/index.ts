/**
 * IPLD blocks: their hashes and links, and CAR files.
 */
export { type BlockReaderInit, blockFrame, createBlockReader, type GetBlock, writeBlockStream } from './block-stream.ts'
export { type Block, carHeader, carSection, MAX_BLOCK_BYTES, NO_ROOT } from './car.ts'
export { readCar, splitCar, type SplitCar } from './car-reader/car-reader.ts'
export { type CheckedStore, DagCheck, type DagCheckInit } from './dag-check.ts'
export { CidSet, dagKey, multihashKey } from './cid-set.ts'
export { DagMembers } from './dag-members.ts'
export {
  checkDagSpace,
  countUnpinnedBytes,
  type DagSpaceComponents,
  sumDeclaredBytes,
  sumStoredBytes,
} from './dag-space.ts'
export { DagFrontier } from './walks/dag-frontier.ts'
export { DagLimitError, DagWalk } from './walks/dag-walk.ts'
export { visitDag } from './walks/visit-dag.ts'
export { DenyRows, listHashKinds } from './denylist/deny-rows.ts'
export { batchDenyRules, type DenyRule, findNewDenyRules, parseDenyRule, splitDenyLine } from './denylist/rules.ts'
export { convertBlock } from './convert-block.ts'
export { dagCbor } from './codecs/ipld-codecs.ts'
export { exportDag } from './export-dag.ts'
export { createAnchor, readAnchor } from './known-blocks/anchor.ts'
export { findEmptyBlock } from './known-blocks/empty-blocks.ts'
export { createRootList, readRootList } from './known-blocks/root-list.ts'
export {
  checkHash,
  cidOf,
  codecOf,
  DAG_PB,
  hasherOf,
  hashNameOf,
  IDENTITY,
  isBlockOf,
  multihashOf,
  RAW,
} from './hashes.ts'
export { LinkCache, readableLinks } from './link-cache.ts'
export {
  blockLinks,
  type Codec,
  CODECS,
  declaredSizes,
  isLeaf,
  MAX_INLINE_BYTES,
  READABLE_CODECS,
  storedLinks,
} from './links.ts'
export { UnlinkedBlocks } from './unlinked-blocks.ts'
export { type DagPart, measureOverlap } from './overlap.ts'
export { findSharedDags, type ListLinks } from './shared-dags.ts'
