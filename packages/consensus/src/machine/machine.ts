/** The pinset as a state machine: LogPin, LogUnpin, quotas, and the commands of its extensions. */
import { type AppliedChange, type PinRequest, RefusedError } from '@pinset/interface'
import { allocationsOf, shardsOf } from '@pinset/model'
import { neededExtensionVersion, neededVersion } from '@pinset/protocol'
import type { PrepareContext } from '@pinset/replica'
import type { TunedMachine } from '@pinset/replica/internal'
import type { CID } from 'multiformats/cid'

import { commandCodec, listCids, type PinsetCommand } from '../codec/command-codec.ts'
import { OPERATION_VERSION } from '../codec/limits.ts'
import { allocateShards } from './allocate-shards.ts'
import { ALLOCATIONS } from './allocation-table.ts'
import { applyCommand, type CommandOutcome } from './apply-command.ts'
import { type Allocate, type AllocateAll, completePins } from './complete-pin.ts'
import { DEFAULTS } from './defaults-table.ts'
import { type Extension, readExtensionRequest } from './extension.ts'
import { PIN_KEYS } from './idempotency-table.ts'
import { LISTED_NAMES, NAMES } from './name-changes.ts'
import { SETTINGS } from './name-table.ts'
import { OWNERS } from './owner-table.ts'
import { PINS } from './pin-table.ts'
import { TOTALS } from './totals.ts'
import { UNIQUE_TIMES } from './unique-times.ts'

/**
 * A program's own rule for pins. It runs on the leader before the log, for each new or changed pin request. So give the
 * same rule to every peer. It runs again when a client repeats a request, even one that has succeeded. One refused pin
 * makes its whole list fail.
 *
 * @returns the reason to refuse the request, which the caller gets in a `RefusedError`. Undefined: accept it.
 */
export type Admit = (request: PinRequest) => string | undefined

const WITHOUT_EFFECT = new Set<CommandOutcome['kind']>(['refused', 'conflict', 'expired', 'not-pinned'])

interface PinsetMachineOptions {
  readonly extensions?: readonly Extension[] | undefined
  readonly allocate?: Allocate | undefined
  readonly allocateAll?: AllocateAll | undefined
  readonly admit?: Admit | undefined
  /** Called for each change of a pin, in the order of the log. */
  readonly onChange?: (change: AppliedChange) => void
}

const TABLES = [
  PINS,
  DEFAULTS,
  TOTALS,
  NAMES,
  LISTED_NAMES,
  SETTINGS,
  OWNERS,
  ALLOCATIONS,
  UNIQUE_TIMES,
  ...PIN_KEYS.tables,
]

/** @throws {TypeError} when two extensions or two tables have the same name. */
export function createPinsetMachine(options: PinsetMachineOptions = {}): TunedMachine<PinsetCommand, CommandOutcome> {
  const { extensions = [], onChange = () => {} } = options
  const tables = [...TABLES, ...extensions.flatMap((each) => each.tables)]
  checkUnique('extensions', extensions)
  checkUnique('tables', tables)

  /** No command may get into a log unless its extension can read it. */
  const checkReadable = (command: PinsetCommand): PinsetCommand => {
    if (command.request.kind === 'extension') readExtensionRequest(extensions, command.request)
    return command
  }

  return {
    // A change of pins calls listeners, so it must run once. The tests of this package run it with the checks too.
    unchecked: true,
    needsChecks: ({ request }) =>
      request.kind === 'extension' && readExtensionRequest(extensions, request).extension.unchecked !== true,
    version: OPERATION_VERSION,
    versionOf({ request }, bytes) {
      const inner = request.kind === 'extension' ? neededExtensionVersion(request.name, request.bytes) : 1
      return Math.max(inner, neededVersion('PinsetCommand', bytes))
    },
    tables,
    encode: (command) => commandCodec.encode(checkReadable(command)),
    decode: (bytes) => checkReadable(commandCodec.decode(bytes)),
    keys: ({ request }) =>
      request.kind === 'defaults' ? [[DEFAULTS, '']] : listCids(request).map((cid) => [PINS, cid.bytes]),
    prepare: (command, context) => prepareCommand(command, context, options),
    // An outcome with a revision is that of an earlier request with the same idempotency key.
    tookEffect: ({ kind, revision }) => revision === undefined && !WITHOUT_EFFECT.has(kind),
    apply: (command, context) => applyCommand(command, context, extensions, onChange),
  }
}

