/**
 * Receives a snapshot into a new state, beside the state in use.
 *
 * Only one snapshot is received at a time. The core gets `snapshotReceived` when the new state is complete, verified
 * and on disk, and `snapshotReceiveFailed` when the stream has failed.
 */
import { type Logger, type StateReceiver, StoppedError, toError } from '@pinset/interface'
import type { Input, InstallSnapshot, NodeId, SnapshotResponse, SnapshotMeta, SnapshotSink } from '@pinset/raft'

import type { Clock, ReplicaStorage, ReplicaComponents } from '../ports.ts'
import type { StateMachine } from '../state-machine.ts'
import { checkStateVersion } from '../state/apply-entry.ts'
import { listIndexKeys } from '../state/index-entries.ts'
import { indexMarkerOf } from '../state/index-marker.ts'
import { SnapshotVerifier } from './verifier.ts'

interface SnapshotReceptionComponents {
  readonly storage: Pick<ReplicaStorage, 'receiveState'>
  readonly machine: Pick<StateMachine<unknown, unknown>, 'tables' | 'version'>
  readonly requireVersion?: ReplicaComponents['requireVersion']
  readonly clock: Clock
  readonly logger: Logger
  readonly input: (input: Input) => void
  /** Ask the core whether it accepts a snapshot. */
  readonly offer: (message: InstallSnapshot, response: (isAccepted: boolean) => void) => void
  /** This peer cannot store or use a snapshot. A broken stream does not count. */
  readonly onFailure: (cause: Error) => void
  /**
   * A write has not ended within `stallMs`, or has ended after all. The sender cannot tell this from a slow connection.
   */
  readonly onStall: (isStalled: boolean) => void
  readonly stallMs: number
  /** While a transfer brings a chunk in this time, no other sender may replace it. */
  readonly patienceMs: number
  /** How long a broken transfer can be resumed. */
  readonly resumeMs: number
}

interface Reception {
  readonly from: NodeId
  readonly snapshot: SnapshotMeta
  readonly receiver: StateReceiver
  readonly verifier: SnapshotVerifier
  /** `damaged`: a chunk was refused or a write failed, so the transfer cannot be resumed. */
  progress: 'receiving' | 'damaged' | 'complete'
  /** Identifies the current stream. Null while the transfer waits to be resumed. */
  stream: object | null
  /** When the last chunk was stored. */
  advancedMs: number
  /** The latest write. */
  writing: Promise<void>
  cancelExpiry: () => void
}

export class SnapshotReception {
  readonly #components: SnapshotReceptionComponents
  #reception: Reception | null = null
  /**
   * The response to the latest offer. The next offer waits for it, so this peer never prepares for two snapshots at
   * once.
   */
  #lastResponse: Promise<unknown> = Promise.resolve()
  #stopped = false

  constructor(components: SnapshotReceptionComponents) {
    this.#components = components
  }

  /** A peer wants to send a snapshot. Ask the core whether to accept it. */
  offer(message: InstallSnapshot): Promise<SnapshotResponse> {
    const response = this.#lastResponse.then(() => this.#respond(message))
    this.#lastResponse = response
    return response
  }

  /** The received state is in use now. */
  clear(): void {
    this.#reception?.cancelExpiry()
    this.#reception = null
  }

  /** Deletes a complete snapshot that the applied entries have overtaken. */
  discardUpTo(appliedIndex: number): void {
    const reception = this.#reception
    if (reception?.progress === 'complete' && reception.snapshot.index <= appliedIndex) this.#discard(reception)
  }

  /** Resolves once no snapshot is written any more. Stop the driver first, because it responds to the last offer. */
  async stop(): Promise<void> {
    this.#stopped = true
    const reception = this.#reception
    this.clear()

    if (reception !== null) {
      reception.stream = null
      await reception.writing.catch(() => {})
    }
    await this.#lastResponse
  }

  /** Never rejects. */
  async #respond(message: InstallSnapshot): Promise<SnapshotResponse> {
    if (this.#stopped) return { kind: 'refused', reason: 'this peer is stopping' }
    if (this.#isServedByOther(message.from)) {
      return { kind: 'refused', reason: 'this peer is still receiving the snapshot of an earlier leader' }
    }

    const isAccepted = await new Promise<boolean>((resolve) => this.#components.offer(message, resolve))
    if (!isAccepted) return { kind: 'refused', reason: 'this peer needs no snapshot from this sender now' }

    try {
      return await this.#accept(message)
    } catch (err) {
      this.#components.logger.warn('a snapshot could not be received', { from: message.from, err })
      this.#components.onFailure(toError(err))
      this.#components.input({ kind: 'snapshotReceiveFailed', snapshot: message.snapshot })
      return { kind: 'refused', reason: toError(err).message }
    }
  }

  /** A new leader would begin at the first row. Its log usually continues the snapshot of its predecessor too. */
  #isServedByOther(sender: NodeId): boolean {
    const { clock, patienceMs } = this.#components
    const reception = this.#reception
    if (reception === null || reception.stream === null) return false

    return reception.from !== sender && clock.nowMs() - reception.advancedMs < patienceMs
  }

