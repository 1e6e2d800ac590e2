/**
 * Takes commands on the leader, lets the state machine prepare them, and puts all waiting commands into one log entry.
 *
 * It proposes an entry when no write is under way, or when the entry is full. The index of the entry is the revision of
 * its changes, and a conditional write must find only one value of a row at each revision. So no two commands of an
 * entry have a common key.
 *
 * A command is first _submitted_, then _preparing_ if `prepare` returns a promise, and then _waiting_ for its entry.
 */
import { InvalidRequestError, messageOf, NoLeaderError, RefusedError, toError } from '@pinset/interface'

import type { CommandGroup, PendingCommand } from '../codec/entry-codec.ts'
import type { RequestId } from '../codec/fields.ts'
import { errorToResponse, type LeaderResponse, type ProposedCommand } from '../codec/rpc-messages.ts'
import type { MemberClocks } from '../membership/member-clocks.ts'
import { checkMembersKnow } from '../membership/quorum.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import type { Key, PrepareContext, Table } from '../state-machine.ts'
import { COMMAND_KEYS } from '../state/command-keys.ts'
import { toRowId } from '../state/tables.ts'

/** Tells the submitter of a request what the leader has done with it. */
export type Respond = (response: LeaderResponse) => void

/** What goes into the log with a command. */
export type CommandIds = Omit<ProposedCommand<unknown>, 'command'>

/** A prepared command that waits for its entry. */
interface Taken<Command> extends CommandIds {
  /** Decoded from `bytes`, as on every other peer. */
  readonly command: Command
  readonly bytes: Uint8Array
  /** Every member needs this version to apply the command. */
  readonly version: number
  /** Whether one of its keys is in a table with `inMemory`. */
  readonly isAboutMemory: boolean
  /** The ids of the rows that `StateMachine.keys` names. */
  readonly keys: readonly string[]
  readonly respond: Respond
}

/** One larger command has an entry for itself. */
const MAX_ENTRY_BYTES = 32 * 1024
/** An entry is applied without a pause. So even a slow state machine must apply it well within an election timeout. */
const MAX_ENTRY_COMMANDS = 128
/** The bytes for the length and the serial of a command, at most. */
const COMMAND_OVERHEAD_BYTES = 33
const TAKEN: LeaderResponse = { kind: 'taken' }

export class Proposer<Command> {
  readonly #runtime: RaftRuntime<Command>
  readonly #clocks: MemberClocks
  /**
   * Commands are prepared together in the next turn of the driver, so that this code stays in the caches of the
   * processor.
   */
  readonly #submitted: (readonly [ProposedCommand<Command>, Respond])[] = []
  /** The commands whose `prepare` has returned a promise, with their deadlines. The oldest is first. */
  readonly #preparing = new Map<Respond, number>()
  #waiting: Taken<Command>[] = []
  #waitingBytes = 0
  /** The last entry of this leader with a command about a table with `inMemory`. */
  #memoryChangedAt = 0
  /** Why nothing is proposed any more. */
  #closed: string | undefined

