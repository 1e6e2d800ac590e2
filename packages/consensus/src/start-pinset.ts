/** The replicated pinset as a library, without IPFS and without HTTP. */
import {
  type Committed,
  DEFAULT_PIN_OPTIONS,
  type FoundPins,
  InvalidRequestError,
  messageOf,
  type Pin,
  type PinOptions,
  type PinOutcome,
  type PinRequest,
  type ReadOptions,
  type UnpinOutcome,
  type WriteOptions,
} from '@pinset/interface'
import { parseCid } from '@pinset/model'
import {
  type AppliedCommands,
  type PeerIdInput,
  type Recovered,
  type RecoverOptions,
  recoverReplica,
  type RestoreOptions,
  restoreReplica,
  type StartOptions,
  type WatchOptions,
} from '@pinset/replica'
import {
  ABORT_OPTIONS,
  checkArgument,
  checkOptions,
  checkStartOptions,
  ClusterNode,
  READ_OPTIONS,
  type Shape,
  type StartedNode,
  startNode,
  toPeerId,
  WATCH_OPTIONS,
} from '@pinset/replica/internal'
import { CID } from 'multiformats/cid'
import * as z from 'zod'

import type { PinsetCommand } from './codec/command-codec.ts'
import { createPinsetMachine } from './machine/machine.ts'
import { PinsetConsensus, type PinsetConsensusComponents } from './pinset-consensus.ts'

const LIST = z.array(z.unknown())

/** The codec of the log checks the values. */
const PIN_FIELDS = ['cid', ...Object.keys(DEFAULT_PIN_OPTIONS), 'visibility']
const PIN = z.strictObject({
  ...Object.fromEntries(PIN_FIELDS.map((name) => [name, z.unknown().optional()])),
  userAllocations: LIST.optional(),
})

const WRITE_OPTIONS = z.strictObject({
  ...ABORT_OPTIONS.shape,
  ifModifiedIndex: z.int().min(0).optional(),
  idempotencyKey: z.string().optional(),
  actor: z.string().optional(),
} satisfies Shape<WriteOptions>)

/** The options of `startPinset`. */
export type StartPinsetOptions = StartOptions & Pick<PinsetConsensusComponents, 'admit' | 'allocate'>

/** A CID with any of its options. By default, the pin is recursive, has no name, and never expires. */
export interface PinInput extends Partial<Omit<PinOptions, 'pinUpdate' | 'userAllocations'>> {
  readonly cid: CID | string
  /** An older version that is pinned. The new pin gets its allocated peers. */
  readonly pinUpdate?: CID | string | null
  /** Peers that the user prefers for the allocation. */
  readonly userAllocations?: readonly PeerIdInput[]
}

/** A write that `watch` reports. */
export type PinCommand =
  | { readonly kind: 'pin'; readonly pin: PinRequest }
  /** With `requestId`, only this request has expired, and other requests may still keep the CID. */
  | { readonly kind: 'unpin'; readonly cid: CID; readonly requestId?: string | undefined }

/**
 * Starts one node of a replicated pinset. Its promises and errors are those of `startReplica`.
 *
 * @example
 *   const node = await startPinset({ directory, listen: ['/ip4/0.0.0.0/tcp/9096'], secret, mode: { kind: 'found' } })
 *   await node.logPin({ cid })
 *   await node.stop()
 */
export async function startPinset(options: StartPinsetOptions): Promise<PinsetNode> {
  checkStartOptions(options, { admit: z.function().optional(), allocate: z.function().optional() })

  const { admit, allocate } = options
  const started = await startNode(options, {
    machine: createPinsetMachine(),
    create: (components, init) => new PinsetConsensus({ ...components, admit, allocate }, init),
  })
  return new PinsetNode(started)
}

/** Creates the directory of a new cluster with the pins of a backup. See `restoreReplica`. */
export async function restorePinset(options: Omit<RestoreOptions, 'machine'>): Promise<void> {
  await restoreReplica({ ...withoutHooks(options), machine: createPinsetMachine() })
}

/** Makes a stopped node the only member, because the majority is lost for good. See `recoverReplica`. */
export async function recoverPinset(options: Omit<RecoverOptions, 'machine'>): Promise<Recovered> {
  return await recoverReplica({ ...withoutHooks(options), machine: createPinsetMachine() })
}

/** A running node of a replicated pinset. Every node takes writes, and forwards them to the leader. */
export class PinsetNode extends ClusterNode {
  readonly #consensus: PinsetConsensus

  constructor(started: StartedNode<PinsetConsensus>) {
    super(started)
    this.#consensus = started.replica
  }

