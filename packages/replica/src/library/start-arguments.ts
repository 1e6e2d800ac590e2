/** Checks the options of a start, a restore or a recovery, before the directory is touched. */
import { InvalidRequestError } from '@pinset/interface'

import { MAX_FINGERPRINT_BYTES } from '../codec/limits.ts'
import { DEFAULT_LIMITS } from '../settings.ts'
import type { StartMode, StartOptions, StartSettings } from '../start/start-node.ts'
import {
  ABORT_OPTIONS,
  ARRAY,
  arrayOf,
  BOOLEAN,
  checkFields,
  checkNames,
  checkObject,
  checkValue,
  FUNCTION,
  NUMBER,
  OBJECT,
  omittable,
  oneOf,
  optional,
  type Rule,
  type Rules,
  TABLE,
  TEXT,
  VOTE,
} from './arguments.ts'

const SETTINGS: Rules<StartSettings> = {
  directory: TEXT,
  secret: TEXT,
  mode: { ...OBJECT, expected: 'an object, such as { kind: "found" }' },
  name: optional(TEXT),
  site: optional(TEXT),
  electionTimeoutMs: optional(NUMBER),
  heartbeatMs: optional(NUMBER),
  limits: optional(OBJECT),
  advise: optional(FUNCTION),
  storage: optional(FUNCTION),
  logger: optional(OBJECT),
  ...ABORT_OPTIONS,
}

const NETWORK = { listen: optional(ARRAY), announce: optional(ARRAY), libp2p: omittable(OBJECT), group: optional(TEXT) }
const LIMITS = Object.fromEntries(Object.keys(DEFAULT_LIMITS).map((name) => [name, omittable(NUMBER)]))

const STORED_MACHINE = {
  tables: arrayOf(TABLE),
  version: optional({
    expected: 'an integer from 1',
    accepts: (value) => Number.isInteger(value) && Number(value) >= 1,
  }),
}

/**
 * @param own - the rules for the further options of this kind of node.
 * @throws {InvalidRequestError} when an option is missing, unknown or wrong.
 */
export function checkStartOptions(options: StartOptions, own: Readonly<Record<string, Rule>>): void {
  checkObject('options', options, { ...SETTINGS, ...NETWORK, ...own })
  checkObject('limits', options.limits ?? {}, LIMITS)
  checkMode(options.mode)

  if (!('libp2p' in options)) {
    checkValue('listen', options.listen, ARRAY)
  } else if ('listen' in options || 'announce' in options) {
    throw new InvalidRequestError('the node in `libp2p` has its own addresses; leave out `listen` and `announce`')
  }
}

/**
 * Allows all options of a start too, so that a program can keep them in one object.
 *
 * @throws {InvalidRequestError} when an option is missing, unknown or wrong.
 */
export function checkOfflineOptions(options: { readonly machine: object }, own: Readonly<Record<string, Rule>>): void {
  const rules = { directory: TEXT, storage: SETTINGS.storage, machine: OBJECT, ...own }

  checkNames('options', options, Object.keys({ ...SETTINGS, ...NETWORK, ...rules }))
  checkFields(options, rules)
  checkFields(options.machine, STORED_MACHINE)
}

/**
 * A machine may be an instance of a class, with fields of its own.
 *
 * @throws {InvalidRequestError} when a part of the machine is missing or has a wrong type.
 */
export function checkMachineFields(machine: object): void {
  checkFields(machine, {
    ...STORED_MACHINE,
    encode: FUNCTION,
    decode: FUNCTION,
    apply: FUNCTION,
    fingerprint: optional({
      expected: `a string of at most ${MAX_FINGERPRINT_BYTES} bytes`,
      accepts: (value) => typeof value === 'string' && Buffer.byteLength(value) <= MAX_FINGERPRINT_BYTES,
    }),
    keys: optional(FUNCTION),
    prepare: optional(FUNCTION),
    tookEffect: optional(FUNCTION),
    versionOf: optional(FUNCTION),
    unchecked: optional(BOOLEAN),
    needsChecks: optional(FUNCTION),
  })
}

function checkMode(mode: StartMode): void {
  checkValue('mode.kind', mode.kind, oneOf(['list', 'found', 'join', 'wait']))
  if (mode.kind === 'list') return checkObject('mode', mode, { kind: TEXT, addresses: ARRAY })
  checkObject('mode', mode, mode.kind === 'join' ? { kind: TEXT, addresses: ARRAY, vote: VOTE } : { kind: TEXT })
}
