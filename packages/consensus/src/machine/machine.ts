/** The pinset as a state machine: LogPin, LogUnpin, and the changes of users, domains and follows. */
import { type PinRequest, type PinsetChange, RefusedError } from '@pinset/interface'
import { neededVersion } from '@pinset/protocol'
import type { PrepareContext, StateMachine } from '@pinset/replica'
import type { CID } from 'multiformats/cid'

import { commandCodec, listCids, type PinsetCommand } from '../codec/command-codec.ts'
import { OPERATION_VERSION } from '../codec/limits.ts'
import { applyCommand, type CommandOutcome, NAMES } from './apply-command.ts'
import { type Allocate, completePins } from './complete-pin.ts'
import { checkRoomForRules, DENY, readDenylist } from './deny-table.ts'
import { DOMAINS } from './domain-table.ts'
import { FOLLOWS } from './follow-table.ts'
import { checkRoomForKey, EXPIRIES, EXPIRY_QUEUE, IDEMPOTENCY_KEYS } from './idempotency-table.ts'
import { OWNERS } from './owner-table.ts'
import { PINS } from './pin-table.ts'
import { PUBLICATIONS } from './publication-table.ts'
import { TOTALS } from './totals.ts'
import { USERS } from './user-table.ts'

/**
 * A program's own rule for pins. It runs on the leader before the log, for each new or changed pin request. So give the
 * same rule to every peer. It runs again when a client repeats a request, even one that has succeeded. One refused pin
 * makes its whole list fail.
 *
 * @returns the reason to refuse the request, which the caller gets in a `RefusedError`. Undefined: accept it.
 */
export type Admit = (request: PinRequest) => string | undefined

interface PinsetMachineOptions {
  readonly allocate?: Allocate | undefined
  readonly admit?: Admit | undefined
  /** Called for each change of a pin, in the order of the log. A new size alone is no change. */
  readonly onChange?: (change: PinsetChange) => void
  /** Called for each pin that may have got its size. */
  readonly onSize?: (cid: CID) => void
}

export function createPinsetMachine(options: PinsetMachineOptions = {}): StateMachine<PinsetCommand, CommandOutcome> {
  const { onChange = () => {} } = options
  return {
    version: OPERATION_VERSION,
    versionOf: (_command, bytes) => neededVersion('PinsetCommand', bytes),
    tables: [
      PINS,
      TOTALS,
      NAMES,
      OWNERS,
      USERS,
      DENY,
      DOMAINS,
      FOLLOWS,
      PUBLICATIONS,
      IDEMPOTENCY_KEYS,
      EXPIRIES,
      EXPIRY_QUEUE,
    ],
    ...commandCodec,
    keys: ({ request }) => listCids(request).map((cid) => [PINS, cid.bytes]),
    prepare: (command, context) => prepareCommand(command, context, options),
    apply(command, context) {
      if (command.request.kind === 'update-many') {
        for (const { cid } of command.request.updates) options.onSize?.(cid)
      }
      return applyCommand(command, context, onChange)
    },
  }
}

function prepareCommand(
  command: PinsetCommand,
  context: PrepareContext,
  { allocate = () => [], admit }: PinsetMachineOptions,
): PinsetCommand | Promise<PinsetCommand> {
  const { request, idempotency } = command
  if (idempotency !== null) checkRoomForKey(context)
  const denylist = readDenylist(context)
  if (request.kind === 'deny' && !request.remove) checkRoomForRules(denylist, request.rules)
  if (request.kind !== 'pin' && request.kind !== 'pin-many') return command
  const given = request.kind === 'pin' ? [request.pin] : request.pins
  if (admit !== undefined) {
    for (const pin of given) checkAdmitted(admit(pin), request.kind === 'pin' ? null : pin.cid)
  }
  const isAnyDenied = given.some(({ cid }) => denylist.denies(cid))
  return completePins(given, context, allocate, (pins) => ({
    ...command,
    ...(isAnyDenied && { denied: Uint8Array.from(given, ({ cid }) => Number(denylist.denies(cid))) }),
    request: request.kind === 'pin' ? { kind: 'pin', pin: pins[0] ?? request.pin } : { kind: 'pin-many', pins },
  }))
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
