/**
 * Expiry removes a request only after its time, by the clocks of a majority of the voters. So it never removes a
 * request that somebody has given more time, and no request twice.
 */
import type { Pin } from '@pinset/interface'

import { Violation } from './violation.ts'

/** @param passedMs - the latest time that the clocks of a majority had passed when the leader decided. */
export function checkExpired({ cid, expireAtMs }: Pick<Pin, 'cid' | 'expireAtMs'>, passedMs: number): void {
  if (expireAtMs === null || expireAtMs > passedMs) {
    const due = expireAtMs === null ? 'never expires' : `expires at ${expireAtMs}`
    throw new Violation('expired pins', `${cid.toString()} ${due}, and was removed at ${passedMs}`)
  }
}