  /** Resumes the transfer of the same snapshot if possible. */
  async #accept({ from, snapshot }: InstallSnapshot): Promise<SnapshotResponse> {
    if (this.#reception !== null) await this.#endOlderStream(this.#reception, snapshot)

    const earlier = this.#reception
    if (earlier?.progress === 'receiving') {
      return { kind: 'accepted', resumeAfter: earlier.verifier.cursor(), sink: this.#createSink(earlier) }
    }

    if (earlier?.progress === 'complete') {
      // Report the snapshot again: the core ignores a report that comes before it has accepted the offer.
      this.#components.input({ kind: 'snapshotReceived', snapshot })
      return { kind: 'refused', reason: 'this peer has the whole snapshot from an earlier stream' }
    }

    return await this.#beginAnew(from, snapshot)
  }

  /** Resolves when the older stream writes no more. Its reception stays only if it has the offered snapshot. */
  #endOlderStream(reception: Reception, offered: SnapshotMeta): Promise<void> {
    // If the failure of this stream were reported, the core would forget the snapshot that it has just accepted.
    reception.stream = null
    reception.cancelExpiry()

    // The rows of another snapshot are about to be deleted, so its last write must not report it as received.
    if (reception.snapshot.id !== offered.id) this.#reception = null
    return reception.writing.catch(() => {})
  }

  /** The storage deletes the rows of an earlier reception. */
  async #beginAnew(from: NodeId, snapshot: SnapshotMeta): Promise<SnapshotResponse> {
    const receiver = await this.#reportStall(this.#components.storage.receiveState())
    if (this.#stopped) {
      await receiver.abort()
      throw new StoppedError('this peer is stopping')
    }

    const reception: Reception = {
      from,
      snapshot,
      receiver,
      verifier: new SnapshotVerifier(snapshot),
      progress: 'receiving',
      stream: null,
      advancedMs: -Infinity,
      writing: Promise.resolve(),
      cancelExpiry: () => {},
    }
    this.#reception = reception
    return { kind: 'accepted', resumeAfter: new Uint8Array(0), sink: this.#createSink(reception) }
  }

  /** Only the newest sink of a reception may write, because a sender can reconnect before its old stream has ended. */
  #createSink(reception: Reception): SnapshotSink {
    const stream = {}
    reception.stream = stream

    const run = (step: () => Promise<void>): Promise<void> => {
      if (reception.stream !== stream) {
        return Promise.reject(new StoppedError('this stream was replaced by a newer one'))
      }

      reception.writing = this.#reportStall(step()).catch((err: unknown) => {
        reception.progress = 'damaged'
        this.#components.onFailure(toError(err))
        throw err
      })
      return reception.writing
    }

    return {
      write: (chunk) => run(() => this.#write(reception, chunk)),
      end: () => run(() => this.#finish(reception)),
      abort: (reason) => {
        if (reception.stream === stream) this.#failed(reception, reason)
      },
    }
  }

  async #reportStall<Value>(writing: Promise<Value>): Promise<Value> {
    const { clock, onStall, stallMs } = this.#components
    const write = { isStalled: false }
    const cancel = clock.setTimer(stallMs, () => {
      write.isStalled = true
      onStall(true)
    })

    try {
      return await writing
    } finally {
      cancel()
      if (write.isStalled) onStall(false)
    }
  }

  async #write(reception: Reception, chunk: Uint8Array): Promise<void> {
    const { receiver, verifier } = reception
    const rows = verifier.accept(chunk)
    if (rows.length > 0) await receiver.write(rows, listIndexKeys(this.#components.machine, rows))
    reception.advancedMs = this.#components.clock.nowMs()
  }

  /** The snapshot counts as received even if its stream has broken off meanwhile. */
  async #finish(reception: Reception): Promise<void> {
    const { receiver, snapshot, verifier } = reception
    const meta = verifier.finish()
    checkStateVersion(meta, this.#components.machine)
    await this.#components.requireVersion?.(meta.operationVersion)
    await receiver.write([], [indexMarkerOf(this.#components.machine)])

    // The log may switch to this state as soon as the core knows of it. So the sync comes first.
    await receiver.finish(meta)

    reception.progress = 'complete'
    reception.stream = null
    reception.cancelExpiry()
    if (this.#reception === reception) this.#components.input({ kind: 'snapshotReceived', snapshot })
  }

  /** Reports the failure. Keeps the received rows for a while, so that the transfer can be resumed. */
  #failed(reception: Reception, reason: Error): void {
    const { logger, input, clock, resumeMs } = this.#components
    reception.stream = null
    logger.warn('the reception of a snapshot broke off', { index: reception.snapshot.index, err: reason })
    input({ kind: 'snapshotReceiveFailed', snapshot: reception.snapshot })

    const keepMs = reception.progress === 'damaged' ? 0 : resumeMs
    reception.cancelExpiry = clock.setTimer(keepMs, () => this.#discard(reception))
  }

  #discard(reception: Reception): void {
    this.#reception = null
    void reception.writing
      .catch(() => {})
      .then(() => reception.receiver.abort())
      .catch((err: unknown) => this.#components.logger.warn('a received state could not be deleted', { err }))
  }
}
