/** Remembers when other members stopped answering, and other alerts. */
import { type Alert, type ClusterStatus, type PeerId } from '@pinset/interface'
import { isSpare } from '@pinset/model'

import type { Problem } from './ipfs-problems.ts'

const MAX_ALERTS = 1000

export class Alerts {
  readonly #alerts: Alert[] = []
  /** Members that answered when they were observed last. */
  #responding: ReadonlySet<PeerId> = new Set()
  #problems: ReadonlySet<string> = new Set()

  /** @param nowMs - the present Unix time. */
  observe({ members, peerId: self }: ClusterStatus, nowMs: number): void {
    for (const member of members) {
      const { peerId, reachable } = member
      if (!reachable && peerId !== self && this.#responding.has(peerId) && !isSpare(member))
        this.add({ peerId, triggeredMs: nowMs })
    }
    this.#responding = new Set(members.filter(({ reachable }) => reachable).map(({ peerId }) => peerId))
  }

  /** Adds an alert when a member begins to have damaged or missing copies, and one for each reason why its node does not work. */
  observeProblems(present: readonly Problem[], nowMs: number): void {
    // The text about damage changes with the number of copies.
    const problems = new Map(present.map((each) => [each.kind === 'copies' ? each.peerId : each.message, each]))
    for (const [key, problem] of problems) if (!this.#problems.has(key)) this.add({ ...problem, triggeredMs: nowMs })
    this.#problems = new Set(problems.keys())
  }

  add(alert: Alert): void {
    this.#alerts.push(alert)
    this.#alerts.splice(0, this.#alerts.length - MAX_ALERTS)
  }

  /** The latest alerts, the oldest first. */
  list(): readonly Alert[] {
    return [...this.#alerts]
  }
}
