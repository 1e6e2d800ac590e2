/**
 * The handshake of every stream. Each side sends a first frame that says who it is, and either side can refuse the other.
 *
 * Before the handshake succeeds, only short frames are accepted.
 */
import { type Admission, NotAdmittedError, type PeerId, type StreamIdentity } from '@pinset/interface'

import { type Hello, helloResponseFrame, helloFrame } from './codec/hello-codec.ts'
import type { FrameStream } from './frame-stream.ts'
import type { Processes } from './processes.ts'

const PROTOCOL_VERSION = 1

export interface Side {
  readonly peer: PeerId
  readonly hello: Hello
}

export function helloOf(identity: StreamIdentity, own: Pick<Hello, 'release' | 'processId'>): Hello {
  const { clusterId, epoch, storageId } = identity
  const { release, processId } = own
  return { protocolVersion: PROTOCOL_VERSION, clusterId, epoch, storageId, release, processId }
}

/** @returns a message if the protocol versions differ; otherwise null. */
export function versionMismatch(a: Side, b: Side): string | null {
  if (a.hello.protocolVersion === b.hello.protocolVersion) return null
  const [older, newer] = a.hello.protocolVersion < b.hello.protocolVersion ? [a, b] : [b, a]
  const { peer } = older
  return `the release ${older.hello.release} of Pinset on ${peer} is too old to talk to ${newer.peer}, which has release ${newer.hello.release}; upgrade ${peer}`
}

/** @returns a message if the peers do not belong to the same cluster; otherwise null. A peer without a cluster matches no other peer. */
export function clusterMismatch(a: Side, b: Side): string | null {
  const cluster = ({ peer, hello }: Side): string =>
    `${peer} ${hello.clusterId === null ? 'belongs to no cluster yet' : `belongs to ${hello.clusterId}`}`
  if (a.hello.clusterId === null || a.hello.clusterId !== b.hello.clusterId)
    return `cluster ids differ: ${cluster(a)}, ${cluster(b)}`
  if (a.hello.epoch === b.hello.epoch) return null
  const [old, recovered] = a.hello.epoch < b.hello.epoch ? [a, b] : [b, a]
  return (
    `${recovered.peer} has gone on with \`pinset cluster recover\` without ${old.peer}, so there are two clusters now. Keep one of ` +
    'them: run `pinset invite` there, and then `pinset init --force --join` on the peers of the other one'
  )
}

/** The handshake of the side that opened the stream. @throws {NotAdmittedError} with the reason of the side that refused. */
export async function greet(
  { processes, admission }: { readonly processes: Processes; readonly admission: Admission },
  { frames, own, peer }: { readonly frames: FrameStream; readonly own: Side; readonly peer: PeerId },
  signal: AbortSignal,
): Promise<Side> {
  const askedAtStep = processes.ask()
  frames.send(helloFrame.encode(own.hello))
  const response = helloResponseFrame.decode(await frames.next(signal))
  const other: Side = { peer, hello: response.hello }
  processes.responded(peer, other.hello, askedAtStep)
  if (response.isDuplicate) admission.duplicated(peer)
  if (response.refusal !== '') throw new NotAdmittedError(`${peer} refused: ${response.refusal}`)
  const reason = versionMismatch(own, other) ?? processes.refusal(peer, other.hello)
  if (reason !== null) throw new NotAdmittedError(reason)
  return other
}

export async function receiveGreeting(frames: FrameStream, peer: PeerId, signal: AbortSignal): Promise<Side> {
  return { peer, hello: helloFrame.decode(await frames.next(signal)) }
}

/** Accept the stream. */
export function welcome(frames: FrameStream, own: Side): void {
  frames.send(helloResponseFrame.encode({ hello: own.hello, refusal: '', isDuplicate: false }))
}

/** Refuse the stream. Resolves once the other side has closed it, or the signal is aborted. */
export async function refuse(
  frames: FrameStream,
  own: Side,
  { reason, isDuplicate = false }: { readonly reason: string; readonly isDuplicate?: boolean },
  signal: AbortSignal,
): Promise<void> {
  frames.send(helloResponseFrame.encode({ hello: own.hello, refusal: reason, isDuplicate }))
  frames.finish()
  try {
    for (;;) await frames.next(signal)
  } catch (err) {
    if (signal.aborted) frames.abort(err as Error)
  }
}