function checkUnique(what: string, parts: readonly { readonly name: string }[]): void {
  const twice = parts.map(({ name }) => name).find((name, at, names) => names.indexOf(name) !== at)
  if (twice !== undefined) throw new TypeError(`two ${what} have the name "${twice}"; rename the new one`)
}

/** Decides on the leader what `apply` could not decide in the same way on every peer, such as the allocations. */
function prepareCommand(
  command: PinsetCommand,
  context: PrepareContext,
  { allocate = () => [], allocateAll, admit, extensions = [] }: PinsetMachineOptions,
): PinsetCommand | Promise<PinsetCommand> {
  const { request, idempotency } = command
  if (idempotency !== null) PIN_KEYS.checkRoom(context)
  if (request.kind === 'extension') {
    const { extension, command: change } = readExtensionRequest(extensions, request)
    extension.check?.(change, context)
  }
  if (request.kind !== 'pin' && request.kind !== 'pin-many') return command

  const given = request.kind === 'pin' ? [request.pin] : request.pins
  if (admit !== undefined) {
    for (const pin of given) checkAdmitted(admit(pin), request.kind === 'pin' ? null : pin.cid)
  }

  const isDenied = ({ cid }: PinRequest): boolean => extensions.some((each) => each.denies?.(cid, context))
  const denied = given.some(isDenied) && Uint8Array.from(given, (pin) => Number(isDenied(pin)))
  const checked = denied ? { ...command, denied } : command
  const allocateWhole: Allocate = (asked) => {
    if (command.shards !== undefined) return []
    if (command.isPlanned === true) {
      // The peers of an updated pin may lack room, so only the pin's own peers stay.
      const own = allocationsOf(asked.privacy)
      return allocate({ ...asked, present: own.length >= asked.min ? own : [...own, ...(asked.related ?? [])] })
    }
    if (command.isUpload) return allocate({ ...asked, holder: command.holder, needsNamedPeers: true })

    // A pin by CID stays on its holders. It needs no room, because it may share its blocks with stored pins.
    const present = asked.present.length > 0 ? asked.present : (asked.related ?? [])
    return allocate({ ...asked, present, needsRoom: false })
  }

  return completePins<PinsetCommand>(given, context, allocateWhole, (pins, find) => {
    const [pin] = pins
    const list = { ...checked, request: { kind: 'pin-many', pins } } as const
    if (pin === undefined || (request.kind === 'pin-many' && command.shards === undefined)) return list

    const record = find(pin.cid)
    const completed = request.kind === 'pin' ? ({ ...checked, request: { kind: 'pin', pin } } as const) : list
    if ((command.shards ?? shardsOf(record?.pin)) === undefined) return completed

    const sharded = { request: pin, record, given: command.shards, isUpload: command.isUpload }
    const allocating = allocateShards(
      sharded,
      context,
      allocateAll ?? ((shards) => shards.map((each) => allocate(each))),
    )
    return allocating.then((shards) => ({ ...completed, shards }))
  })
}

/**
 * @param cid - names the pin in a list.
 * @throws {RefusedError} when `admit` has returned a reason to refuse the pin.
 * @throws {TypeError} when `admit` has returned neither a text nor undefined.
 */
function checkAdmitted(reason: unknown, cid: CID | null): void {
  if (reason === undefined) return
  if (typeof reason !== 'string') throw new TypeError('`admit` must return a text or undefined, and cannot be async')
  throw new RefusedError(cid === null ? reason : `${cid.toString()}: ${reason}`)
}
