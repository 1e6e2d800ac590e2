/** A wait reads no stored content. So it says how old the checks are on which its result rests. */
import { type GlobalPinInfo, NEVER_CHECKED_MS } from '@pinset/interface'
import { ageText } from '@pinset/model'

import type { Context } from '../context.ts'

/** In Unix milliseconds. `NEVER_CHECKED_MS` if the status does not tell: in a list of all pins, or with shards. */
export function findOldestCheck({ peers, shards }: Pick<GlobalPinInfo, 'peers' | 'shards'>): number {
  if (shards !== undefined) return NEVER_CHECKED_MS
  return Math.min(
    ...peers.flatMap(({ status, copy }) => (status === 'pinned' ? (copy?.checkedMs ?? NEVER_CHECKED_MS) : [])),
  )
}

/** Says nothing if all blocks were checked during this command. */
export function noteOldestCheck(context: Context, checkedMs: number): void {
  if (checkedMs >= context.startMs) return

  const fact =
    checkedMs === NEVER_CHECKED_MS
      ? 'content that the peers had already may not have been checked since their last scrub'
      : `the oldest check of these copies was ${ageText(Date.now() - checkedMs)} ago`
  context.note(`${fact}; \`pinset verify --content\` checks all blocks now`)
}
