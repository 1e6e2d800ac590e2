/** The frames of a Raft stream after the handshake. They do not name the sender and the receiver, because the connection is authenticated. */
import { CorruptError } from '@pinset/interface'
import { choice, field, message, type ValueOf } from '@pinset/protocol'
import type { Entry, EntryKind, InstallSnapshot, Message, NodeId } from '@pinset/raft'

/** Messages of a Raft stream. Snapshots use their own streams. */
export type StreamedMessage = Exclude<Message, InstallSnapshot>

const MAX_ENTRIES_PER_MESSAGE = 65_536

const number = field.uint()

export const entryId = message('entry id', { term: [1, number], index: [2, number] })

const entry = message('entry', {
  term: [1, number],
  index: [2, number],
  kind: [3, field.word<EntryKind>({ noop: 1, operations: 2, membership: 3 })],
  data: [4, field.bytes()],
})

const appendEntries = message(
  'appendEntries',
  {
    term: [1, number],
    prev: [2, entryId],
    entries: [3, field.list(entry, MAX_ENTRIES_PER_MESSAGE)],
    commitIndex: [4, number],
    readRound: [5, number],
  },
  { check: ({ term, prev, entries }) => checkOrder(term, prev, entries) },
)

const appendEntriesResponse = message('appendEntriesResponse', {
  term: [1, number],
  readRound: [2, number],
  matchIndex: [3, field.optional(number)],
  rejected: [4, field.optional(message('rejected', { rejectedIndex: [1, number], hint: [2, entryId] }))],
})

/** `pre` marks a pre-vote. */
const requestVote = { term: [1, number], last: [2, entryId], transfer: [3, field.bool], pre: [4, field.bool] } as const
const requestVoteResponse = { term: [1, number], granted: [2, field.bool], pre: [3, field.bool] } as const

const raftFrame = choice('a Raft frame', {
  keepAlive: [1, message('keepAlive', {})],
  appendEntries: [2, appendEntries],
  appendEntriesResponse: [3, appendEntriesResponse],
  heartbeat: [4, message('heartbeat', { term: [1, number], commitIndex: [2, number], readRound: [3, number] })],
  heartbeatResponse: [5, message('heartbeatResponse', { term: [1, number], readRound: [2, number] })],
  requestVote: [6, message('requestVote', requestVote)],
  requestVoteResponse: [7, message('requestVoteResponse', requestVoteResponse)],
  timeoutNow: [8, message('timeoutNow', { term: [1, number], last: [2, entryId] })],
})
type RaftFrame = ValueOf<typeof raftFrame>

export const KEEP_ALIVE_FRAME = raftFrame.encode({ kind: 'keepAlive' })

export function encodeRaftMessage(message: StreamedMessage): Uint8Array {
  return raftFrame.encode(messageToFrame(message))
}

/** @returns null for a keep-alive frame. @throws {CorruptError} */
export function decodeRaftFrame(bytes: Uint8Array, from: NodeId, to: NodeId): StreamedMessage | null {
  const frame = raftFrame.decode(bytes)
  switch (frame.kind) {
    case 'keepAlive':
      return null
    case 'appendEntriesResponse': {
      const { matchIndex, rejected, ...rest } = frame
      if ((matchIndex === null) === (rejected === null))
        throw new CorruptError('a Raft frame: it has no outcome, or two')
      if (rejected === null) return { ...rest, from, to, outcome: { kind: 'accepted', matchIndex: matchIndex ?? 0 } }
      if (rejected.hint.index > rejected.rejectedIndex)
        throw new CorruptError('a Raft frame: the hint is above the rejected index')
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
    case 'heartbeatResponse':
    case 'timeoutNow':
      return { ...frame, from, to }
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
    case 'heartbeatResponse':
    case 'timeoutNow':
      return message
  }
}

/** Check that the indexes have no gap, and that the terms never fall and are not above the term of the message. */
function checkOrder(term: number, prev: ValueOf<typeof entryId>, entries: readonly Entry[]): void {
  let last = prev
  for (const next of entries) {
    if (next.index !== last.index + 1) throw new CorruptError(`entries: ${next.index} does not follow ${last.index}`)
    if (next.term < last.term || next.term > term)
      throw new CorruptError(`entries: entry ${next.index} has a term out of order`)
    last = next
  }
}
