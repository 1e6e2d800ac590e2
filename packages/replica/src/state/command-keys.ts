/** The idempotency keys of `propose`. A state machine has no codec for its outcomes, so they are stored as JSON. */
import { createCodec, field, pb } from '@pinset/protocol'
import * as z from 'zod'

import { timeMs } from '../codec/fields.ts'
import { IdempotencyKeys } from './idempotency-keys.ts'

export const MAX_OUTCOME_BYTES = 4096

const keyRow = createCodec(
  'command key row',
  pb.CommandKeyRow,
  z.object({
    fingerprint: field.hash,
    revision: field.int({ min: 1 }),
    outcome: field.text({ max: MAX_OUTCOME_BYTES }),
    dueMs: timeMs,
  }),
)

export const COMMAND_KEYS = new IdempotencyKeys<string>('replica-', keyRow)

/** JSON would silently change other values, such as a `Date` or a `Map`. */
const plainData: z.ZodType = z.lazy(() =>
  z.union([
    z.string(),
    z.number(),
    z.boolean(),
    z.null(),
    z.array(plainData),
    z.record(z.string(), plainData.optional()),
  ]),
)

/** Undefined: this outcome cannot be stored. */
export function tryEncodeOutcome(outcome: unknown): string | undefined {
  if (outcome === undefined) return ''

  try {
    const text = JSON.stringify(outcome)
    return Buffer.byteLength(text) <= MAX_OUTCOME_BYTES && plainData.safeParse(outcome).success ? text : undefined
  } catch {
    return undefined // For example, it contains a bigint.
  }
}

export function decodeOutcome(text: string): unknown {
  return text === '' ? undefined : JSON.parse(text)
}
