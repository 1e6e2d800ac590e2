/** Remembers when other members stopped answering, and other alerts. */
import {
  type Alert,
  type ClusterStatus,
  type FeatureProblem,
  type IpfsState,
  NO_ERROR,
  type PeerId,
  type PinCounts,
} from '@pinset/interface'
import { damageText, findSharedNodes, isSpare, nameOf, obstacleText, sharedNodeText } from '@pinset/model'

const MAX_ALERTS = 1000

/** A part of the report of a member. */
interface NodeState {
  readonly peerId: PeerId
  readonly name: string
  /** The id of its IPFS node, if it is known. */
  readonly ipfsPeerId: string | undefined
  readonly ipfsError: string
  readonly writeError?: string | undefined
  readonly trackerError?: string | undefined
  readonly pins: Pick<PinCounts, 'damaged' | 'missing'>
}

/** A problem with the same `key` causes no further alert, even if its message changes. */
export type Problem = Omit<Alert, 'triggeredMs'> & { readonly message: string; readonly key?: string }

export class Alerts {
  readonly #alerts: Alert[] = []
  /** Members that answered when they were observed last. */
  #responding: ReadonlySet<PeerId> = new Set()
  #problems: ReadonlySet<string> = new Set()

  /** Adds an alert for each member that has stopped responding since the last call. `nowMs` is Unix time. */
  observe({ members, peerId: self }: ClusterStatus, nowMs: number): void {
    for (const member of members) {
      const { peerId, reachable } = member
      if (!reachable && peerId !== self && this.#responding.has(peerId) && !isSpare(member)) {
        this.add({ peerId, triggeredMs: nowMs })
      }
    }
    this.#responding = new Set(members.filter(({ reachable }) => reachable).map(({ peerId }) => peerId))
  }

  /** Adds an alert for each problem that the last call did not have. */
  observeProblems(present: readonly Problem[], nowMs: number): void {
    // The text about damage changes with the number of copies.
    const problems = new Map(
      present.map(({ key, ...each }) => [key ?? (each.kind === 'copies' ? each.peerId : each.message), each]),
    )
    for (const [key, problem] of problems) {
      if (!this.#problems.has(key)) this.add({ ...problem, triggeredMs: nowMs })
    }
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

/** Finds the members that have an IPFS node with a fault, damaged copies, or the node of another member. */
export function findIpfsProblems(states: readonly NodeState[]): readonly Problem[] {
  const problems: Problem[] = []
  for (const state of states) {
    const { peerId, ipfsError } = state
    const writeError = state.writeError ?? state.trackerError
    const name = nameOf(state)
    if (ipfsError !== NO_ERROR) {
      problems.push({ peerId, kind: 'ipfs', message: `the IPFS node of ${name} does not work: ${ipfsError}` })
    } else if (writeError !== undefined) {
      problems.push({ peerId, kind: 'ipfs', message: `${name} cannot store content: ${writeError}` })
    }

    const damage = damageText(state.pins)
    if (damage === '') continue
    const message = `${name} has ${damage}; check its disk, and see \`pinset status --filter error\``
    problems.push({ peerId, kind: 'copies', message })
  }

  for (const sharing of findSharedNodes(states)) {
    const message = `${sharedNodeText(sharing)}, so they keep only one copy together; give each of them an IPFS node on its own disk`
    problems.push({ peerId: (sharing.at(-1) as NodeState).peerId, kind: 'ipfs', message })
  }
  return problems
}

/** Finds the members that run, but do not advance. Catching up is no problem. */
export function findStuckMembers({ members }: Pick<ClusterStatus, 'members'>): readonly Problem[] {
  return members.flatMap((member) => {
    const { peerId, obstacle } = member
    if (obstacle === undefined || obstacle.kind === 'behind') return []
    return { peerId, kind: 'progress', key: `${obstacle.kind} ${peerId}`, message: obstacleText(member, obstacle) }
  })
}

export function featureToProblem({ feature, subject, message }: FeatureProblem, peerId: PeerId): Problem {
  return { peerId, feature, key: `${feature} ${subject}`, message }
}

/** One sentence for all members whose searches fail. This is no alert, because no copy is in danger. */
export function findRoutingProblems(
  states: readonly (Pick<NodeState, 'peerId' | 'name'> & Pick<IpfsState, 'routingError'>)[],
): readonly Problem[] {
  const failing = states.filter(({ routingError }) => routingError !== undefined)
  const [first] = failing
  if (first === undefined) return []

  const message = `${failing.map(nameOf).join(', ')} cannot find content outside of the cluster (${first.routingError}); check the settings ipfs.routing and ipfs.dht, or pin with --origin`
  return [{ peerId: first.peerId, kind: 'ipfs', message }]
}
