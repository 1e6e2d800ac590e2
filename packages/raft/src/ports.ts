/** What a host must provide: a log on disk, and a network. */
import type { Entry, Index, InstallSnapshot, Message, NodeId, PersistOp, RaftBoot, UnreachableCause } from './types.ts'

/** The log on disk, with term and vote. Only one host may write it. */
export interface RaftLogStore {
  /** What was on disk at the start. The applied index is in the state. */
  readonly boot: Omit<RaftBoot, 'appliedIndex'>
  /**
   * Carries out the operations in order, in one atomic batch with one sync. Resolves once everything is on disk.
   *
   * Wait for the end of one call before the next. If a call fails, halt, and do not try again.
   */
  write(ops: readonly PersistOp[]): Promise<void>
  /**
   * Entries from `from` to at most `to`, and about `maxBytes`. There is at least one.
   *
   * @throws {CorruptError} when an entry is damaged or missing.
   */
  read(from: Index, to: Index, maxBytes: number): Promise<readonly Entry[]>
}

/** How a node responds when another node wants to send it a snapshot. */
export type SnapshotResponse =
  | { readonly kind: 'refused'; readonly reason: string }
  /** `resumeAfter` is the cursor of the last chunk that is already there. It is empty for a new transfer. */
  | { readonly kind: 'accepted'; readonly resumeAfter: Uint8Array; readonly sink: SnapshotSink }

/** Takes the chunks of one snapshot in order. The sender waits until `write` resolves. */
export interface SnapshotSink {
  write(chunk: Uint8Array): Promise<void>
  /** The last chunk was written. Resolves once all chunks are checked and on disk. */
  end(): Promise<void>
  /** The stream has failed. The transfer may be resumed later. */
  abort(reason: Error): void
}

export interface RaftTransportHandler {
  onMessage(message: Message): void
  onSnapshot(message: InstallSnapshot): Promise<SnapshotResponse>
  /** Messages to this node were dropped, or its connection was lost. */
  onUnreachable(node: NodeId, cause: UnreachableCause): void
}

export type SnapshotSendResult = { readonly kind: 'received' } | { readonly kind: 'refused'; readonly reason: string }

export interface SnapshotSendOptions {
  readonly signal?: AbortSignal
  /** The receiver has written this many more bytes. */
  readonly onWritten?: (bytes: number) => void
}

export interface RaftTransport {
  /** Call this once, before the first message can arrive. */
  setHandler(handler: RaftTransportHandler): void
  /** Queues a message. It may be lost. Messages to one node stay in order, but others may overtake entries. */
  send(message: Exclude<Message, InstallSnapshot>): void
  /**
   * Sends a snapshot on a stream of its own.
   *
   * @param open - returns the chunks after the receiver's cursor. A chunk has at most 1 MiB.
   * @throws {PeerUnreachableError} when the stream has failed. The transfer can be resumed.
   */
  sendSnapshot(
    message: InstallSnapshot,
    open: (resumeAfter: Uint8Array) => AsyncIterable<Uint8Array>,
    options?: SnapshotSendOptions,
  ): Promise<SnapshotSendResult>
}