  constructor(runtime: RaftRuntime<Command>, clocks: MemberClocks) {
    this.#runtime = runtime
    this.#clocks = clocks
    runtime.driver.onTurnBegins(() => this.#proposeWaiting())
  }

  /** Takes a command. `respond` is called once: when it is in the log, or when it certainly is not. */
  submit(proposed: ProposedCommand<Command>, respond: Respond): void {
    const { limits, driver } = this.#runtime
    if (this.#preparing.size > 0) this.#giveUpOverdue()

    const queued = this.#submitted.length + this.#preparing.size + this.#waiting.length
    if (queued >= limits.maxQueuedOperations) {
      respond({ kind: 'retry', detail: `${queued} operations wait on the leader` })
      return
    }

    try {
      this.#checkLeading(proposed.requestId)
    } catch (err) {
      respond(toRefusal(err))
      return
    }

    this.#submitted.push([proposed, respond])
    driver.wake()
  }

  /** Nothing more is proposed here. */
  close(detail: string): void {
    this.#closed = detail
    for (const [, respond] of this.#submitted.splice(0)) respond({ kind: 'retry', detail })
    for (const { respond } of this.#waiting.splice(0)) respond({ kind: 'retry', detail })
  }

  /**
   * @throws {NoLeaderError} when this peer does not lead, or accepts no more proposals.
   * @throws {RefusedError} when the sender of the request is not a member.
   */
  #checkLeading({ peerId, storageId }: RequestId): void {
    const { difference, isLeader, peerset } = this.#runtime
    if (this.#closed !== undefined) throw new NoLeaderError(this.#closed)
    if (!isLeader) throw new NoLeaderError('this peer does not lead')
    // `prepare` would decide from rows that may be wrong.
    if (difference !== undefined) throw new NoLeaderError('the leader has a different state')

    const { members } = peerset.newest.membership
    if (!members.some((member) => member.peerId === peerId && member.storageId === storageId)) {
      throw new RefusedError(
        `${peerId} with the database ${storageId} is not a member of this cluster; add it, or ask a member`,
      )
    }
  }

  #prepareSubmitted(): void {
    const { applier, codec, machine, meta, peerset, term } = this.#runtime
    const context: PrepareContext = {
      timeMs: this.#clocks.nowMs(),
      membership: peerset.newest.membership,
      get: (table, keys) => this.#readCommitted(table, keys),
      all: (table) => applier.state.all(table),
      isAllCurrent: meta.appliedTerm === term && meta.appliedIndex >= this.#memoryChangedAt,
    }

    for (const [proposed, respond] of this.#submitted.splice(0)) {
      const { command, idempotency } = proposed
      try {
        if (idempotency !== undefined) COMMAND_KEYS.checkRoom(context)

        // `prepare` may change its argument, but a repeated request must have the original command.
        const prepared = machine.prepare === undefined ? command : machine.prepare(codec.fromPending(command), context)
        if (prepared instanceof Promise) void this.#takeLater(proposed, prepared, respond)
        else this.#take(proposed, prepared, respond)
      } catch (err) {
        respond(toRefusal(err))
      }
    }
  }

  /** @throws {NoLeaderError} when this peer cannot read the committed state now. The submitter then asks again. */
  async #readCommitted<Value>(table: Table<Value>, keys: readonly Key[]): Promise<readonly (Value | undefined)[]> {
    const runtime = this.#runtime
    const { commitIndex } = runtime.status()
    // A new leader knows what is committed once it has applied an entry of its own term.
    const isUpToDate = (): boolean =>
      !runtime.isLeader || (runtime.meta.appliedTerm === runtime.term && runtime.appliedIndex >= commitIndex)
    const deadlineMs = runtime.clock.nowMs() + runtime.limits.leaderWaitMs

    try {
      const isInTime = await runtime.conditions.until(isUpToDate, { deadlineMs })
      if (isInTime && runtime.isLeader) return await runtime.applier.read((state) => state.getMany(table, keys))
    } catch (cause) {
      throw new NoLeaderError(messageOf(cause), { cause })
    }
    throw new NoLeaderError('the leader has not applied its log yet')
  }

  async #takeLater(ids: CommandIds, preparing: Promise<Command>, respond: Respond): Promise<void> {
    const { clock, limits } = this.#runtime
    this.#preparing.set(respond, clock.nowMs() + limits.leaderWaitMs)

    try {
      const command = await preparing
      const isGivenUp = !this.#preparing.has(respond)
      if (isGivenUp) return

      // The leader and the members may have changed during the wait.
      this.#checkLeading(ids.requestId)
      this.#take(ids, command, respond)
      this.#runtime.driver.wake()
    } catch (err) {
      if (this.#preparing.has(respond)) respond(toRefusal(err))
    } finally {
      this.#preparing.delete(respond)
    }
  }

  /** Otherwise promises that never settle would fill the queue for ever. */
  #giveUpOverdue(): void {
    const nowMs = this.#runtime.clock.nowMs()
    for (const [respond, deadlineMs] of this.#preparing) {
      if (deadlineMs >= nowMs) return
      this.#preparing.delete(respond)
      respond({ kind: 'retry', detail: 'the state machine has not prepared the command in time' })
    }
  }

  /** A command that the followers cannot decode would stop the log for ever. So the leader decodes it first. */
  #take({ requestId, idempotency }: CommandIds, prepared: PendingCommand<Command>, respond: Respond): void {
    const { applier, codec, machine } = this.#runtime
    if (prepared === undefined && machine.prepare !== undefined) {
      throw new InvalidRequestError('`prepare` has returned nothing; let it return the command')
    }

    const bytes = codec.encodeCommand(prepared)
    const command = codec.decodeCommand(bytes)
    const rows = machine.keys?.(command) ?? []
    const isAboutMemory = rows.some(([table]) => table.inMemory === true)
    const keys = rows.map(([table, key]) => {
      applier.state.checkDeclared(table)
      return toRowId(table, key)
    })

    const version = codec.versionOf(command, bytes)
    this.#waiting.push({ requestId, idempotency, command, bytes, version, isAboutMemory, keys, respond })
    this.#waitingBytes += bytes.length + COMMAND_OVERHEAD_BYTES
  }

