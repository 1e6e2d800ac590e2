/** Knows which members have an IPFS node that does not work, or damaged copies. Raises an alert for new damage. */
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
  #alerted: ReadonlySet<PeerId> = new Set()

  constructor(components: IpfsProblemsComponents, self: Pick<Report, 'peerId' | 'name'>) {
    this.#components = components
    this.#self = self
  }

  /** The present problems of this peer, and those of the other members at the last `update`. */
  get all(): readonly IpfsProblem[] {
    return this.#reports().flatMap((report) => {
      const { peerId, ipfsError } = report
      const failure = ipfsError === '' ? [] : [`the IPFS node of ${nameOf(report)} does not work: ${ipfsError}`]
      return [...failure, ...damageOf(report)].map((message) => ({ peerId, message }))
    })
  }

  /** Called once when a member begins to have damaged or missing copies. */
  onAlert(listener: (alert: Alert) => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** @param responses - the latest of all other members. */
  update(responses: readonly MemberResponse<PeerResponse>[]): void {
    this.#others = responses.flatMap(({ peerId, peerName: name, response }) =>
      response === null ? [] : { ...response.pins, peerId, name, ipfsError: response.ipfsError },
    )
    const damaged = this.#reports().flatMap((report) =>
      damageOf(report).map((message) => ({ peerId: report.peerId, message })),
    )
    for (const problem of damaged.filter(({ peerId }) => !this.#alerted.has(peerId)))
      for (const listener of this.#listeners) listener({ ...problem, triggeredMs: Date.now(), isDamage: true })
    this.#alerted = new Set(damaged.map(({ peerId }) => peerId))
  }

  #reports(): readonly Report[] {
    const { watch, tracker } = this.#components
    return [{ ...this.#self, ...tracker.damage, ipfsError: watch.error ?? '' }, ...this.#others]
  }
}

function damageOf(report: Report): readonly string[] {
  const text = damageText(report)
  return text === '' ? [] : [`${nameOf(report)} has ${text}; check its disk, and see \`pinset status --filter error\``]
}
