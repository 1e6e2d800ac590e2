/** IPLD blocks: their hashes and links, CAR files, and checks that an archive of a DAG is complete. */
export { type BlockReaderInit, createBlockReader, type GetBlock, writeBlockStream } from './block-stream.ts'
export { type Block, carHeader, carSection, MAX_BLOCK_BYTES, readCar } from './car.ts'
export { CidSet, multihashKey } from './cid-set.ts'
export { checkCarIsComplete } from './complete-archive.ts'
export { exportDag } from './export-dag.ts'
export { checkHash, cidOf, codecOf, DAG_PB, hasherOf, IDENTITY, isBlockOf, multihashOf, RAW } from './hashes.ts'
export { blockLinks, type Codec, CODECS, storedLinks } from './links.ts'
export { splitCar, type SplitCar } from './split-car.ts'
