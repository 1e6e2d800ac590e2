/**
 * Decides which content is public, and what outsiders may get.
 *
 * @module `@pinset/privacy`
 */

// The visibility of pin requests
export { clusterVisibility } from './gate/content-visibility.ts'
export { type PinPlacer, type PlacedWrite, type PlaceOptions, VisibilityGate } from './gate/visibility-gate.ts'

// Where content came from
export { CopyReporter } from './provenance/copy-reporter.ts'
export { PrivateContent } from './provenance/private-content.ts'
export { permitSearches } from './provenance/search-permits.ts'

// What outsiders may get
export { ANY_DENY_RULE, changeDenyRules, DENY_EXTENSION, readDenylist } from './deny/deny-table.ts'
export { PUBLIC_PARENT, PUBLIC_PINS } from './serving/calls.ts'
export { NodeAccess } from './serving/node-access.ts'
export { PublicContent } from './serving/public-content.ts'
