/**
 * Reads of the state. A local read shows what this peer has applied. A linearizable read also sees every write that
 * completed before the read began: the leader confirms with a quorum that it still leads, and this peer waits until it
 * has applied the leader's commit index.
 */
import {
  type AbortOptions,
  InvalidRequestError,
  NoLeaderError,
  NO_REVISION,
  OverloadedError,
  type ReadOptions,
  RevisionTimeoutError,
  type Rpc,
  type StateSnapshot,
  StoppedError,
  toError,
} from '@pinset/interface'

import { CONSENSUS_METHODS } from './codec/rpc-codec.ts'
import type { Access, Gate } from './membership/gate.ts'
import type { RaftRuntime } from './raft-runtime.ts'
import type { Key, Table } from './state-machine.ts'
import { type RangeOptions, type RangePage, readRange } from './state/ranges.ts'

/** What the reader uses of the runtime. */
type Dependencies = Pick<
  RaftRuntime,
  | 'peerId'
  | 'clock'
  | 'random'
  | 'driver'
  | 'leader'
  | 'appliedIndex'
  | 'hasState'
  | 'peerset'
  | 'conditions'
  | 'applier'
  | 'limits'
  | 'retryDelayMs'
  | 'describeQuorum'
  | 'difference'
>

/** The values of some rows at one revision. */
export interface FoundRows<Value> {
  readonly revision: number
  /** In the order of the keys. Undefined: no such row. */
  readonly values: readonly (Value | undefined)[]
}

export class Reader {
  readonly #runtime: Dependencies
  readonly #rpc: Pick<Rpc, 'call'>
  readonly #gate: Pick<Gate, 'check' | 'until'>
  readonly #views = new Set<StateSnapshot>()
  readonly #opening = new Set<Promise<StateSnapshot>>()
  readonly #stopping = new AbortController()

  // One request for the leader's commit index runs at a time, and serves all reads that began before it.
  /** The number of the newest request. */
  #lastRequest = 0
  /** The newest request that a read waits for. */
  #wantedRequest = 0
  /** The newest request that has a response, and that response. */
  #confirmed = { request: 0, index: 0 }
  #isAsking = false
  #retryAtMs = 0
  /** Why the last request has failed. */
  #failure: string | undefined

  constructor(runtime: Dependencies, rpc: Pick<Rpc, 'call'>, gate: Pick<Gate, 'check' | 'until'>) {
    this.#runtime = runtime
    this.#rpc = rpc
    this.#gate = gate
  }

