/** The words by which people ask for pins with a status. */
import { PIN_STATUSES, type PinStatus } from '@pinset/interface'

import { values, word } from './parameter.ts'

const ALIASES = {
  error: ['cluster_error', 'pin_error', 'unpin_error'],
  queued: ['pin_queued', 'unpin_queued'],
} as const satisfies Readonly<Record<string, readonly PinStatus[]>>

/** A status, or a word for several: `error`, `queued` or `all`. */
export type StatusWord = PinStatus | keyof typeof ALIASES | 'all'

const KNOWN = PIN_STATUSES.filter((status) => status !== 'undefined')
/** The option `filter`: status words with commas between them. */
export const STATUS_FILTER = values(word<StatusWord>([...KNOWN, 'error', 'queued', 'all']))

/** The statuses that these words mean. Undefined: all. */
export function statusesOf(words: readonly StatusWord[]): readonly PinStatus[] | undefined {
  if (words.length === 0 || words.includes('all')) return undefined
  return [...new Set(words.flatMap((each) => (each in ALIASES ? ALIASES[each as 'error'] : (each as PinStatus))))]
}
