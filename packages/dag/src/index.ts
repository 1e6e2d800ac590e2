/** The links between IPLD blocks, and checks that an archive of a DAG is complete. */
export { CidSet, multihashKey } from './cid-set.ts'
export { checkCarIsComplete, checkTarIsComplete } from './complete-archive.ts'
export { blockLinks, type Codec, CODECS } from './links.ts'
