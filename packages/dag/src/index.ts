/** IPLD blocks: their hashes and links, CAR files, and checks that an archive of a DAG is complete. */
export { type Block, carHeader, carSection, MAX_BLOCK_BYTES, readCar } from './car.ts'
export { CidSet, multihashKey } from './cid-set.ts'
export { checkCarIsComplete, checkTarIsComplete } from './complete-archive.ts'
export { checkHash, cidOf, codecOf, DAG_PB, hasherOf, IDENTITY, isBlockOf, multihashOf, RAW } from './hashes.ts'
export { blockLinks, type Codec, CODECS, storedLinks } from './links.ts'
export { splitCar, type SplitCar } from './split-car.ts'
