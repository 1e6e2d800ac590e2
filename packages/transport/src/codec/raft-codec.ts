/**
 * The frames of a Raft stream after the handshake. They do not name the sender and the receiver, because the connection
 * is authenticated.
 */
import { CorruptError, type ConnectionReport, type PeerId } from '@pinset/interface'
import { createCodec, field, pb, skipUnknownFields, type ValueOf } from '@pinset/protocol'
import type { Entry, InstallSnapshot, Message, NodeId } from '@pinset/raft'
import * as z from 'zod'

/** Messages of a Raft stream. Snapshots use their own streams. */
export type StreamedMessage = Exclude<Message, InstallSnapshot>

const MAX_ENTRIES_PER_MESSAGE = 65_536
const MAX_REPORTED_CONNECTIONS = 1_024

const term = field.int()
const index = field.int()
const readRound = field.int()

export const entryId = z.object({ term, index })

const entry = z.object({ term, index, kind: field.word(pb.Entry.Kind), data: field.bytes() })
const entries = field.list(entry, MAX_ENTRIES_PER_MESSAGE)
const rejected = z.object({ rejectedIndex: index, hint: entryId })

const indirectConnection = z.object({ peerId: field.peerId, relay: field.id<PeerId | ''>(/^[\w-]{0,128}$/) })

const raftFrame = createCodec(
  'a Raft frame',
  skipUnknownFields(pb.RaftFrame),
  field.oneof({
    keepAlive: field.empty,
    connectionReport: z.object({ connections: field.list(indirectConnection, MAX_REPORTED_CONNECTIONS) }),
    appendEntries: z.object({ term, prev: entryId, entries, commitIndex: index, readRound }).check(checkOrder),
    appendEntriesResponse: z.object({ term, readRound, matchIndex: index.nullable(), rejected: rejected.nullable() }),
    heartbeat: z.object({ term, commitIndex: index, readRound }),
    heartbeatResponse: z.object({ term, readRound, wantedIndex: index.nullable() }),
    requestVote: z.object({ term, last: entryId, transfer: z.boolean(), pre: z.boolean() }),
    requestVoteResponse: z.object({ term, granted: z.boolean(), pre: z.boolean() }),
    timeoutNow: z.object({ term, last: entryId }),
  }),
)
type RaftFrame = ValueOf<typeof raftFrame>

export const KEEP_ALIVE_FRAME = raftFrame.encode({ kind: 'keepAlive' })

export function encodeRaftMessage(message: StreamedMessage): Uint8Array {
  return raftFrame.encode(messageToFrame(message))
}

export function encodeConnectionReport(report: ConnectionReport): Uint8Array {
  const connections = report
    .slice(0, MAX_REPORTED_CONNECTIONS)
    .map(({ peerId, relay }) => ({ peerId, relay: relay ?? ('' as const) }))
  return raftFrame.encode({ kind: 'connectionReport', connections })
}

/**
 * @returns null for a keep-alive frame, and for a connection report, which goes to `onReport`.
 * @throws {CorruptError} when the frame is malformed, or its fields contradict each other.
 */
export function decodeRaftFrame(
  bytes: Uint8Array,
  from: NodeId,
  to: NodeId,
  onReport?: (report: ConnectionReport) => void,
): StreamedMessage | null {
  const frame = raftFrame.decode(bytes)
  switch (frame.kind) {
    case 'keepAlive':
      return null
    case 'connectionReport':
      onReport?.(frame.connections.map(({ peerId, relay }) => ({ peerId, relay: relay === '' ? null : relay })))
      return null

    case 'appendEntriesResponse': {
      const { matchIndex, rejected, ...rest } = frame
      if ((matchIndex === null) === (rejected === null)) {
        throw new CorruptError('a Raft frame: it has no outcome, or two')
      }
      if (rejected === null) return { ...rest, from, to, outcome: { kind: 'accepted', matchIndex: matchIndex ?? 0 } }

      if (rejected.hint.index > rejected.rejectedIndex) {
        throw new CorruptError('a Raft frame: the hint is above the rejected index')
      }
      return { ...rest, from, to, outcome: { kind: 'rejected', ...rejected } }
    }

    case 'requestVote': {
      const { pre, ...rest } = frame
      return { ...rest, from, to, kind: pre ? 'preVote' : 'requestVote' }
    }
    case 'requestVoteResponse': {
      const { pre, ...rest } = frame
      return { ...rest, from, to, kind: pre ? 'preVoteResponse' : 'requestVoteResponse' }
    }

    case 'appendEntries':
    case 'heartbeat':
    case 'timeoutNow':
      return { ...frame, from, to }
    case 'heartbeatResponse':
      return { ...frame, from, to, wantedIndex: frame.wantedIndex ?? undefined }
  }
}

function messageToFrame(message: StreamedMessage): RaftFrame {
  switch (message.kind) {
    case 'appendEntriesResponse': {
      const { outcome } = message
      return outcome.kind === 'accepted'
        ? { ...message, matchIndex: outcome.matchIndex, rejected: null }
        : { ...message, matchIndex: null, rejected: outcome }
    }
    case 'requestVote':
    case 'preVote':
      return { ...message, kind: 'requestVote', pre: message.kind === 'preVote' }
    case 'requestVoteResponse':
    case 'preVoteResponse':
      return { ...message, kind: 'requestVoteResponse', pre: message.kind === 'preVoteResponse' }
    case 'appendEntries':
    case 'heartbeat':
    case 'timeoutNow':
      return message
    case 'heartbeatResponse':
      return { ...message, wantedIndex: message.wantedIndex ?? null }
  }
}

/** Checks that the indexes have no gap, and that the terms never fall and are not above the term of the message. */
function checkOrder(
  context: z.core.ParsePayload<{ term: number; prev: ValueOf<typeof entryId>; entries: readonly Entry[] }>,
): void {
  const { term, prev, entries } = context.value
  let last = prev
  for (const next of entries) {
    if (next.index !== last.index + 1) {
      return field.refuse(context, `${next.index} does not follow ${last.index}`, 'entries')
    }
    if (next.term < last.term || next.term > term) {
      return field.refuse(context, `entry ${next.index} has a term out of order`, 'entries')
    }
    last = next
  }
}
