/** Collects the problems of this peer and of the other members, for the status and for alerts. */
import { type Alert, type ClusterStatus, NO_ERROR } from '@pinset/interface'
import { type MemberReports, withConnections } from '@pinset/members'

import type { ClusterComponents, ClusterInit } from '../components.ts'
import {
  Alerts,
  featureToProblem,
  findIpfsProblems,
  findRoutingProblems,
  findStuckMembers,
  type Problem,
} from './alerts.ts'

type HealthComponents = Pick<
  ClusterComponents,
  'backups' | 'consensus' | 'dialer' | 'featureProblems' | 'ipfsConnections' | 'reports' | 'tracker' | 'watch'
>

export class Health {
  readonly #components: HealthComponents
  readonly #self: ClusterInit
  readonly #alerts = new Alerts()
  /** From the last change of the status. Reports come often, and a new status computes the digest of the state. */
  #stuck: readonly Problem[] = []

  constructor(components: HealthComponents, self: ClusterInit) {
    this.#components = components
    this.#self = self
  }

  /**
   * Begins to raise alerts.
   *
   * @returns the functions that end this.
   */
  observe(): readonly (() => void)[] {
    const { consensus, ipfsConnections, reports, watch } = this.#components
    const observeProblems = (): void => this.#observeProblems()

    this.#observeStatus(consensus.status())
    return [
      consensus.events.on('status:change', (status) => {
        this.#observeStatus(status)
        observeProblems()
      }),
      ipfsConnections.onAlert((alert) => this.#alerts.add(alert)),
      reports.onReport(observeProblems),
      watch.onCheck(observeProblems),
    ]
  }

  alerts(): readonly Alert[] {
    return this.#alerts.list()
  }

  status(): ClusterStatus {
    const { backups, consensus, dialer, featureProblems, ipfsConnections, watch } = this.#components
    const problems = featureProblems()
    const routing = findRoutingProblems([{ ...this.#self, routingError: watch.routingError }, ...this.#otherReports()])
    const ipfsProblems = [...this.#findIpfsProblems(), ...routing].map(({ peerId, message }) => ({ peerId, message }))

    return {
      ...withConnections(consensus.status(), dialer),
      ...(problems.length > 0 && { problems }),
      ...(backups.status && { backup: backups.status }),
      ...(ipfsConnections.all.length > 0 && { ipfsDisconnections: ipfsConnections.all }),
      ...(ipfsProblems.length > 0 && { ipfsProblems }),
    }
  }

  #observeStatus(status: Parameters<Alerts['observe']>[0]): void {
    this.#stuck = findStuckMembers(status)
    this.#alerts.observe(status, Date.now())
  }

  #observeProblems(): void {
    const { featureProblems } = this.#components
    const ofFeatures = featureProblems().map((each) => featureToProblem(each, this.#self.peerId))
    this.#alerts.observeProblems([...this.#stuck, ...this.#findIpfsProblems(), ...ofFeatures], Date.now())
  }

  #findIpfsProblems(): readonly Problem[] {
    const { reports, tracker, watch } = this.#components
    const errors = { ipfsError: watch.error ?? NO_ERROR, writeError: watch.writeError, trackerError: tracker.error }
    const states = [{ ...this.#self, ...errors, pins: tracker.damage }, ...this.#otherReports()]
    return findIpfsProblems(states.map((each) => ({ ...each, ipfsPeerId: reports.get(each.peerId).node?.id })))
  }

  #otherReports(): MemberReports['current'] {
    return this.#components.reports.current.filter(({ peerId }) => peerId !== this.#self.peerId)
  }
}
