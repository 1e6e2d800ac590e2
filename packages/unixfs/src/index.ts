/** Builds and reads the blocks of files and directories, with the same CIDs as Kubo. */
export type { Built, PutBlock } from './blocks.ts'
export { type Builder, createBuilder } from './builder.ts'
export { createShard, type DirectoryEntry, hashName } from './directory.ts'
export { encodeNode, type UnixfsNode as NewNode } from './encode.ts'
export { PendingEntries } from './pending-entries.ts'
export { resolveOptions, type Settings } from './settings.ts'
export { buildTree, type BuiltEntry } from './tree.ts'
export {
  decodeNode,
  type DirectoryNode,
  type FileNode,
  type Link,
  UnixfsError,
  type UnixfsNode,
} from './read/decode-node.ts'
export { type Difference, diffTrees, type Tree } from './read/diff-trees.ts'
export { dangerOf, decodeShard, createDescriber, readEntries, readNode } from './read/read-directory.ts'
export { resolvePath, type WalkedPath, walkPath } from './read/resolve-path.ts'
export { asFile, decodePart, isContentOf, partsOf, type PlacedPart, readFile } from './read/read-file.ts'
export { isEmptyDag } from './read/empty-dag.ts'
export { ExpansionLimit } from './read/expansion-limit.ts'
export { type CarSelection, writeCar } from './read/write-car.ts'
export { writeTar } from './read/write-tar.ts'
