/**
 * The `Cluster` that the HTTP API and other programs call. It checks requests and passes them to consensus, the pin
 * tracker and the IPFS node. While it runs, it also answers the requests of other members.
 */
import { listRemoved } from '@pinset/catalog'
import { type Cluster, NO_ERROR, type Startable } from '@pinset/interface'
import { catchUp, withConnections } from '@pinset/members'
import { DepartureCheck } from '@pinset/placement'
import { changeDenyRules, clusterVisibility, readDenylist } from '@pinset/privacy'

import { clusterPeers } from './cluster-peers.ts'
import { clusterPins } from './cluster-pins.ts'
import type { ClusterComponents, ClusterInit } from './components.ts'
import { EventFeed } from './events/event-feed.ts'
import { handleMemberRequests } from './member-requests.ts'
import {
  Alerts,
  featureToProblem,
  findIpfsProblems,
  findRoutingProblems,
  findStuckMembers,
  type Problem,
} from './status/alerts.ts'

/**
 * Creates the `Cluster` of a peer. Start it after the pin tracker and stop it before, because it responds to other
 * members with data of the tracker.
 */
export function createCluster(components: ClusterComponents, init: ClusterInit): Cluster & Startable {
  const { backups, consensus, dialer, invitations, ipfsConnections, reports, secret, tracker, users, watch } =
    components
  const feed = new EventFeed(components)
  const alerts = new Alerts()
  const departures = new DepartureCheck(components)

  const otherReports = (): typeof reports.current => reports.current.filter(({ peerId }) => peerId !== init.peerId)
  const findProblems = (): readonly Problem[] => {
    const errors = { ipfsError: watch.error ?? NO_ERROR, writeError: watch.writeError, trackerError: tracker.error }
    const own = { ...init, ...errors, pins: tracker.damage }
    const states = [own, ...otherReports()]
    return findIpfsProblems(states.map((each) => ({ ...each, ipfsPeerId: reports.get(each.peerId).node?.id })))
  }
  const observeProblems = (): void => {
    const ofFeatures = components.featureProblems().map((each) => featureToProblem(each, init.peerId))
    const stuck = findStuckMembers(consensus.status())
    alerts.observeProblems([...stuck, ...findProblems(), ...ofFeatures], Date.now())
  }

  const ends: (() => void)[] = []
  return {
    async start() {
      ends.push(...handleMemberRequests(components, init))
      await feed.start()

      alerts.observe(consensus.status(), Date.now())
      ends.push(consensus.events.on('status:change', (status) => alerts.observe(status, Date.now())))
      ends.push(ipfsConnections.onAlert((alert) => alerts.add(alert)))
      ends.push(reports.onReport(observeProblems), watch.onCheck(observeProblems))
      ends.push(consensus.events.on('status:change', observeProblems))
    },
    async stop() {
      await Promise.all([feed.stop(), departures.stop()])
      for (const end of ends.splice(0)) end()
    },
    ...clusterPeers(components, init, departures),
    ...clusterPins(components, init),
    ...clusterVisibility(components, init.peerId),
    removed: (filter) => listRemoved(consensus, filter),
    invitations,
    users,
    denylist: () => readDenylist(consensus),
    changeDenyRules: (change, options) => changeDenyRules(consensus, change, options),
    version: () => init.version,
    alerts: () => alerts.list(),
    traffic: () => dialer.traffic(),
    backup: backups.create,
    isOnHold: () => consensus.isOnHold(),
    repair: (options) => consensus.repair(options),
    newSecret: (options) => secret.renew(options),
    clusterStatus() {
      const problems = components.featureProblems()
      const routing = findRoutingProblems([{ ...init, routingError: watch.routingError }, ...otherReports()])
      const ipfsProblems = [...findProblems(), ...routing].map(({ peerId, message }) => ({ peerId, message }))
      return {
        ...withConnections(consensus.status(), dialer),
        ...(problems.length > 0 && { problems }),
        ...(backups.status && { backup: backups.status }),
        ...(ipfsConnections.all.length > 0 && { ipfsDisconnections: ipfsConnections.all }),
        ...(ipfsProblems.length > 0 && { ipfsProblems }),
      }
    },
    departures: (options) => departures.check(options),
    hasWorkingNode: () => watch.store !== null,
    metrics: components.metrics,
    watch: (options) => feed.watch(options),
    changes: (after, until) => feed.changes(after, until),
    catchUp: (options) => catchUp(consensus, options),
    ready: (options) => consensus.ready(options),
  }
}
