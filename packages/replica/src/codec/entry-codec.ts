/**
 * The content of log entries.
 *
 * Every field is checked when it is decoded, because other peers may send damaged or newer data. An entry of a newer
 * version is an `UpgradeRequiredError`. It is never skipped.
 */
import { CorruptError, InvalidRequestError, MAX_ROW_BYTES, messageOf } from '@pinset/interface'
import { createCodec, field, pb, skipUnknownFields, type ValueOf } from '@pinset/protocol'
import type { Entry } from '@pinset/raft'
import * as z from 'zod'

import type { StateMachine } from '../state-machine.ts'
import { submitter, type RequestId, timeMs } from './fields.ts'
import { type Idempotency, idempotencyKey } from './idempotency-key.ts'
import { LOG_LIMITS, UpgradeRequiredError } from './limits.ts'
import { decodeMembershipEntry, type MembershipEntry } from './membership-codec.ts'

/** Commands of one submitter, each with its serial. */
export interface CommandGroup<Command> extends Omit<RequestId, 'serial'> {
  readonly serials: readonly number[]
  readonly commands: readonly Command[]
  /** For the commands that have an idempotency key. */
  readonly keys?: readonly (Idempotency & { readonly serial: number })[] | null | undefined
}

/** The content of an `operations` entry. log.proto describes the fields. */
export interface Batch<Command> {
  readonly version: number
  readonly timeMs: number
  readonly groups: readonly CommandGroup<Command>[]
  readonly rollback?: RollbackStep | undefined
}

type EntryContent<Command> =
  | { readonly kind: 'noop' }
  | ({ readonly kind: 'operations' } & Batch<Command>)
  | ({ readonly kind: 'membership' } & MembershipEntry)

export interface DecodedEntry<Command> {
  readonly entry: Entry
  readonly content: EntryContent<Command>
}

const { maxBatchBytes, maxBatchCommands, maxCommandBytes, maxOpenRequests } = LOG_LIMITS

const commandKey = z.object({ serial: field.int({ min: 1 }), key: idempotencyKey, fingerprint: field.hash })

export const commandGroup = submitter
  .extend({
    serials: field.list(field.int({ min: 1 }), maxBatchCommands),
    commands: field.list(field.bytes({ max: maxCommandBytes }), maxBatchCommands),
    keys: field.single('items', field.list(commandKey, maxBatchCommands)).nullish(),
  })
  .check((context) => {
    const { serials, commands, lowWater } = context.value
    if (serials.length === 0 || serials.length !== commands.length) {
      field.refuse(context, `${serials.length} for ${commands.length} commands`, 'serials')
    }
    if (serials.some((serial) => serial > lowWater + maxOpenRequests)) {
      field.refuse(context, `more than ${maxOpenRequests} above the low-water mark`, 'serials')
    }
  })

const rollbackStep = field.oneof({
  stage: ['piece', field.bytes({ min: 1, max: MAX_ROW_BYTES })],
  discard: field.empty,
  switch: ['term', field.int({ min: 1 })],
})
export type RollbackStep = ValueOf<typeof rollbackStep>

const maxBatch = { maxBytes: maxBatchBytes }
const header = z.object({ version: field.int({ min: 1 }) })
const versionOnly = createCodec('batch', skipUnknownFields(pb.BatchHeader), header, maxBatch)
export const batch = createCodec(
  'batch',
  pb.Batch,
  header.extend({ timeMs, groups: field.list(commandGroup, maxBatchCommands), rollback: rollbackStep.nullish() }),
  maxBatch,
)

/** The `StateMachine.version` that a peer needs for this entry. */
export function versionOfEntry({ kind, data }: Entry): number {
  if (kind === 'noop') return 1
  return (kind === 'membership' ? decodeMembershipEntry(data) : versionOnly.decode(data)).version
}

/** The bytes of a command. The program cannot change them. */
class EncodedCommand {
  readonly bytes: Uint8Array

  constructor(bytes: Uint8Array) {
    this.bytes = bytes
  }
}

/** A command on its way to the log. See `EntryCodec.toPending`. */
export type PendingCommand<Command> = Command | EncodedCommand

/** Encodes and decodes the entries of one state machine. */
export class EntryCodec<Command> {
  readonly #machine: Pick<StateMachine<Command, unknown>, 'encode' | 'decode' | 'versionOf' | 'unchecked'>
  /** The highest version that this peer can apply. */
  readonly version: number
  /** Entries that are decoded but not applied yet, by their data. So no entry is decoded twice. */
  readonly #decoded = new WeakMap<Uint8Array, EntryContent<Command>>()

  constructor(
    machine: Pick<StateMachine<Command, unknown>, 'encode' | 'decode' | 'version' | 'versionOf' | 'unchecked'>,
  ) {
    this.#machine = machine
    this.version = machine.version ?? 1
  }

