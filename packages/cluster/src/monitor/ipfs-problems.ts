/** Finds the members that have an IPFS node that does not work, damaged copies, or the node of another member. */
import type { Alert, PeerId, PinCounts } from '@pinset/interface'
import { damageText, findSharedNodes, nameOf, sharedNodeText } from '@pinset/model'

/** A part of the report of a member. */
export interface NodeState {
  readonly peerId: PeerId
  readonly name: string
  /** The id of its IPFS node, if it is known. */
  readonly ipfsPeerId: string | undefined
  readonly ipfsError: string
  readonly pins: Pick<PinCounts, 'damaged' | 'missing'>
}

export type Problem = Required<Omit<Alert, 'triggeredMs'>>

export function findIpfsProblems(states: readonly NodeState[]): readonly Problem[] {
  const problems: Problem[] = []
  for (const state of states) {
    const { peerId, ipfsError } = state
    const [name, damage] = [nameOf(state), damageText(state.pins)]
    if (ipfsError !== '')
      problems.push({ peerId, kind: 'ipfs', message: `the IPFS node of ${name} does not work: ${ipfsError}` })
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
