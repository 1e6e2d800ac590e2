/**
 * What happens to a cluster in a campaign: random steps that depend only on the seed. A majority of the voters always
 * runs.
 */
import { Random } from '../../simulation/simulator/random.ts'

/** As many voters are always left. */
export const MIN_VOTERS = 3
export const MAX_PEERS = 7
/** Release 1 is this code. Each later one knows one more operation version. */
export const RELEASES = 4

export type Step =
  | { readonly kind: 'join'; readonly peer: string; readonly release: number; readonly hasVote: boolean }
  | { readonly kind: 'start' | 'kill' | 'stop' | 'restart' | 'remove' | 'leave' | 'transfer'; readonly peer: string }
  | { readonly kind: 'vote'; readonly peer: string; readonly hasVote: boolean }
  | { readonly kind: 'upgrade'; readonly peer: string; readonly release: number }
  | { readonly kind: 'new-secret'; readonly peer: null }

export interface PlannedPeer {
  readonly name: string
  readonly release: number
  readonly isUp: boolean
  readonly hasVote: boolean
  /** False if the peer was off when the secret of the cluster was replaced. */
  readonly hasNewestSecret: boolean
}

export const FIRST_PEERS: readonly PlannedPeer[] = [1, 2, 3].map((n) => ({
  name: `peer-${n}`,
  release: 1,
  isUp: true,
  hasVote: true,
  hasNewestSecret: true,
}))

/** Begins with `FIRST_PEERS`. At the end, all peers run. */
export function planOf(seed: number, length: number): readonly Step[] {
  const random = new Random(seed)
  let peers = FIRST_PEERS
  let added = peers.length
  const steps: Step[] = []
  while (steps.length < length) {
    const step = random.pick(possibleSteps(peers, `peer-${added + 1}`, random))
    if (step.kind === 'join') added += 1
    peers = after(peers, step)
    steps.push(step)
  }
  return [...steps, ...peers.filter(({ isUp }) => !isUp).map(({ name }) => ({ kind: 'start', peer: name }) as const)]
}

/** The peers after this step. */
export function after(peers: readonly PlannedPeer[], step: Step): readonly PlannedPeer[] {
  if (step.kind === 'new-secret') return peers.map((peer) => ({ ...peer, hasNewestSecret: peer.isUp }))
  if (step.kind === 'join') {
    const { peer: name, release, hasVote } = step
    return [...peers, { name, release, isUp: true, hasVote, hasNewestSecret: true }]
  }
  if (step.kind === 'remove' || step.kind === 'leave') return peers.filter(({ name }) => name !== step.peer)
  return peers.map((peer) => {
    if (peer.name !== step.peer) return peer
    if (step.kind === 'vote') return { ...peer, hasVote: step.hasVote }
    const release = step.kind === 'upgrade' ? step.release : peer.release
    const isUp = step.kind !== 'kill' && step.kind !== 'stop'
    return { ...peer, release, isUp, hasNewestSecret: isUp || peer.hasNewestSecret }
  })
}

/** Whether a majority of the voters runs. */
export function canWrite(peers: readonly PlannedPeer[]): boolean {
  const voters = peers.filter(({ hasVote }) => hasVote)
  return 2 * voters.filter(({ isUp }) => isUp).length > voters.length
}

function possibleSteps(peers: readonly PlannedPeer[], newName: string, random: Random): readonly Step[] {
  const { name, hasVote, release } = random.pick(peers.filter(({ isUp }) => isUp))
  const down = peers.filter(({ isUp }) => !isUp)
  const canStop = canWrite(after(peers, { kind: 'stop', peer: name }))
  const fewer: Step[] = [
    { kind: 'remove', peer: down.length > 0 ? random.pick(down).name : name },
    { kind: 'leave', peer: name },
    { kind: 'vote', peer: name, hasVote: !hasVote },
  ]
  const steps = fewer.filter((step) => {
    const rest = after(peers, step)
    return canWrite(rest) && rest.filter((peer) => peer.hasVote).length >= MIN_VOTERS
  })
  if (canStop) {
    for (const kind of ['kill', 'stop', 'restart'] as const) steps.push({ kind, peer: name })
  }
  if (canStop && release < RELEASES) steps.push({ kind: 'upgrade', peer: name, release: release + 1 })
  if (hasVote) steps.push({ kind: 'transfer', peer: name })
  // Until all members have the new secret, the cluster does not accept another one.
  if (peers.every(({ hasNewestSecret }) => hasNewestSecret)) steps.push({ kind: 'new-secret', peer: null })
  if (down.length > 0) steps.push({ kind: 'start', peer: random.pick(down).name })
  if (peers.length < MAX_PEERS) {
    // A cluster does not accept a peer that is older than all its members.
    const oldest = Math.min(...peers.map((peer) => peer.release))
    steps.push({ kind: 'join', peer: newName, release: oldest, hasVote: random.pick([true, true, false]) })
  }
  return steps
}

export function stepText(step: Step): string {
  const release = 'release' in step ? ` with release ${step.release}` : ''
  const vote = 'hasVote' in step ? ` with${step.hasVote ? ' a' : 'out'} vote` : ''
  return `${step.kind} ${step.peer ?? ''}${release}${vote}`.trimEnd()
}
