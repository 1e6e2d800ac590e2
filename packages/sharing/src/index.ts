/**
 * The features above the core: domains, IPNS names, follows and the public list.
 *
 * @module `@pinset/sharing`
 */
export type { Feature } from './feature.ts'
export { FEATURE_EXTENSIONS, Features } from './features.ts'
