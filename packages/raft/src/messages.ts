/**
 * Checks the term of each message, and passes the message to its handler.
 *
 * A sender does not have to be a member: this node may not know the newest membership yet (thesis §4.1).
 */
import {
  handleTimeoutNow,
  handleVoteRequest,
  handleVoteResponse,
  hasRecentLeader,
  refuseOldVoteRequest,
} from './election.ts'
import { respondToOldLeader, handleAppendEntries, handleHeartbeat } from './follower.ts'
import { nodesOf } from './membership-history.ts'
import { handleAppendResponse, handleHeartbeatResponse } from './responses.ts'
import { becomeFollower } from './roles.ts'
import { handleInstallSnapshot } from './snapshot.ts'
import type { Core } from './state.ts'
import type { Message, NodeId } from './types.ts'
import { makesSense } from './validation.ts'

export function handleMessage(core: Core, message: Message): void {
  if (!makesSense(message, core.id)) return

  if (message.term < core.term) {
    respondToEarlierTerm(core, message)
    return
  }

  if (message.term > core.term && !enterTerm(core, message)) return
  dispatch(core, message)
}

/**
 * The message has a higher term. Take over this term, whatever the message is (P26). Returns false if the message must
 * be ignored.
 */
function enterTerm(core: Core, message: Message): boolean {
  if (isResponseOfRemoved(core, message)) return false

  switch (message.kind) {
    case 'preVote':
    case 'requestVote':
      // A node that was cut off or removed must not depose a leader that works (thesis §4.2.3).
      if (!message.transfer && hasRecentLeader(core)) return false
      if (message.kind === 'requestVote') becomeFollower(core, message.term, null)
      return true
    case 'preVoteResponse':
      // A granted pre-vote has the term that was asked for. Only a refused one has a term that exists.
      if (!message.granted) becomeFollower(core, message.term, null)
      return true
    case 'appendEntries':
    case 'heartbeat':
    case 'installSnapshot':
      becomeFollower(core, message.term, message.from)
      return true
    case 'appendEntriesResponse':
    case 'heartbeatResponse':
    case 'requestVoteResponse':
    case 'timeoutNow':
      becomeFollower(core, message.term, null)
      return true
  }
}

/**
 * Whether a removed node responds to this leader. A higher term in its response does not end the leadership (P23).
 *
 * If a newer leader exists, most voters know its term. This leader then learns the term from them, or steps down
 * because too few of them respond.
 */
function isResponseOfRemoved(core: Core, { kind, from }: Message): boolean {
  if (core.role.role !== 'leader' || (kind !== 'appendEntriesResponse' && kind !== 'heartbeatResponse')) return false

  const { current } = core.log.memberships
  if (current === null) return false
  return !nodesOf(current.membership).includes(from)
}

function respondToEarlierTerm(core: Core, message: Message): void {
  switch (message.kind) {
    case 'appendEntries':
      respondToOldLeader(core, message.from, message.kind, message.prev.index)
      return
    case 'heartbeat':
    case 'installSnapshot':
      respondToOldLeader(core, message.from, message.kind, 0)
      return
    case 'preVote':
    case 'requestVote':
      refuseOldVoteRequest(core, message)
      return
    case 'appendEntriesResponse':
    case 'heartbeatResponse':
    case 'requestVoteResponse':
    case 'preVoteResponse':
    case 'timeoutNow':
  }
}

/** The message has the current term. A pre-vote may also have a term that does not exist yet. */
function dispatch(core: Core, message: Message): void {
  switch (message.kind) {
    case 'appendEntries':
      if (acceptLeader(core, message.from)) handleAppendEntries(core, message)
      return
    case 'heartbeat':
      if (acceptLeader(core, message.from)) handleHeartbeat(core, message)
      return
    case 'installSnapshot':
      if (acceptLeader(core, message.from)) handleInstallSnapshot(core, message)
      return
    case 'appendEntriesResponse':
      handleAppendResponse(core, message)
      return
    case 'heartbeatResponse':
      handleHeartbeatResponse(core, message)
      return
    case 'preVote':
    case 'requestVote':
      handleVoteRequest(core, message)
      return
    case 'preVoteResponse':
    case 'requestVoteResponse':
      handleVoteResponse(core, message)
      return
    case 'timeoutNow':
      handleTimeoutNow(core, message)
  }
}

/**
 * Follows the leader of the current term. False if this term already has another leader: only a faulty node sends such
 * a message.
 */
function acceptLeader(core: Core, leader: NodeId): boolean {
  const { role } = core
  if (role.role === 'leader' || (role.role === 'follower' && role.leader !== null && role.leader !== leader)) {
    return false
  }

  becomeFollower(core, core.term, leader)
  return true
}
