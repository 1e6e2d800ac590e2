/** Checks the options of a start, a restore or a recovery, before the directory is touched. */
import { InvalidRequestError } from '@pinset/interface'
import * as z from 'zod'

import { MAX_FINGERPRINT_BYTES } from '../codec/limits.ts'
import { DEFAULT_LIMITS } from '../settings.ts'
import type { TunedMachine } from '../state/tuning.ts'
import { ABORT_OPTIONS, checkArgument, type Shape, TABLE, VOTE } from './arguments.ts'
import type { StartOptions, StartSettings } from './start-node.ts'

/** The start parses each address. */
const ADDRESSES = z.array(z.unknown())
const LIMIT = z.union([z.number().min(0), z.literal(Infinity)], 'expected a number from 0').exactOptional()

const MODE = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.enum(['found', 'wait']) }),
  z.strictObject({ kind: z.literal('list'), addresses: ADDRESSES }),
  z.strictObject({ kind: z.literal('join'), addresses: ADDRESSES, vote: VOTE }),
])

const SETTINGS = z.strictObject({
  directory: z.string(),
  secret: z.string(),
  mode: MODE,
  name: z.string().optional(),
  site: z.string().optional(),
  electionTimeoutMs: z.number().min(0).optional(),
  heartbeatMs: z.number().min(0).optional(),
  limits: z.strictObject(Object.fromEntries(Object.keys(DEFAULT_LIMITS).map((name) => [name, LIMIT]))).optional(),
  advise: z.function().optional(),
  storage: z.function().optional(),
  logger: z.object({}).optional(),
  ...ABORT_OPTIONS.shape,
} satisfies Shape<StartSettings>)

const START_OPTIONS = SETTINGS.extend({
  listen: ADDRESSES.optional(),
  announce: ADDRESSES.optional(),
  libp2p: z.object({}).exactOptional(),
  group: z.string().optional(),
})

/** A machine may be an instance of a class, with fields of its own. */
export const MACHINE = z.object({
  tables: z.array(TABLE),
  version: z.int().min(1).optional(),
  encode: z.function(),
  decode: z.function(),
  apply: z.function(),
  fingerprint: z
    .string()
    .refine((text) => Buffer.byteLength(text) <= MAX_FINGERPRINT_BYTES, `expected up to ${MAX_FINGERPRINT_BYTES} bytes`)
    .optional(),
  keys: z.function().optional(),
  prepare: z.function().optional(),
  tookEffect: z.function().optional(),
  versionOf: z.function().optional(),
  unchecked: z.boolean().optional(),
  needsChecks: z.function().optional(),
} satisfies Shape<TunedMachine<unknown, unknown>>)

/**
 * @param own - the further options of this kind of node.
 * @throws {InvalidRequestError} when an option is missing, unknown or wrong.
 */
export function checkStartOptions(options: StartOptions, own: z.ZodRawShape): void {
  checkArgument('options', options, START_OPTIONS.extend(own))

  if (!('libp2p' in options)) {
    checkArgument('options.listen', options.listen, ADDRESSES)
  } else if ('listen' in options || 'announce' in options) {
    throw new InvalidRequestError('the node in `libp2p` has its own addresses; leave out `listen` and `announce`')
  }
}

/**
 * Allows all options of a start too, so that a program can keep them in one object.
 *
 * @throws {InvalidRequestError} when an option is missing, unknown or wrong.
 */
export function checkOfflineOptions(options: object, own: z.ZodRawShape): void {
  const machine = MACHINE.pick({ tables: true, version: true })
  checkArgument('options', options, START_OPTIONS.partial().extend({ directory: z.string(), machine, ...own }))
}
