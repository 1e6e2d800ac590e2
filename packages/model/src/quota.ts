/** Texts about the usage and the quota of an owner. */
import type { OwnerUsage } from '@pinset/interface'

import { bytesText, countText, numberText } from './amounts.ts'

/** For example `3 of 100 pins and 4.1 MB of 10.0 GB`, or `3 pins and 4.1 MB` without a quota. */
export function usageText({ pins, bytes, maxPins, maxBytes }: OwnerUsage): string {
  const count = maxPins === null ? countText(pins, 'pin') : `${numberText(pins)} of ${countText(maxPins, 'pin')}`
  return `${count} and ${bytesText(bytes)}${maxBytes === null ? '' : ` of ${bytesText(maxBytes)}`}`
}