  async get<Value>(table: Table<Value>, keys: readonly Key[], options: ReadOptions): Promise<FoundRows<Value>> {
    await this.#waitUntilReadable(options)
    return await this.#runtime.applier.read(async (state) => ({
      revision: state.position.appliedIndex,
      values: await state.getMany(table, keys),
    }))
  }

  async range<Value>(table: Table<Value>, options: RangeOptions): Promise<RangePage<Value>> {
    this.#runtime.applier.state.checkDeclared(table)

    await using view = await this.view(options)
    return await readRange(view, table, options)
  }

  /** The caller must close the view. */
  async view(options: ReadOptions): Promise<StateSnapshot> {
    await this.#waitUntilReadable(options)

    const count = this.#views.size + this.#opening.size
    if (count >= this.#runtime.limits.maxViews) {
      throw new OverloadedError(`${count} views of the state are open on this peer; close some, or try again later`)
    }

    // A view counts from now on, so that many calls at once cannot pass the limit.
    const opening = this.#openView()
    this.#opening.add(opening)
    try {
      return await opening
    } finally {
      this.#opening.delete(opening)
    }
  }

  /**
   * Resolves once this peer is a member and has applied everything committed before the call. Waits for a leader,
   * and for the end of a known difference, without a time limit, unless the gate refuses this access.
   */
  async ready(access: Access, options: AbortOptions): Promise<void> {
    const { peerset } = this.#runtime
    const isSoundMember = (): boolean => peerset.relation === 'member' && this.#runtime.difference === undefined
    for (;;) {
      await this.#gate.until(access, isSoundMember, options)
      try {
        await this.reach({ ...options, consistency: 'linearizable' })
        return
      } catch (err) {
        if (!(err instanceof NoLeaderError || err instanceof RevisionTimeoutError)) throw err
      }
    }
  }

  /** Asks the leader again when the last request has failed. Call this at every tick. */
  tick(): void {
    if (this.#runtime.clock.nowMs() >= this.#retryAtMs) this.#askLeader()
  }

  /** Another peer leads: do not wait for the response of the former leader. */
  leaderChanged(): void {
    this.#isAsking = false
    this.#askLeader()
  }

  /** Closes all views. Later reads fail. */
  async close(cause: Error = new StoppedError('this peer has stopped')): Promise<void> {
    this.#stopping.abort(cause)
    await Promise.all([...this.#views].map((view) => view.close()))
    await Promise.allSettled(this.#opening)
  }

  /** Resolves once this peer has applied the log as far as the options ask. */
  async reach({ minRevision = NO_REVISION, consistency, signal }: ReadOptions): Promise<void> {
    this.#checkOpen()
    if (!Number.isSafeInteger(minRevision) || minRevision < 0) {
      throw new InvalidRequestError(`minRevision must be an integer from 0, not ${minRevision}`)
    }

    const { clock, conditions, limits } = this.#runtime
    const deadlineMs = clock.nowMs() + limits.revisionWaitMs
    const confirmed = consistency === 'linearizable' ? await this.#readIndex(signal) : 0
    const index = Math.max(confirmed, minRevision)

    const isReached = (): boolean => this.#runtime.hasState && this.#runtime.appliedIndex >= index
    const isInTime = await conditions.until(isReached, { deadlineMs, signal })
    if (!isInTime) throw this.#revisionTimeout(index)
    this.#checkOpen()
  }

  #revisionTimeout(index: number): RevisionTimeoutError {
    const { appliedIndex, hasState } = this.#runtime
    const reason = hasState
      ? `has applied the log up to ${appliedIndex} and did not reach ${index} in time`
      : 'waits for a snapshot of the state'
    return new RevisionTimeoutError(`this peer ${reason}; try again later, or ask another peer`)
  }

  /** As `reach`. A state that differs serves no linearizable read, even if the difference is found during the wait. */
  async #waitUntilReadable(options: ReadOptions): Promise<void> {
    const access = options.consistency === 'linearizable' ? 'innerLinearizable' : 'inner'
    this.#gate.check(access)
    await this.reach(options)
    this.#gate.check(access)
  }

  /**
   * A commit index that the leader has confirmed after this call began.
   *
   * @throws {NoLeaderError} when no leader has responded in time.
   */
  async #readIndex(signal: AbortSignal | undefined): Promise<number> {
    const { clock, conditions, limits } = this.#runtime

    // The leader may have responded to the present request before this read began. So wait for the next one.
    const request = this.#lastRequest + 1
    this.#wantedRequest = request
    this.#askLeader()

    const isConfirmed = (): boolean => this.#confirmed.request >= request
    const deadlineMs = clock.nowMs() + limits.leaderWaitMs
    if (await conditions.until(isConfirmed, { deadlineMs, signal })) return this.#confirmed.index

    const last = this.#failure === undefined ? '' : ` (last: ${this.#failure})`
    throw new NoLeaderError(
      `the request found no leader within ${limits.leaderWaitMs / 1000} s: ${this.#runtime.describeQuorum()}${last}`,
    )
  }

  #askLeader(): void {
    const { leader, peerId } = this.#runtime
    const isWanted = this.#wantedRequest > this.#confirmed.request && !this.#stopping.signal.aborted
    if (!isWanted || this.#isAsking || leader === null) return

    this.#isAsking = true
    this.#lastRequest += 1
    const request = this.#lastRequest

    const response =
      leader === peerId
        ? confirmCommitIndex(this.#runtime)
        : this.#rpc.call(leader, CONSENSUS_METHODS.readIndex, null, { signal: this.#stopping.signal })
    response.then(
      (index) => this.#responded(request, index),
      (err: unknown) => this.#failed(request, toError(err)),
    )
  }

  #responded(request: number, index: number): void {
    // A former leader may respond after the present one.
    if (request > this.#confirmed.request) this.#confirmed = { request, index }
    if (request === this.#lastRequest) this.#isAsking = false

    this.#runtime.conditions.check()
    this.#askLeader()
  }

  #failed(request: number, { message }: Error): void {
    if (request !== this.#lastRequest) return

    const { clock, random, retryDelayMs } = this.#runtime
    this.#isAsking = false
    this.#failure = message
    this.#retryAtMs = clock.nowMs() + retryDelayMs * (0.5 + random())
  }

  async #openView(): Promise<StateSnapshot> {
    const snapshot = await this.#runtime.applier.openSnapshot()
    const close = async (): Promise<void> => {
      this.#views.delete(view)
      await snapshot.close()
    }
    const view: StateSnapshot = {
      meta: snapshot.meta,
      rows: (range) => snapshot.rows(range),
      indexKeys: (range) => snapshot.indexKeys(range),
      getMany: (keys) => snapshot.getMany(keys),
      close,
      [Symbol.asyncDispose]: close,
    }
    this.#views.add(view)

    // `close` cannot close a view that is still being opened.
    if (this.#stopping.signal.aborted) {
      await view.close()
      this.#checkOpen()
    }
    return view
  }

  #checkOpen(): void {
    if (this.#stopping.signal.aborted) throw toError(this.#stopping.signal.reason)
  }
}

/**
 * On the leader: its commit index, after a quorum has confirmed that it still leads.
 *
 * @throws {NoLeaderError} when this peer does not lead, or loses the leadership meanwhile.
 */
export function confirmCommitIndex({ driver }: Pick<RaftRuntime, 'driver'>): Promise<number> {
  return new Promise((resolve, reject) => {
    driver.readIndex({
      done: resolve,
      dropped: ({ detail }) => reject(new NoLeaderError(detail)),
    })
  })
}
