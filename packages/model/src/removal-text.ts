import type { RemovalProgress } from '@pinset/interface'

import { bytesText, countText } from './amounts.ts'

/** What the removal of a peer waits for, such as `checking the copies, 1.2 GB checked`. */
export function removalText({ pins, copies, queuedBytes, checkedBytes }: RemovalProgress): string {
  if (pins > 0) return `${countText(pins, 'pin')} to move`

  const parts = [copies > 0 ? `${countText(copies, 'copy', 'copies')} to hand over` : 'checking the copies']
  if (copies > 0 && queuedBytes > 0) parts.push(`${bytesText(queuedBytes)} to fetch`)
  if (checkedBytes > 0) parts.push(`${bytesText(checkedBytes)} checked`)
  return parts.join(', ')
}
