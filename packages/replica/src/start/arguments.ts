/** JavaScript lets a caller pass anything. A misspelt option must be an error, and not a wrong result. */
import { type AbortOptions, InvalidRequestError, type ReadOptions, VOTE_SETTINGS } from '@pinset/interface'
import * as z from 'zod'

import type { WatchOptions } from '../watch.ts'

/** One schema for each field, so that the compiler finds a new option that has none. */
export type Shape<Options> = Record<keyof Options, z.ZodType>

export const VOTE = z.enum(VOTE_SETTINGS).optional()
export const TABLE = z.object({ name: z.string(), encode: z.function(), decode: z.function() })

export const BACKUP = z.custom(
  (value) => value instanceof Uint8Array || Symbol.asyncIterator in Object(value),
  'expected bytes or a stream, such as createReadStream(path)',
)

export const ABORT_OPTIONS = z.strictObject({
  signal: z.custom((value) => 'aborted' in Object(value), 'expected an AbortSignal').optional(),
} satisfies Shape<AbortOptions>)

export const READ_OPTIONS = z.strictObject({
  ...ABORT_OPTIONS.shape,
  minRevision: z.int().min(0).optional(),
  consistency: z.enum(['local', 'linearizable']).optional(),
} satisfies Shape<ReadOptions>)

export const WATCH_OPTIONS = z.strictObject({
  ...ABORT_OPTIONS.shape,
  after: z.object({ revision: z.int().min(0) }).optional(),
  requireLeader: z.boolean().optional(),
} satisfies Shape<WatchOptions>)

/**
 * The message does not quote the value, which may be a secret.
 *
 * @throws {InvalidRequestError} when the value does not fit the schema.
 */
export function checkArgument(name: string, value: unknown, schema: z.ZodType): void {
  const issue = schema.safeParse(value, { error: explainUnknownField }).error?.issues[0]
  if (issue !== undefined) {
    throw new InvalidRequestError(`\`${[name, ...issue.path].join('.')}\` is wrong: ${issue.message}`)
  }
}

/** As `checkArgument`, for a last argument that the caller may leave out. */
export function checkOptions(options: object | undefined, schema: z.ZodType): void {
  if (options !== undefined) checkArgument('options', options, schema)
}

function explainUnknownField(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.code !== 'unrecognized_keys' || !(issue.inst instanceof z.ZodObject)) return undefined
  return `"${issue.keys[0]}" is unknown; choose from: ${Object.keys(issue.inst.shape).join(', ')}`
}
