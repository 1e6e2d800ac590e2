/**
 * The `Cluster` that the HTTP API and other programs call. It checks requests and passes them to consensus, the pin
 * tracker and the IPFS node. While it runs, it also answers the requests of other members.
 */
import { listRemoved } from '@pinset/catalog'
import type { Cluster, Startable } from '@pinset/interface'
import { catchUp } from '@pinset/members'
import { DepartureCheck } from '@pinset/placement'
import { changeDenyRules, clusterVisibility, readDenylist } from '@pinset/privacy'

import { clusterPeers } from './cluster-peers.ts'
import { clusterPins } from './cluster-pins.ts'
import { clusterWrites } from './cluster-writes.ts'
import type { ClusterComponents, ClusterInit } from './components.ts'
import { EventFeed } from './events/event-feed.ts'
import { handleMemberRequests } from './member-requests.ts'
import { Health } from './status/health.ts'

/**
 * Creates the `Cluster` of a peer. Start it after the pin tracker and stop it before, because it responds to other
 * members with data of the tracker.
 */
export function createCluster(components: ClusterComponents, init: ClusterInit): Cluster & Startable {
  const { backups, consensus, dialer, invitations, logger, metrics, reports, rpc, secret, tracker, users, watch } =
    components
  const feed = new EventFeed({ consensus, tracker, rpc, logger })
  const departures = new DepartureCheck({ consensus, dialer, reports, rpc })
  const health = new Health(components, init)
  const ends: (() => void)[] = []

  return {
    async start() {
      ends.push(...handleMemberRequests(components, init))
      await feed.start()
      ends.push(...health.observe())
    },
    async stop() {
      await Promise.all([feed.stop(), departures.stop()])
      for (const end of ends.splice(0)) end()
    },

    // Pins and content
    ...clusterWrites(components, init.peerId),
    ...clusterPins(components, init),
    ...clusterVisibility({ consensus, rpc }, init.peerId),
    removed: (filter) => listRemoved(consensus, filter),
    denylist: () => readDenylist(consensus),
    changeDenyRules: (change, options) => changeDenyRules(consensus, change, options),

    // Peers and users
    ...clusterPeers(components, init, departures),
    departures: (options) => departures.check(options),
    invitations,
    users,
    newSecret: (options) => secret.renew(options),

    // Status and events
    version: () => init.version,
    clusterStatus: () => health.status(),
    alerts: () => health.alerts(),
    traffic: () => dialer.traffic(),
    hasWorkingNode: () => watch.store !== null,
    metrics,
    watch: (options) => feed.watch(options),
    changes: (after, until) => feed.changes(after, until),

    // The replicated state
    ready: (options) => consensus.ready(options),
    catchUp: (options) => catchUp(consensus, options),
    isOnHold: () => consensus.isOnHold(),
    backup: backups.create,
    repair: (options) => consensus.repair(options),
  }
}
