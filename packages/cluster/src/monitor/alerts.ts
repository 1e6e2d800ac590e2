/** Remembers when other members stopped answering, and other alerts. */
import { type Alert, type ClusterStatus, type PeerId } from '@pinset/interface'
import { isSpare } from '@pinset/model'

const MAX_ALERTS = 1000

export class Alerts {
  readonly #alerts: Alert[] = []
  /** Members that answered when they were observed last. */
  #responding: ReadonlySet<PeerId> = new Set()

  /** @param nowMs - the present Unix time. */
  observe({ members, peerId: self }: ClusterStatus, nowMs: number): void {
    for (const member of members) {
      const { peerId, reachable } = member
      if (!reachable && peerId !== self && this.#responding.has(peerId) && !isSpare(member))
        this.add({ peerId, triggeredMs: nowMs })
    }
    this.#responding = new Set(members.filter(({ reachable }) => reachable).map(({ peerId }) => peerId))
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