  /** Proposes what waits, at the beginning of a turn of the driver. */
  #proposeWaiting(): void {
    const { driver } = this.#runtime
    if (this.#submitted.length > 0) this.#prepareSubmitted()

    // While the disk is busy, more commands arrive. They share one entry and one sync, and lose no time by it.
    while (this.#waiting.length > 0 && (driver.persisterFree || this.#waitingBytes >= MAX_ENTRY_BYTES)) {
      const taken = this.#refuseTooNew(this.#nextEntry())
      if (taken.length > 0) this.#propose(taken)
    }
  }

  /** Returns the commands that all members can apply. The members may have changed while the commands waited. */
  #refuseTooNew(taken: readonly Taken<Command>[]): readonly Taken<Command>[] {
    const { members } = this.#runtime.peerset.newest.membership
    return taken.filter(({ version, respond }) => {
      try {
        checkMembersKnow(members, version)
        return true
      } catch (err) {
        respond(toRefusal(err))
        return false
      }
    })
  }

  /** Removes the commands of one entry from the queue: at least one, and in the order of their arrival. */
  #nextEntry(): readonly Taken<Command>[] {
    const used = new Set<string>()
    let bytes = 0
    let count = 0

    for (const taken of this.#waiting) {
      const size = bytes + taken.bytes.length + COMMAND_OVERHEAD_BYTES
      const isFull = size > MAX_ENTRY_BYTES || count === MAX_ENTRY_COMMANDS
      const hasCommonKey = taken.keys.some((key) => used.has(key))
      if (count > 0 && (isFull || hasCommonKey)) break

      for (const key of taken.keys) used.add(key)
      bytes = size
      count += 1
    }

    this.#waitingBytes -= bytes
    return this.#waiting.splice(0, count)
  }

  #propose(taken: readonly Taken<Command>[]): void {
    const { codec, driver, usedVersion } = this.#runtime
    const bySubmitter = groupBySubmitter(taken)
    const version = Math.max(usedVersion, ...taken.map((each) => each.version))
    const data = codec.encodeEntry(
      {
        version,
        timeMs: this.#clocks.nowMs(),
        groups: bySubmitter.map((group) => toGroup(group, ({ bytes }) => bytes)),
      },
      bySubmitter.map((group) => toGroup(group, ({ command }) => command)),
    )

    const respondToAll = (response: LeaderResponse): void => {
      for (const each of taken) each.respond(response)
    }
    driver.propose(data, {
      done: ({ index }) => {
        if (taken.some((each) => each.isAboutMemory)) this.#memoryChangedAt = index
        respondToAll(TAKEN)
      },
      dropped: ({ detail }) => respondToAll({ kind: 'retry', detail }),
    })
  }
}

/** Nothing was proposed, so the caller must not learn "unknown". */
function toRefusal(cause: unknown): LeaderResponse {
  const response = errorToResponse(toError(cause))
  return response.kind === 'lost' ? { kind: 'refused', error: new RefusedError(response.detail, { cause }) } : response
}

/** An entry names each submitter only once, because the name is longer than most commands. */
function groupBySubmitter<Command>(taken: readonly Taken<Command>[]): readonly (readonly Taken<Command>[])[] {
  const groups: [Taken<Command>, ...Taken<Command>[]][] = []
  for (const each of taken) {
    const group = groups.find(([first]) => isSameSubmitter(first.requestId, each.requestId))
    if (group === undefined) groups.push([each])
    else group.push(each)
  }
  return groups
}

function isSameSubmitter(a: RequestId, b: RequestId): boolean {
  return a.peerId === b.peerId && a.storageId === b.storageId && a.startedMs === b.startedMs
}

/** @param requests - of one submitter, at least one. */
export function toGroup<Request extends CommandIds, Command>(
  requests: readonly Request[],
  toCommand: (request: Request) => Command,
): CommandGroup<Command> {
  const { peerId, storageId, startedMs } = (requests[0] as Request).requestId
  const lowWater = requests.reduce((highest, { requestId }) => Math.max(highest, requestId.lowWater), 0)
  const serials = requests.map(({ requestId }) => requestId.serial)
  const group = { peerId, storageId, startedMs, lowWater, serials, commands: requests.map(toCommand) }
  if (requests.every(({ idempotency }) => idempotency === undefined)) return group

  const keys = requests.flatMap(({ requestId: { serial }, idempotency }) =>
    idempotency ? { ...idempotency, serial } : [],
  )
  return { ...group, keys }
}