  /**
   * Adds a CID to the pinset, or changes its options. Resolves when the change is on disk on a majority, and applied on
   * this node. Only the outcome `pinned` is a success.
   *
   * @throws {InvalidRequestError} when the CID or an option is wrong. Nothing was proposed.
   * @throws {RefusedError} when `admit` has refused the pin, or this node was removed. Nothing was proposed.
   * @throws {NoLeaderError} when there was no leader in time. Nothing was proposed.
   * @throws {OverloadedError} when too many writes wait. Nothing was proposed.
   * @throws {DivergedError} when this node knows that its state differs. Nothing was proposed.
   * @throws {CommitOutcomeUnknownError} when the pin was proposed, but the result is unknown.
   */
  async logPin(pin: PinInput, options?: WriteOptions): Promise<Committed<PinOutcome>> {
    checkOptions(options, WRITE_OPTIONS)
    return await this.#consensus.logPin(toPinRequest(pin), options)
  }

  /**
   * Removes a CID from the pinset.
   *
   * @throws the same errors as `logPin`.
   */
  async logUnpin(cid: CID | string, options?: WriteOptions): Promise<Committed<UnpinOutcome>> {
    checkOptions(options, WRITE_OPTIONS)
    return await this.#consensus.logUnpin(toCid(cid), options)
  }

  /**
   * Reads the pins of some CIDs at one revision, as new as the options require.
   *
   * @throws {RevisionTimeoutError} when this node did not reach `minRevision` in time.
   * @throws {NoLeaderError} when the read is `linearizable`, and no leader has confirmed it in time.
   * @throws {RefusedError} when this node is no member.
   * @throws {DivergedError} when this node knows that its state differs.
   */
  async find(cids: readonly (CID | string)[], options?: ReadOptions): Promise<FoundPins> {
    checkArgument('cids', cids, LIST)
    checkOptions(options, READ_OPTIONS)
    return await this.#consensus.gate.guardRead(() => this.#consensus.find(cids.map(toCid), options))
  }

  /**
   * Lists all pins at one revision, in the order of their CID bytes.
   *
   * @throws the same errors as `find`.
   */
  async *pins(options: ReadOptions = {}): AsyncIterable<Pin> {
    checkOptions(options, READ_OPTIONS)

    this.#consensus.gate.check('read')
    await using view = await this.#consensus.state(options)
    this.#consensus.gate.check('read')
    for await (const { pin } of view.pins({ signal: options.signal })) yield pin
  }

  /**
   * The pins and unpins that have succeeded, in order and each once. See `ReplicaNode.watch`.
   *
   * @throws {CompactedError} when this node no longer has the next revision, or after a rollback or a recovery.
   * @throws {RefusedError} when this node is no member.
   * @throws {DivergedError} when this node knows that its state differs.
   * @throws {NoLeaderError} when there is no leader, and `requireLeader` is set.
   * @throws {StoppedError} when this node stops or halts.
   */
  watch(options?: WatchOptions): AsyncIterable<AppliedCommands<PinCommand>> {
    checkOptions(options, WATCH_OPTIONS)
    return selectPinCommands(this.#consensus.watch(options))
  }
}

/** A program may pass all its start options, but a replica does not know those of a pinset. */
function withoutHooks<Options>(
  options: Options & { readonly admit?: unknown; readonly allocate?: unknown },
): Omit<Options, 'admit' | 'allocate'> {
  checkArgument('options', options, z.object({}))

  const { admit: _admit, allocate: _allocate, ...others } = options
  return others
}

async function* selectPinCommands(
  revisions: AsyncIterable<AppliedCommands<PinsetCommand>>,
): AsyncGenerator<AppliedCommands<PinCommand>> {
  for await (const applied of revisions) {
    const commands = applied.commands.flatMap((command) => toPinCommand(command) ?? [])
    if (commands.length > 0) yield { ...applied, commands }
  }
}

/** A `PinsetNode` writes no other kind of request. */
function toPinCommand({ request }: PinsetCommand): PinCommand | undefined {
  if (request.kind === 'pin') return { kind: 'pin', pin: request.pin }
  if (request.kind === 'unpin') return { kind: 'unpin', cid: request.removal.cid, requestId: request.removal.requestId }
  return undefined
}

function toPinRequest(pin: PinInput): PinRequest {
  checkArgument('pin', pin, PIN)
  const { cid, userAllocations = [], pinUpdate = null, ...options } = pin

  // JavaScript callers pass `undefined` for "the default".
  const given = Object.fromEntries(Object.entries(options).filter(([, value]) => value !== undefined))
  return {
    ...DEFAULT_PIN_OPTIONS,
    ...given,
    cid: toCid(cid),
    pinUpdate: pinUpdate === null ? null : toCid(pinUpdate),
    userAllocations: userAllocations.map(toPeerId),
  }
}

function toCid(input: CID | string): CID {
  try {
    // The program may have another copy of multiformats.
    return CID.asCID(input) ?? parseCid(String(input))
  } catch (cause) {
    throw new InvalidRequestError(`give a CID, as an object or as text: ${messageOf(cause)}`, { cause })
  }
}
