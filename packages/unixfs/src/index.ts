/** Builds the blocks of files and directories, with the same CIDs as Kubo. */
export type { Built, PutBlock } from './blocks.ts'
export { type Builder, createBuilder } from './builder.ts'
export type { DirectoryEntry } from './directory.ts'
export { resolveOptions, type Settings } from './settings.ts'
export { buildTree, type BuiltEntry } from './tree.ts'
