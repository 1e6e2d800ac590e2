/** The list of features. It is fixed at build time, because every peer must apply the same commands. */
import type { FeatureRoutes, PublicRouting, Website } from '@pinset/api'
import type { Extension } from '@pinset/consensus/internal'
import type { FeatureProblem, Startable } from '@pinset/interface'

import { DOMAIN_FEATURE } from './domains/feature.ts'
import type { PeerParts, Feature, FeatureGauge, FeatureParts } from './feature.ts'
import { FOLLOW_FEATURE } from './follows/feature.ts'
import { HOLD_FEATURE } from './hold/feature.ts'
import { IPNS_FEATURE } from './ipns/feature.ts'
import { createPublicRouting } from './public-routing.ts'
import { ServedVersions } from './versions/served-versions.ts'

/** If several features know a name, the public gateway takes the first one. */
const FEATURES: readonly Feature[] = [HOLD_FEATURE, IPNS_FEATURE, DOMAIN_FEATURE, FOLLOW_FEATURE]

export const FEATURE_EXTENSIONS: readonly Extension[] = FEATURES.flatMap(({ extension }) => extension ?? [])

/** The `FeatureParts` of all features of one peer, joined. */
export class Features {
  readonly routes: readonly FeatureRoutes[]
  /** In the order in which they start. */
  readonly workers: readonly Startable[]
  readonly routing: PublicRouting
  readonly #parts: readonly FeatureParts[]

  constructor(components: Omit<PeerParts, 'served'>) {
    const { cluster, consensus, gate, ipfs, logger, peerId, privateContent, reports, rpc, tracker } = components
    const served = new ServedVersions(components)
    const peer: PeerParts = {
      peerId,
      consensus,
      cluster,
      rpc,
      ipfs,
      tracker,
      reports,
      privateContent,
      gate,
      logger,
      served,
    }
    this.#parts = FEATURES.map((feature) => feature.create(peer))

    this.routes = this.#parts.flatMap(({ routes }) => routes ?? [])
    this.workers = [served, ...this.#parts.flatMap(({ workers }) => workers ?? [])]
    this.routing = createPublicRouting(peer, this.#parts)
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
    return this.#parts.map((each) => each.findWebsite?.(host)).find((website) => website !== undefined)
  }
}
