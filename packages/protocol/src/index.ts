/** The binary formats of Pinset. */
export * from './codec/index.ts'
export { stateMeta } from './state-meta.ts'
