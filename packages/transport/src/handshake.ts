/**
 * The handshake of every stream. Each side sends a first frame that says who it is, and either side can refuse the
 * other.
 */
import { type Advise, explain, NotAdmittedError, type PeerId } from '@pinset/interface'

import { type Hello, helloResponseFrame, helloFrame } from './codec/hello-codec.ts'
import type { FrameStream } from './network/frame-stream.ts'
import type { Connection, Protocol } from './network/network.ts'
import { createSendWindowGroup } from './network/send-window.ts'
import { createFrameStream, type ProtocolContext } from './protocol-context.ts'

/**
 * Earlier drafts of the formats have version 1. Their peers read the same log entries in other ways, so they cannot
 * join.
 */
const PROTOCOL_VERSION = 3

export interface Side {
  readonly peer: PeerId
  readonly hello: Hello
}

export function ownSide({ localPeer, admission, release, processId }: ProtocolContext): Side {
  const { clusterId, epoch, storageId } = admission.identity()
  return {
    peer: localPeer,
    hello: { protocolVersion: PROTOCOL_VERSION, clusterId, epoch, storageId, release, processId, pacesFrames: true },
  }
}

/** @returns a message if the protocol versions differ; otherwise null. */
function versionMismatch(a: Side, b: Side): string | null {
  if (a.hello.protocolVersion === b.hello.protocolVersion) return null

  const [older, newer] = a.hello.protocolVersion < b.hello.protocolVersion ? [a, b] : [b, a]
  const { peer } = older
  return `the release ${older.hello.release} on ${peer} is too old to talk to ${newer.peer}, which has release ${newer.hello.release}; upgrade ${peer}`
}

/**
 * @returns a message if the peers do not belong to the same cluster; otherwise null. A peer without a cluster matches
 *   no other peer.
 */
export function clusterMismatch(a: Side, b: Side, advise: Advise | undefined): string | null {
  const cluster = ({ peer, hello }: Side): string =>
    `${peer} ${hello.clusterId === null ? 'belongs to no cluster yet' : `belongs to ${hello.clusterId}`}`
  if (a.hello.clusterId === null || a.hello.clusterId !== b.hello.clusterId) {
    return `cluster ids differ: ${cluster(a)}, ${cluster(b)}`
  }

  if (a.hello.epoch === b.hello.epoch) return null
  const [old, recovered] = a.hello.epoch < b.hello.epoch ? [a, b] : [b, a]
  const fact = `${recovered.peer} has recovered the cluster without ${old.peer}, so there are two clusters now`
  return explain(fact, { code: 'split-cluster', recoveredPeerId: recovered.peer, oldPeerId: old.peer }, advise)
}

/**
 * One end of a new stream. Only RPC streams are open to peers of other clusters, and to peers that `Admission` refuses.
 */
interface NewStream {
  readonly protocol: Protocol
  readonly frames: FrameStream
  readonly connection: Connection
}

/**
 * The handshake of the side that opened the stream. A failure aborts the stream.
 *
 * @throws {NotAdmittedError} when either side refuses the other. The message has the reason.
 */
export async function greet(
  context: ProtocolContext,
  { protocol, frames, connection }: NewStream,
  signal: AbortSignal,
): Promise<{ readonly own: Side; readonly other: Side }> {
  const { admission, processes } = context
  const peer = connection.remotePeer
  try {
    const own = ownSide(context)
    frames.send(helloFrame.encode(own.hello))

    const response = helloResponseFrame.decode(await frames.next(signal))
    const other: Side = { peer, hello: response.hello }
    processes.identified(connection, other.hello)

    // A copy must not halt this peer.
    const ownRefusal = processes.refusal(peer, other.hello)
    if (ownRefusal !== null) throw new NotAdmittedError(ownRefusal)
    if (response.isDuplicate) admission.duplicated(peer)

    if (response.refusal !== '') throw new NotAdmittedError(`${peer} refused: ${response.refusal}`)
    const reason =
      versionMismatch(own, other) ?? (protocol === 'rpc' ? null : clusterMismatch(own, other, context.advise))
    if (reason !== null) throw new NotAdmittedError(reason)

    if (other.hello.pacesFrames === true) frames.pace(context.windowGroup)
    return { own, other }
  } catch (err) {
    frames.abort(err as Error)
    throw err
  }
}

/** Asks who is at the other end, with the handshake of an RPC stream. A refusal says this too. */
export async function identify(context: ProtocolContext, connection: Connection, signal: AbortSignal): Promise<Hello> {
  const frames = createFrameStream(context, 'rpc', await connection.openStream('rpc', signal), {
    maxQueuedBytes: context.limits.maxHelloBytes,
    onClose: () => {},
  })

  try {
    frames.send(helloFrame.encode(ownSide(context).hello))
    return helloResponseFrame.decode(await frames.next(signal)).hello
  } finally {
    frames.abort(new Error('only the handshake was needed'))
  }
}

/**
 * The handshake of the side that got the stream.
 *
 * @returns null if this side has refused the stream; it is closed then.
 */
export async function admit(
  context: ProtocolContext,
  { protocol, frames, connection }: NewStream,
): Promise<Side | null> {
  const { limits, logger, notices, processes } = context
  const peer = connection.remotePeer
  const signal = AbortSignal.timeout(limits.handshakeMs)
  const other: Side = { peer, hello: helloFrame.decode(await frames.next(signal)) }
  processes.identified(connection, other.hello)

  // An RPC stream gets its response before the verdict, because both sides may wait for `identify`.
  const verdict = protocol === 'rpc' ? null : await processes.verdict(connection)
  const own = ownSide(context)
  const copyRefusal = processes.refusal(peer, other.hello)
  const refusal =
    copyRefusal ?? verdict ?? (protocol === 'rpc' ? versionMismatch(own, other) : refuseMember(context, own, other))
  frames.send(
    helloResponseFrame.encode({ hello: own.hello, refusal: refusal ?? '', isDuplicate: copyRefusal !== null }),
  )

  if (refusal === null) {
    // A stranger that acknowledges nothing must not shrink the windows of the members.
    const windowGroup = context.admission.isMember(peer)
      ? context.windowGroup
      : createSendWindowGroup(context.electionTimeoutMs)
    if (other.hello.pacesFrames === true) frames.pace(windowGroup)
    if (protocol === 'raft') processes.activated(peer, other.hello)
    if (protocol === 'rpc') await processes.accepted(connection)
    return other
  }

  // Members may open streams before this peer knows that it was added.
  if (protocol === 'raft' && own.hello.clusterId === null) {
    logger.debug('A Raft stream came too early', { peer, refusal })
  } else {
    notices.warn(peer, `in ${refusal}`, `A peer was refused: ${refusal}`, { address: connection.remoteAddress })
  }

  await closeAfterRefusal(frames, signal)
  return null
}

/** Waits until the other side closes the stream. An abort could lose the refusal before it is read. */
async function closeAfterRefusal(frames: FrameStream, signal: AbortSignal): Promise<void> {
  frames.finish()
  try {
    for (;;) await frames.next(signal)
  } catch (err) {
    if (signal.aborted) frames.abort(err as Error)
  }
}

/** @returns why the other peer may not open Raft and snapshot streams, for people; null if it may. */
function refuseMember({ admission, advise }: ProtocolContext, own: Side, other: Side): string | null {
  const { clusterId, storageId } = other.hello

  // A peer that waits to be added learns of its cluster in this way.
  if (own.hello.clusterId === null && clusterId !== null) admission.contacted(other.peer)

  return versionMismatch(own, other) ?? clusterMismatch(own, other, advise) ?? admission.refusal(other.peer, storageId)
}
