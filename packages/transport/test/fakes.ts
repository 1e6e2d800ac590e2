/** Fakes that implement the ports round a transport, and a few waits. */
import type { Admission, LogFields, Logger, PeerId, RpcMethod, StreamIdentity } from '@pinset/interface'
import type {
  InstallSnapshot,
  Message,
  NodeId,
  RaftTransportHandler,
  SnapshotResponse,
  SnapshotSink,
  UnreachableCause,
} from '@pinset/raft'

import type { StreamedMessage } from '../src/index.ts'

export class FakeAdmission implements Admission {
  current: StreamIdentity = { clusterId: 'cluster-1', epoch: 1, storageId: 'storage' }
  /** Who is let in; null lets everybody in. */
  members: Set<PeerId> | null = null
  /** The database of all members; null lets every database in. */
  storageId: string | null = null
  readonly duplicatedBy: PeerId[] = []
  readonly asked: { readonly peer: PeerId; readonly storageId: string }[] = []
  readonly contactedBy: PeerId[] = []
  /** Called at each request, before it is answered. */
  onAsked: () => void = () => undefined

  identity(): StreamIdentity {
    return this.current
  }

  refusal(peer: PeerId, storageId: string): string | null {
    this.asked.push({ peer, storageId })
    this.onAsked()
    if (!this.isMember(peer)) return `${peer} is not a member`
    return this.storageId === null || this.storageId === storageId ? null : `${peer} has another database`
  }

  isMember(peer: PeerId): boolean {
    return this.members === null || this.members.has(peer)
  }

  contacted(by: PeerId): void {
    this.contactedBy.push(by)
  }

  duplicated(by: PeerId): void {
    this.duplicatedBy.push(by)
  }
}

export class FakeSink implements SnapshotSink {
  readonly chunks: Uint8Array[] = []
  bytes = 0
  ended = false
  aborted: Error | null = null
  onWrite: (chunk: Uint8Array) => Promise<void> = async () => undefined
  onEnd: () => Promise<void> = async () => undefined

  async write(chunk: Uint8Array): Promise<void> {
    await this.onWrite(chunk)
    this.chunks.push(chunk)
    this.bytes += chunk.byteLength
  }

  async end(): Promise<void> {
    await this.onEnd()
    this.ended = true
  }

  abort(reason: Error): void {
    this.aborted = reason
  }
}

/** Keeps what arrives. */
export class FakeHandler implements RaftTransportHandler {
  readonly messages: Message[] = []
  readonly unreachable: NodeId[] = []
  /** The unreachable nodes that had no connection. */
  readonly closed: NodeId[] = []
  readonly snapshots: InstallSnapshot[] = []
  respond: (message: InstallSnapshot) => Promise<SnapshotResponse> = async () => ({
    kind: 'refused',
    reason: 'not now',
  })
  onEach: (message: Message) => void = () => undefined

  onMessage(message: Message): void {
    this.messages.push(message)
    this.onEach(message)
  }

  async onSnapshot(message: InstallSnapshot): Promise<SnapshotResponse> {
    this.snapshots.push(message)
    return await this.respond(message)
  }

  onUnreachable(node: NodeId, cause: UnreachableCause): void {
    this.unreachable.push(node)
    if (cause === 'closed') this.closed.push(node)
  }
}

export class FakeLogger implements Logger {
  readonly lines: { readonly level: string; readonly message: string; readonly fields: LogFields | undefined }[] = []
  debug(message: string, fields?: LogFields): void {
    this.#add('debug', message, fields)
  }
  info(message: string, fields?: LogFields): void {
    this.#add('info', message, fields)
  }
  warn(message: string, fields?: LogFields): void {
    this.#add('warn', message, fields)
  }
  error(message: string, fields?: LogFields): void {
    this.#add('error', message, fields)
  }
  matching(pattern: RegExp): readonly string[] {
    return this.lines
      .filter(({ level }) => level !== 'debug')
      .map(({ message }) => message)
      .filter((message) => pattern.test(message))
  }
  #add(level: string, message: string, fields: LogFields | undefined): void {
    this.lines.push({ level, message, fields })
  }
}

/** Resolves once the condition holds; looks every few milliseconds. */
export async function until(what: string, condition: () => boolean, timeoutMs = 8_000): Promise<void> {
  const deadline = performance.now() + timeoutMs
  while (!condition()) {
    if (performance.now() > deadline) throw new Error(`waited ${timeoutMs} ms in vain until ${what}`)
    await new Promise((resolve) => setTimeout(resolve, 5))
  }
}

export async function toFailure(promise: Promise<unknown>): Promise<Error & { code?: string }> {
  try {
    await promise
  } catch (err) {
    return err as Error
  }
  throw new Error('it did not fail')
}

export function heartbeat(from: PeerId, to: PeerId, readRound: number): StreamedMessage {
  return { kind: 'heartbeat', from, to, term: 1, commitIndex: 0, readRound }
}

export function installSnapshot(from: PeerId, to: PeerId): InstallSnapshot {
  const snapshot = { id: 'snapshot-1', term: 2, index: 10, membership: Uint8Array.of(1, 2, 3), membershipIndex: 4 }
  return { kind: 'installSnapshot', from, to, term: 3, snapshot }
}

const jsonCodec = {
  encode: (value: unknown): Uint8Array => new TextEncoder().encode(JSON.stringify(value)),
  decode: (bytes: Uint8Array): never => JSON.parse(new TextDecoder().decode(bytes)) as never,
}

export function method<Request, Response>(
  name: string,
  init: Partial<RpcMethod<Request, Response>> = {},
): RpcMethod<Request, Response> {
  return { name, policy: 'member', request: jsonCodec, response: jsonCodec, timeoutMs: 5_000, ...init }
}

export const bytesCodec = {
  encode: (value: Uint8Array): Uint8Array => value,
  decode: (bytes: Uint8Array): Uint8Array => bytes,
}
