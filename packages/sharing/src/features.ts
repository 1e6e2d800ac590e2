/** The list of features. It is fixed at build time, because every peer must apply the same commands. */
import type { FeatureRoutes, PublicRouting, Website } from '@pinset/api'
import type { Extension } from '@pinset/consensus/internal'
import type { FeatureProblem, Startable, UnappliedEntries } from '@pinset/interface'

import { DOMAIN_FEATURE } from './domains/feature.ts'
import type { Feature, FeatureGauge, FeatureParts, GrantingExtension } from './feature.ts'
import { FOLLOW_FEATURE } from './follows/feature.ts'
import { createWebsite } from './grants.ts'
import { guardParts, startAfterHold, type UnguardedParts } from './guarded-ports.ts'
import { HOLD_FEATURE } from './hold/feature.ts'
import { IPNS_FEATURE } from './ipns/feature.ts'
import { createPublicRouting } from './public-routing.ts'
import { ServedVersions } from './versions/served-versions.ts'

/** If several features know a name, the public gateway takes the first one. */
const FEATURES: readonly Feature[] = [HOLD_FEATURE, IPNS_FEATURE, DOMAIN_FEATURE, FOLLOW_FEATURE]

export const FEATURE_EXTENSIONS: readonly Extension[] = FEATURES.flatMap(({ extension }) => extension ?? [])
const GRANTING = FEATURE_EXTENSIONS.filter((each): each is GrantingExtension => 'grants' in each)

/** The `FeatureParts` of all features of one peer, joined. */
export class Features {
  readonly routes: readonly FeatureRoutes[]
  /** In the order in which they start. */
  readonly workers: readonly Startable[]
  readonly routing: PublicRouting
  readonly #parts: readonly FeatureParts[]
  readonly #served: ServedVersions
  readonly #unapplied: UnappliedEntries

  /** @param extraFeatures - for tests. They cannot have an extension. */
  constructor(components: UnguardedParts, extraFeatures: readonly Pick<Feature, 'create'>[] = []) {
    this.#served = new ServedVersions(components)
    this.#unapplied = components.unapplied
    const peer = guardParts(components, this.#served, GRANTING)
    this.#parts = [...FEATURES, ...extraFeatures].map((feature) => feature.create(peer))

    this.routes = this.#parts.flatMap(({ routes }) => routes ?? [])
    const monitors = this.#parts.flatMap((each) => each.monitors ?? [])
    const workers = this.#parts.flatMap((each) => each.workers ?? [])
    this.workers = [this.#served, ...monitors, startAfterHold(peer, workers)]
    this.routing = createPublicRouting(peer, this.#parts, this.#unapplied)
  }

  /** Returns the present problems of all features. Needs no quorum. */
  problems(): readonly FeatureProblem[] {
    return this.#parts.flatMap((each) => each.problems?.() ?? [])
  }

  /** Returns the metrics of all features. Needs no quorum. */
  gauges(): readonly FeatureGauge[] {
    return this.#parts.flatMap((each) => each.gauges?.() ?? [])
  }

  /** Returns the website for the header `Host` of a request, or undefined if no feature serves this host. */
  findWebsite(host: string): Website | undefined {
    const website = this.#parts.map((each) => each.findWebsite?.(host)).find((found) => found !== undefined)
    return website && createWebsite(website, this.#served, this.#unapplied)
  }
}
