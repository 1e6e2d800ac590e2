/**
 * Decides what a peer without data does. docs/decisions/joining.md has the reasons.
 *
 * Only the peer at the first address creates a cluster, and only if all listed peers were empty at the same moment.
 */
import { type Advise, explain, type MultiaddrText, type PeerId } from '@pinset/interface'
import { isDeepStrictEqual } from 'node:util'

/** What was found at one listed address. */
export type ProbeResult = { readonly address: MultiaddrText } & (
  | { readonly kind: 'in-cluster'; readonly peerId: PeerId }
  /** The peer has never belonged to a cluster, and has the same list. */
  | { readonly kind: 'empty'; readonly peerId: PeerId; readonly storageId: string }
  | { readonly kind: 'unknown'; readonly problem: string }
)

export type Step =
  | { readonly kind: 'join'; readonly addresses: readonly MultiaddrText[] }
  | { readonly kind: 'found' }
  | { readonly kind: 'wait'; readonly message: string; readonly waitsFor: readonly string[] }

/**
 * Returns whether this peer joins a cluster, creates one, or waits for another round.
 *
 * @param round - a result for each listed address, in the order of the list.
 * @param before - the round that had ended before this one began.
 */
export function chooseBootstrapStep(
  self: PeerId,
  round: readonly ProbeResult[],
  before: readonly ProbeResult[],
  advise?: Advise,
): Step {
  const addresses = round.flatMap((each) => (each.kind === 'in-cluster' ? toTarget(each) : []))
  if (addresses.length > 0) return { kind: 'join', addresses }

  const problems = round.flatMap((each) => {
    if (each.kind !== 'unknown') return []
    return each.problem.includes(each.address) ? each.problem : `${each.address}: ${each.problem}`
  })
  if (problems.length > 0) {
    return wait(
      'This peer has no data, and waits for the listed peers, because one of them may have the data of the cluster. Start them, or correct the list. ' +
        'If a machine is gone for good, replace it, or take it off the list on all machines',
      problems,
    )
  }

  const all = round.map(({ address }) => address)
  const peers = emptyPeers(round)
  if (peers.length < 2) {
    return wait(
      explain('A list with one address never creates a cluster. List all machines', { code: 'single-address' }, advise),
      all,
    )
  }
  if (new Set(peers).size < peers.length) {
    return wait('Two listed addresses lead to the same peer. List each machine once', all)
  }
  if (peers[0] !== self) {
    return wait(
      'All listed peers are empty. This peer waits until the first one has created the cluster',
      all.slice(0, 1),
    )
  }

  // The responses of one round come at different times. A peer that has joined is never empty again, unless it has a
  // new database. So equal rounds show that all peers were empty between the two.
  if (isDeepStrictEqual(before, round)) return { kind: 'found' }
  return wait('All listed peers are empty. This peer asks them once more, and then creates the cluster', [])
}

/** The address with the id of the peer that was found there. */
export function toTarget({
  address,
  peerId,
}: {
  readonly address: MultiaddrText
  readonly peerId: PeerId
}): MultiaddrText {
  return address.endsWith(`/p2p/${peerId}`) ? address : `${address}/p2p/${peerId}`
}

function emptyPeers(round: readonly ProbeResult[]): readonly PeerId[] {
  return round.flatMap((each) => (each.kind === 'empty' ? each.peerId : []))
}

function wait(message: string, waitsFor: readonly string[]): Step {
  return { kind: 'wait', message, waitsFor }
}
