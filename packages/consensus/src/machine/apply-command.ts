/**
 * Applies one command to the pinset and decides its outcome.
 *
 * The checks have this order: the idempotency key, `ifModifiedIndex`, the request itself.
 */
import type { PinManyOutcome, PinsetChange, StoredRequest } from '@pinset/interface'
import { createCodec, field, pb } from '@pinset/protocol'
import type { ApplyContext, Table } from '@pinset/replica'
import { logField } from '@pinset/replica/internal'
import type { CID } from 'multiformats/cid'
import { crc32 } from 'node:zlib'

import { listCids, type PinsetCommand } from '../codec/command-codec.ts'
import type { KeyedOutcome, OperationOutcome, PinsetRequest } from '../codec/pin-codec.ts'
import { changeDefaults } from './defaults-table.ts'
import { type Extension, readExtensionRequest } from './extension.ts'
import { lookUpKey, passTime, rememberKey } from './idempotency-table.ts'
import { setQuota } from './owner-table.ts'
import { PinWriter } from './pin-table.ts'
import { REFUSALS } from './refusals.ts'

/** `revision` is there if the request has finished before, with the same idempotency key. */
export type CommandOutcome = OperationOutcome & { readonly revision?: number }

/** For each name, the last entry that wrote a version. */
export const NAMES: Table<number> = {
  name: 'name',
  ...createCodec('name row', pb.NameRow, field.single('modifiedIndex', logField.index)),
}

/**
 * Names share 65,536 rows, so no row ever has to be deleted. A collision only causes a needless conflict.
 */
function nameKey({ owner, name }: Pick<StoredRequest, 'owner' | 'name'>): Uint8Array {
  const sum = crc32(`${owner}\0${name}`)
  return Uint8Array.of(sum >>> 8, sum)
}

export function applyCommand(
  command: PinsetCommand,
  context: ApplyContext,
  extensions: readonly Extension[],
  onChange: (change: PinsetChange) => void,
): CommandOutcome {
  const { request, idempotency } = command
  const { rows, index, timeMs } = context

  // A client that got no response repeats its request. It gets the first outcome, and nothing changes.
  passTime(rows, timeMs)
  const known = idempotency && lookUpKey(rows, idempotency)
  if (known !== null) return known

  switch (request.kind) {
    case 'pin':
    case 'unpin': {
      const outcome = changeOne(new PinWriter(command, context, onChange), request, command, context)
      if (idempotency !== null) rememberKey(rows, idempotency, index, outcome)
      return outcome
    }
    case 'pin-many':
    case 'unpin-many':
    case 'update-many':
      return changeMany(new PinWriter(command, context, onChange), request, command.ifModifiedIndex)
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

function changeOne(
  pins: PinWriter,
  request: Extract<PinsetRequest, { readonly kind: 'pin' | 'unpin' }>,
  { ifModifiedIndex, ifNameUnchangedSince }: PinsetCommand,
  { rows, index }: ApplyContext,
): KeyedOutcome {
  if (ifModifiedIndex !== null) {
    const modifiedIndex = pins.get(listCids(request)[0] as CID)?.modifiedIndex ?? 0
    if (modifiedIndex !== ifModifiedIndex) return { kind: 'conflict', modifiedIndex }
  }

  if (request.kind === 'unpin') return pins.remove(request.removal)
  if (request.pin.name === '') return pins.put(request.pin)

  // A caller has chosen the next version of a name from what it has read. Two callers must not both succeed.
  const key = nameKey(request.pin)
  const modifiedIndex = rows.get(NAMES, key) ?? 0
  if (ifNameUnchangedSince !== null && modifiedIndex > ifNameUnchangedSince) return { kind: 'conflict', modifiedIndex }

  const outcome = pins.put(request.pin)
  if (outcome.kind === 'pinned' && outcome.changed) rows.set(NAMES, key, index)
  return outcome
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
  const refusals: { cid: CID; reason: string }[] = []
  const mayChange = ({ cid }: { readonly cid: CID }): boolean => {
    if (since === null) return true

    const row = pins.get(cid)
    const isAllowed = row === undefined ? since === 0 || request.kind !== 'pin-many' : row.modifiedIndex <= since
    if (!isAllowed) refusals.push({ cid, reason: REFUSALS.changedMeanwhile })
    return isAllowed
  }

  if (request.kind === 'pin-many') {
    for (const pin of request.pins.filter(mayChange)) {
      const outcome = pins.put(pin)
      if (outcome.kind === 'refused') refusals.push({ cid: pin.cid, reason: outcome.reason })
    }
  } else if (request.kind === 'unpin-many') {
    for (const removal of request.removals.filter(mayChange)) pins.remove(removal)
  } else {
    for (const update of request.updates.filter(mayChange)) pins.update(update)
  }
  return { kind: 'pinned-many', refused: refusals }
}
