/**
 * The idempotency keys of the pinset. They are a part of its commands, because an API may turn one request into several
 * different attempts.
 */
import { createCodec, field, pb } from '@pinset/protocol'
import { IdempotencyKeys, logField } from '@pinset/replica/internal'
import * as z from 'zod'

import { type KeyedOutcome, outcome } from '../codec/pin-codec.ts'

const keyRow = createCodec(
  'idempotency row',
  pb.IdempotencyRow,
  z.object({ fingerprint: field.hash, revision: field.int({ min: 1 }), outcome, dueMs: logField.timeMs }),
)

export const PIN_KEYS = new IdempotencyKeys<KeyedOutcome>('', keyRow)
