/**
 * Applies one command to the pinset and decides its outcome.
 *
 * The checks have this order: the idempotency key, `ifModifiedIndex`, the name, the request itself.
 */
import { type AppliedChange, NOT_PINNED_INDEX, type PinManyOutcome, type Refusal } from '@pinset/interface'
import type { ApplyContext } from '@pinset/replica'
import type { CID } from 'multiformats/cid'

import { listCids, type PinsetCommand } from '../codec/command-codec.ts'
import type { KeyedOutcome, OperationOutcome, PinsetRequest } from '../codec/pin-codec.ts'
import { refusalOf } from '../codec/refusals.ts'
import { changeDefaults } from './defaults-table.ts'
import { type Extension, readExtensionRequest, renameReferences } from './extension.ts'
import { PIN_KEYS } from './idempotency-table.ts'
import { setQuota } from './owner-table.ts'
import { PinWriter } from './pin-table.ts'

/** `revision` is there if the request has finished before, with the same idempotency key. */
export type CommandOutcome = OperationOutcome & { readonly revision?: number }

export function applyCommand(
  command: PinsetCommand,
  context: ApplyContext,
  extensions: readonly Extension[],
  onChange: (change: AppliedChange) => void,
): CommandOutcome {
  const { request, idempotency } = command
  const { rows, index, timeMs } = context

  // A client that got no response repeats its request. It gets the first outcome, and nothing changes.
  PIN_KEYS.passTime(rows, timeMs)
  const use = idempotency && PIN_KEYS.lookUp(rows, idempotency)
  if (use?.kind === 'known') return { ...use.outcome, revision: use.revision }
  if (use !== null && use.kind !== 'new') return use

  switch (request.kind) {
    case 'pin':
    case 'unpin': {
      const pins = new PinWriter(command, context, onChange)
      const outcome = changeOne(pins, request, command)
      reportRemovals(pins, extensions, context)

      const isFinal = outcome.kind !== 'conflict' || idempotency?.retriesOnConflict !== true
      if (idempotency !== null && isFinal) PIN_KEYS.remember(rows, idempotency, index, outcome)
      return outcome
    }
    case 'pin-many':
    case 'unpin-many':
    case 'update-many': {
      const pins = new PinWriter(command, context, onChange)
      const outcome = changeMany(pins, request, command.ifModifiedIndex)
      reportRemovals(pins, extensions, context)
      return outcome
    }
    case 'rename': {
      const pins = new PinWriter(command, context, onChange)
      if (!pins.names.areCurrent) return { kind: 'conflict', modifiedIndex: NOT_PINNED_INDEX }

      const outcome = pins.rename(request)
      if (outcome.kind === 'done') renameReferences(extensions, rows, request)
      return outcome
    }
    case 'defaults':
      return changeDefaults(rows, request.defaults)
    case 'set-quota':
      setQuota(rows, request.owner, request.quota)
      return { kind: 'done' }
    case 'extension': {
      const { extension, command: change } = readExtensionRequest(extensions, request)
      return extension.apply(change, context)
    }
  }
}

function reportRemovals({ removed }: PinWriter, extensions: readonly Extension[], context: ApplyContext): void {
  if (removed.length === 0) return
  for (const extension of extensions) extension.onRemove?.(removed, context)
}

function changeOne(
  pins: PinWriter,
  request: Extract<PinsetRequest, { readonly kind: 'pin' | 'unpin' }>,
  { ifModifiedIndex }: PinsetCommand,
): KeyedOutcome {
  if (ifModifiedIndex !== null) {
    const modifiedIndex = pins.get(listCids(request)[0] as CID)?.modifiedIndex ?? NOT_PINNED_INDEX
    if (modifiedIndex !== ifModifiedIndex) return { kind: 'conflict', modifiedIndex }
  }

  return request.kind === 'pin' ? pins.put(pins.names.number(request.pin)) : pins.remove(request.removal)
}

/**
 * Changes many pins. A refused pin does not stop the others.
 *
 * @param since - see `PinManyOptions.ifUnchangedSince`.
 */
function changeMany(
  pins: PinWriter,
  request: Extract<PinsetRequest, { readonly kind: `${string}-many` }>,
  since: number | null,
): PinManyOutcome {
  const refusals: (Refusal & { cid: CID })[] = []
  const mayChange = ({ cid }: { readonly cid: CID }): boolean => {
    if (since === null) return true

    const row = pins.get(cid)
    const isAllowed =
      row === undefined ? since === NOT_PINNED_INDEX || request.kind !== 'pin-many' : row.modifiedIndex <= since
    if (!isAllowed) refusals.push({ cid, ...refusalOf('changed-meanwhile') })
    return isAllowed
  }

  if (request.kind === 'pin-many') {
    for (const pin of request.pins.filter(mayChange)) {
      const outcome = pins.put(pin)
      if (outcome.kind === 'refused') refusals.push({ cid: pin.cid, code: outcome.code, reason: outcome.reason })
      if (outcome.kind === 'conflict') refusals.push({ cid: pin.cid, ...refusalOf('name-conflict') })
    }
  } else if (request.kind === 'unpin-many') {
    for (const removal of request.removals.filter(mayChange)) pins.remove(removal)
  } else {
    for (const update of request.updates.filter(mayChange)) {
      if (!pins.update(update)) refusals.push({ cid: update.cid, ...refusalOf('changed-meanwhile') })
    }
  }

  pins.names.finishList()
  return { kind: 'pinned-many', refused: refusals }
}
