import { type SoloConsensus, startConsensus } from '../../members/test/support/solo-consensus.ts'
import { DENY_EXTENSION } from '../src/deny/deny-table.ts'

/** A cluster of one peer that has the table of deny rules. */
export function startWithDenyRules(): Promise<SoloConsensus> {
  return startConsensus({ extensions: [DENY_EXTENSION] })
}
