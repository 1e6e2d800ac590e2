/** Knows which members have an IPFS node that does not work, or damaged copies. Raises an alert for each new problem. */
import type { Alert, IpfsProblem, PeerId, PinCounts } from '@pinset/interface'
import { damageText, nameOf } from '@pinset/model'

import type { MemberResponse } from '../rpc/ask-members.ts'
import type { PeerResponse } from '../rpc/methods.ts'
import type { PinTracker } from '../tracker/pin-tracker.ts'
import type { IpfsWatch } from './ipfs-watch.ts'

export interface IpfsProblemsComponents {
  readonly watch: Pick<IpfsWatch, 'error'>
  readonly tracker: Pick<PinTracker, 'damage'>
}

interface Report extends Pick<PinCounts, 'damaged' | 'missing'> {
  readonly peerId: PeerId
  readonly name: string
  readonly ipfsError: string
}

export class IpfsProblems {
  readonly #components: IpfsProblemsComponents
  readonly #self: Pick<Report, 'peerId' | 'name'>
  readonly #listeners = new Set<(alert: Alert) => void>()
  #others: readonly Report[] = []
  #alerted: ReadonlySet<string> = new Set()

  constructor(components: IpfsProblemsComponents, self: Pick<Report, 'peerId' | 'name'>) {
    this.#components = components
    this.#self = self
  }

  /** The present problems of this peer, and those of the other members at the last `update`. */
  get all(): readonly IpfsProblem[] {
    return this.#problems().map(({ peerId, message }) => ({ peerId, message }))
  }

  /** Called once when a member begins to have damaged or missing copies, and once for each reason why its node does not work. */
  onAlert(listener: (alert: Alert) => void): () => void {
    this.#listeners.add(listener)
    this.#alerted = new Set() // a problem may be older than the listener
    return () => this.#listeners.delete(listener)
  }

  /** @param responses - the latest of all other members. */
  update(responses: readonly MemberResponse<PeerResponse>[]): void {
    this.#others = responses.flatMap(({ peerId, peerName: name, response }) =>
      response === null ? [] : { ...response.pins, peerId, name, ipfsError: response.ipfsError },
    )
    // The text about damage changes with the number of copies.
    const problems = new Map(
      this.#problems().map((each) => [each.kind === 'copies' ? each.peerId : each.message, each]),
    )
    for (const [key, problem] of problems)
      if (!this.#alerted.has(key))
        for (const listener of this.#listeners) listener({ ...problem, triggeredMs: Date.now() })
    this.#alerted = new Set(problems.keys())
  }

  #problems(): readonly Required<Omit<Alert, 'triggeredMs'>>[] {
    const { watch, tracker } = this.#components
    const reports = [{ ...this.#self, ...tracker.damage, ipfsError: watch.error ?? '' }, ...this.#others]
    return reports.flatMap((report) => [
      ...failureOf(report).map((message) => ({ peerId: report.peerId, message, kind: 'ipfs' as const })),
      ...damageOf(report).map((message) => ({ peerId: report.peerId, message, kind: 'copies' as const })),
    ])
  }
}

function failureOf(report: Report): readonly string[] {
  return report.ipfsError === '' ? [] : [`the IPFS node of ${nameOf(report)} does not work: ${report.ipfsError}`]
}

function damageOf(report: Report): readonly string[] {
  const text = damageText(report)
  return text === '' ? [] : [`${nameOf(report)} has ${text}; check its disk, and see \`pinset status --filter error\``]
}
