/** Finds the members that have an IPFS node that does not work, or damaged copies. */
import type { Alert, PeerId, PinCounts } from '@pinset/interface'
import { damageText, nameOf } from '@pinset/model'

/** A part of the report of a member. */
export interface NodeState {
  readonly peerId: PeerId
  readonly name: string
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
  return problems
}
