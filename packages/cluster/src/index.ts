/**
 * Joins the tracker, the catalog, the placement and the privacy to the `Cluster` of a peer; reports status and events.
 *
 * @module `@pinset/cluster`
 */
export { createCluster } from './create-cluster.ts'
export { countPins } from './status/count-pins.ts'
