/**
 * Passes requests to the leader. If another peer leads, one call contains all requests that wait, and only a few calls
 * run at a time.
 */
import { InvalidRequestError, type PeerId, RefusedError, type Rpc, toError } from '@pinset/interface'

import type { EntryCodec } from '../codec/entry-codec.ts'
import { LOG_LIMITS } from '../codec/limits.ts'
import { CONSENSUS_METHODS } from '../codec/rpc-codec.ts'
import { type ChangeMembershipRequest, errorToResponse, type ProposedCommand } from '../codec/rpc-messages.ts'
import type { Peerset } from '../driver/peerset.ts'
import type { MembershipChanges } from '../membership/changes.ts'
import { checkMembersKnow, whyTooOld } from '../membership/quorum.ts'
import type { Scheduler } from '../ports.ts'
import { type CommandIds, type Proposer, type Respond, toGroup } from './proposer.ts'
import type { IdentifiedRequest } from './requests.ts'

const MAX_COMMANDS_PER_CALL = 500
const MAX_CALLS = 4
/** The bytes that name the submitter of a call, at most. */
const SUBMITTER_BYTES = 256
/** The bytes for the field number, the length and the serial of a command. */
const COMMAND_OVERHEAD_BYTES = 12
/** The further bytes of a command with an idempotency key, at most. */
const KEY_BYTES = 68

interface Waiting extends CommandIds {
  readonly encoded: Uint8Array
  readonly respond: Respond
}

/** What takes requests when this peer leads. */
interface Dependencies<Command> {
  readonly peerId: PeerId
  readonly proposer: Pick<Proposer<Command>, 'submit'>
  readonly codec: Pick<EntryCodec<Command>, 'encodeCommand' | 'fromPending' | 'version' | 'versionOf'>
  readonly peerset: Pick<Peerset, 'newest'>
  readonly changes: Pick<MembershipChanges, 'make'>
}

export class Forwarder<Command> {
  readonly #rpc: Pick<Rpc, 'call'>
  readonly #scheduler: Scheduler
  readonly #own: Dependencies<Command>
  #leader: PeerId | null = null
  readonly #waiting: Waiting[] = []
  #calls = 0
  /** Ends the calls to the present leader. */
  #ending = new AbortController()
  #isScheduled = false

  constructor(rpc: Pick<Rpc, 'call'>, scheduler: Scheduler, own: Dependencies<Command>) {
    this.#rpc = rpc
    this.#scheduler = scheduler
    this.#own = own
  }

  /** `respond` is called once, perhaps before this call returns. */
  send(leader: PeerId, request: IdentifiedRequest<Command>, respond: Respond): void {
    const { peerId, proposer, changes } = this.#own
    if (leader === peerId) {
      if ('change' in request) void changes.make(request.change, request.requestId).then(respond)
      else proposer.submit(request, respond)
      return
    }

    if (leader !== this.#leader) this.#switchLeader(leader)
    if ('change' in request) this.#sendChange(leader, request, respond)
    else this.#queueCommand(request, respond)
  }

  /** Ends the calls to the present leader. Requests that were not sent yet certainly have no effect. */
  close(): void {
    this.#ending.abort()
    for (const { respond } of this.#waiting.splice(0)) respond({ kind: 'retry', detail: 'the leader has changed' })
  }

  /** Changes are rare, so each one has its own call, and never waits behind commands. */
  #sendChange(leader: PeerId, request: ChangeMembershipRequest, respond: Respond): void {
    const { signal } = this.#ending
    this.#rpc.call(leader, CONSENSUS_METHODS.changeMembership, request, { signal }).then(respond, (err: unknown) => {
      respond(errorToResponse(this.#explainFailedChange(leader, toError(err))))
    })
  }

  #queueCommand(request: ProposedCommand<Command>, respond: Respond): void {
    const { codec, peerset } = this.#own
    try {
      const encoded = codec.encodeCommand(request.command)
      // An older leader cannot know which version the command needs, and its `decode` may drop a field.
      const version = codec.versionOf(codec.fromPending(request.command), encoded)
      checkMembersKnow(peerset.newest.membership.members, version)
      this.#waiting.push({ requestId: request.requestId, idempotency: request.idempotency, encoded, respond })
    } catch (err) {
      respond(errorToResponse(toError(err)))
      return
    }

    this.#scheduleCalls()
  }

  /** An older leader refuses a change that it cannot decode, but cannot name the peers to upgrade. */
  #explainFailedChange(leader: PeerId, error: Error): Error {
    const { codec, peerset } = this.#own
    const { members } = peerset.newest.membership
    const isOlder = members.some(
      ({ peerId, supportedVersion }) => peerId === leader && supportedVersion < codec.version,
    )
    if (!isOlder || !(error instanceof InvalidRequestError)) return error

    return new RefusedError(`${whyTooOld(members, codec.version)} (${error.message})`, { cause: error })
  }

  /** The callers send their requests again, to the new leader. */
  #switchLeader(leader: PeerId): void {
    this.close()
    this.#leader = leader
    this.#ending = new AbortController()
    this.#calls = 0
  }

  /** Waits for the end of this turn, so that its commands share a call. */
  #scheduleCalls(): void {
    if (this.#isScheduled) return

    this.#isScheduled = true
    this.#scheduler.schedule(() => {
      this.#isScheduled = false
      while (this.#waiting.length > 0 && this.#calls < MAX_CALLS) void this.#call()
    })
  }

  async #call(): Promise<void> {
    const { signal } = this.#ending
    const sent = this.#waiting.splice(0, countForOneCall(this.#waiting))
    const group = toGroup(sent, ({ encoded }) => encoded)

    this.#calls += 1
    try {
      const responses = await this.#rpc.call(this.#leader as PeerId, CONSENSUS_METHODS.propose, group, { signal })
      for (const [at, { respond }] of sent.entries()) {
        respond(responses[at] ?? { kind: 'lost', detail: 'the leader sent no response to this request' })
      }
    } catch (err) {
      const response = errorToResponse(toError(err))
      for (const { respond } of sent) respond(response)
    }

    // The calls to a former leader are not counted any more.
    if (signal.aborted) return
    this.#calls -= 1
    if (this.#waiting.length > 0) this.#scheduleCalls()
  }
}

/** How many commands, from the first one, fit into one call. */
export function countForOneCall(waiting: readonly Pick<Waiting, 'encoded' | 'idempotency'>[]): number {
  let bytes = SUBMITTER_BYTES
  for (const [count, { encoded, idempotency }] of waiting.entries()) {
    bytes += encoded.length + COMMAND_OVERHEAD_BYTES + (idempotency === undefined ? 0 : KEY_BYTES)
    if (count === MAX_COMMANDS_PER_CALL || bytes > LOG_LIMITS.maxBatchBytes) return count
  }
  return waiting.length
}
