/**
 * Checks what a peer reports about itself.
 *
 * A peer may report a problem or halt only if its disk has failed or was damaged. While it is a running member, it must
 * not answer that it has stopped.
 */
import { StoppedError, type LogFields } from '@pinset/interface'

import { Violation } from '../invariants/violation.ts'
import type { SimulatedPeer } from './peer.ts'
import type { AnyReplica } from './stack.ts'

/** @throws {Violation} */
export function checkComplaint(
  { id, control, isLost }: SimulatedPeer,
  message: string,
  { err: cause }: LogFields,
): void {
  if (!control.hasFailed && !isLost) {
    const why = cause instanceof Error ? cause.message : ''
    throw new Violation('complaint', `${id}, whose disk is fine, says: ${message}: ${why}`, { cause })
  }
}

/** @throws {Violation} */
export function checkRefusal(
  { id, isStarting, isStopping }: SimulatedPeer,
  consensus: AnyReplica,
  cause: unknown,
): void {
  const takesPart = !isStarting && !isStopping && consensus.status().haltedReason === null
  if (takesPart && cause instanceof StoppedError) {
    throw new Violation('stopped', `${id} runs, and says: ${cause.message}`, { cause })
  }
}

/** @throws {Violation} a peer that has started shows less than its disk knew to be committed. */
export function checkShown({ id, isStopping }: SimulatedPeer, consensus: AnyReplica, committedIndex: number): void {
  const { appliedIndex, haltedReason } = consensus.status()
  if (appliedIndex < committedIndex && haltedReason === null && !isStopping) {
    throw new Violation(
      'shown after a start',
      `${id} has started and shows its pinset at ${appliedIndex}; its disk knew that ${committedIndex} was committed`,
    )
  }
}
