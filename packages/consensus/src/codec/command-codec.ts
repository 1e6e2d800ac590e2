/** The commands of the pinset, as they are in the log. */
import {
  InvalidRequestError,
  type LogPinOptions,
  PIN_MANY_LIMITS,
  type PinManyOptions,
  UNKNOWN_ACTOR,
} from '@pinset/interface'
import { bytesKey } from '@pinset/model'
import { createCodec, field, pb, type ValueOf } from '@pinset/protocol'
import { idempotencyKey, logField, parseIdempotencyKey } from '@pinset/replica/internal'
import type { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'
import * as z from 'zod'

import { actor, optional } from './fields.ts'
import {
  nameUpdate,
  encodePinsetRequest,
  manyPins,
  pinsetRequest,
  type PinsetRequest,
  shardToRequest,
  toLoggedRequest,
} from './pin-codec.ts'

export const commandCodec = createCodec(
  'command',
  pb.PinsetCommand,
  z.object({
    request: pinsetRequest,
    idempotency: z.object({ key: idempotencyKey, fingerprint: field.hash, retriesOnConflict: z.boolean() }).nullable(),
    ifModifiedIndex: logField.index.nullable(),
    ifNameUnchangedSince: logField.index.nullable(),
    names: field.list(nameUpdate, PIN_MANY_LIMITS.maxPins),
    numbering: optional(field.word(pb.Numbering)),
    actor,
    isNew: z.boolean(),
    isUpload: z.boolean(),
    holder: optional(field.peerId),
    isPlanned: optional(z.boolean()),
    shards: optional(manyPins),
    denied: optional(field.bytes({ max: PIN_MANY_LIMITS.maxPins })),
  }),
)
/** A request, who has asked for it, and under which conditions. log.proto describes the fields. */
export type PinsetCommand = ValueOf<typeof commandCodec>

/** @throws {InvalidRequestError} when an option is invalid. */
export function toCommand(request: PinsetRequest, options: LogPinOptions & PinManyOptions): PinsetCommand {
  const { idempotencyKey: key, actor = UNKNOWN_ACTOR, isNew = false, isUpload = false } = options
  const { ifNameUnchangedSince = null } = options
  const ifModifiedIndex = options.ifModifiedIndex ?? options.ifUnchangedSince ?? null
  if (ifModifiedIndex !== null && (!Number.isSafeInteger(ifModifiedIndex) || ifModifiedIndex < 0)) {
    throw new InvalidRequestError(`ifModifiedIndex must be an integer from 0, not ${ifModifiedIndex}`)
  }
  if (request.kind.endsWith('-many') || request.kind === 'rename') checkMany(listCids(request))

  const { names = [], numbering, original, retriesOnConflict = false, holder, isPlanned } = options
  const conditions = { ifModifiedIndex, ifNameUnchangedSince, names, numbering }
  const isOnePin = request.kind === 'pin' || (request.kind === 'pin-many' && request.pins.length === 1)
  const shards = isOnePin ? options.shards?.map(shardToRequest) : undefined
  if (shards !== undefined) checkMany([...listCids(request), ...shards.map(({ cid }) => cid)])

  const command = { request, idempotency: null, ...conditions, actor, isNew, isUpload, holder, isPlanned, shards }
  if (key === undefined) return command

  const asked = original && {
    request: { kind: 'pin', pin: toLoggedRequest(original) } as const,
    ifModifiedIndex: original.ifModifiedIndex ?? null,
    isNew: false,
  }
  const fingerprint = computeFingerprint(asked ?? command)
  return { ...command, idempotency: { key: parseIdempotencyKey(key), fingerprint, retriesOnConflict } }
}

/** The CIDs that a request may change, without their shards. */
export function listCids(request: PinsetRequest): readonly CID[] {
  switch (request.kind) {
    case 'pin':
      return [request.pin.cid]
    case 'unpin':
      return [request.removal.cid]
    case 'pin-many':
      return request.pins.map(({ cid }) => cid)
    case 'unpin-many':
      return request.removals.map(({ cid }) => cid)
    case 'update-many':
      return request.updates.map(({ cid }) => cid)
    case 'rename':
      return request.cids
    case 'defaults':
    case 'set-quota':
    case 'extension':
      return []
  }
}

function checkMany(cids: readonly CID[]): void {
  const { size } = new Set(cids.map(({ bytes }) => bytesKey(bytes)))
  if (size === 0 || size < cids.length || size > PIN_MANY_LIMITS.maxPins) {
    throw new InvalidRequestError(
      `the request has ${cids.length} pins of ${size} CIDs; it must have 1 to ${PIN_MANY_LIMITS.maxPins} pins of different CIDs`,
    )
  }
}

/**
 * SHA-256 of the client's request, without what the leader adds. Only the peer that received the request computes it:
 * another release, or a decoded copy of the request, could give another one.
 */
function computeFingerprint(command: Pick<PinsetCommand, 'request' | 'ifModifiedIndex' | 'isNew'>): Uint8Array {
  const head = JSON.stringify([command.ifModifiedIndex, command.isNew])
  const bytes = Buffer.concat([Buffer.from(`${head.length}:${head}`), encodePinsetRequest(command.request)])
  // With the output `buffer`, Node.js allocates memory outside of the heap, which takes longer than the hash.
  return new Uint8Array(Buffer.from(hash('sha256', bytes, 'binary'), 'binary'))
}