  /** @throws {InvalidRequestError} when the state machine throws, or the command is too large. */
  encodeCommand(command: PendingCommand<Command>): Uint8Array {
    if (command instanceof EncodedCommand) return command.bytes

    let bytes: Uint8Array
    try {
      bytes = this.#isolate(this.#machine.encode(command))
    } catch (cause) {
      throw new InvalidRequestError(messageOf(cause), { cause })
    }

    if (bytes.length <= maxCommandBytes) return bytes
    throw new InvalidRequestError(`the command has ${bytes.length} bytes, at most ${maxCommandBytes} are allowed`)
  }

  /** @throws {InvalidRequestError} when the state machine refuses the bytes. */
  decodeCommand(bytes: Uint8Array): Command {
    try {
      return this.#machine.decode(this.#isolate(bytes))
    } catch (cause) {
      throw new InvalidRequestError(messageOf(cause), { cause })
    }
  }

  /**
   * Encodes a command at once, because the program may change its object later. The command of an `unchecked` machine
   * is returned as it is.
   *
   * @throws {InvalidRequestError} when the command cannot be encoded.
   */
  toPending(command: Command): PendingCommand<Command> {
    return this.#machine.unchecked === true ? command : new EncodedCommand(this.encodeCommand(command))
  }

  /**
   * Returns a new object at each call, if `toPending` has encoded the command.
   *
   * @throws {InvalidRequestError} when the state machine refuses the bytes.
   */
  fromPending(pending: PendingCommand<Command>): Command {
    return pending instanceof EncodedCommand ? this.decodeCommand(pending.bytes) : pending
  }

  /**
   * See `StateMachine.versionOf`.
   *
   * @throws {InvalidRequestError} when the state machine throws, or names a version that it does not have.
   */
  versionOf(command: Command, bytes: Uint8Array): number {
    let needed: number
    try {
      needed = this.#machine.versionOf?.(command, bytes) ?? this.version
    } catch (cause) {
      throw new InvalidRequestError(messageOf(cause), { cause })
    }

    if (needed <= this.version) return needed
    throw new InvalidRequestError(`the command needs version ${needed}; increase the version of the state machine`)
  }

  /**
   * The data of an entry that this leader makes.
   *
   * @param decoded - the same commands, which the leader has decoded already.
   */
  encodeEntry(encoded: Batch<Uint8Array>, decoded: Batch<Command>['groups']): Uint8Array {
    // Copy the bytes out of the encoder's shared buffer. Otherwise the log would keep that buffer in memory.
    const data = batch.encode(encoded).slice()
    this.#decoded.set(data, { kind: 'operations', version: encoded.version, timeMs: encoded.timeMs, groups: decoded })
    return data
  }

  /**
   * The reason why an entry cannot be decoded, and must not be appended to the log. Null when all entries can be
   * decoded.
   */
  findUnreadable(entries: readonly Entry[]): Error | null {
    const { decoded, stopped } = this.decodeEntries(entries)
    for (const { entry, content } of decoded) {
      if (content.kind === 'operations') this.#decoded.set(entry.data, content)
    }
    return stopped
  }

  /** Decodes entries up to the first one that cannot be decoded. `stopped` is the error of that entry, or null. */
  decodeEntries(entries: readonly Entry[]): {
    readonly decoded: readonly DecodedEntry<Command>[]
    readonly stopped: Error | null
  } {
    const decoded: DecodedEntry<Command>[] = []
    for (const entry of entries) {
      try {
        decoded.push({ entry, content: this.#decoded.get(entry.data) ?? this.#decodeContent(entry) })
        this.#decoded.delete(entry.data)
      } catch (cause) {
        const why = `entry ${entry.index} of term ${entry.term}: ${messageOf(cause)}`
        const KindOfError = cause instanceof UpgradeRequiredError ? UpgradeRequiredError : CorruptError
        return { decoded, stopped: new KindOfError(why, { cause }) }
      }
    }
    return { decoded, stopped: null }
  }

  /** A command may contain the buffer that it is encoded in. A change of the command must not reach the log. */
  #isolate(bytes: Uint8Array): Uint8Array {
    return this.#machine.unchecked === true ? bytes : Buffer.from(bytes)
  }

  #decodeContent({ kind, data }: Entry): EntryContent<Command> {
    if (kind === 'noop') return { kind }
    if (kind === 'membership') return { kind, ...decodeMembershipEntry(data, this.version) }

    // Read the version first. Otherwise the new fields of a newer release would look like damage.
    const { version } = versionOnly.decode(data)
    if (version > this.version) {
      throw new UpgradeRequiredError(
        `version ${version} is unknown here (known up to version ${this.version}); upgrade this peer, nothing after it is applied`,
      )
    }

    const { timeMs, groups, rollback } = batch.decode(data)
    if (rollback) return { kind, version, timeMs, groups: [], rollback }

    const decode = (bytes: Uint8Array): Command => this.#machine.decode(this.#isolate(bytes))
    return { kind, version, timeMs, groups: groups.map((each) => ({ ...each, commands: each.commands.map(decode) })) }
  }
}
