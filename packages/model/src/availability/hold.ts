/** What people read about a cluster that is on hold. `docs/decisions/backups.md` explains the hold. */
import { type Consensus, OnHoldError } from '@pinset/interface'

/** One sentence, with the command that ends the hold. */
export const ON_HOLD =
  'the cluster is on hold since its restore or recovery, so sites, links and clean-up are off; check what it has, and run `pinset cluster resume`'

/** @throws {OnHoldError} when the cluster is on hold. */
export function checkNotOnHold(cluster: Pick<Consensus, 'isOnHold'>): void {
  if (cluster.isOnHold()) throw new OnHoldError(ON_HOLD)
}
