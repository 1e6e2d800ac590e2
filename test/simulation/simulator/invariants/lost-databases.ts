/**
 * A database that has lost acknowledged data never sends a vote or an acknowledgement again (P18), because elections
 * and commits rely on complete logs.
 */
import type { Message } from '@pinset/raft'

import { Violation } from './violation.ts'

export class LostDatabases {
  readonly #lost = new Set<string>()

  /** Call this when a database has lost data that was on disk. */
  lost(storageId: string): void {
    this.#lost.add(storageId)
  }

  sending(storageId: string, message: Message): void {
    if (this.#lost.has(storageId) && isPromise(message)) {
      throw new Violation(
        'lost databases',
        `${message.from} has lost data of its database ${storageId}, and sends ${message.kind} to ${message.to} in term ${message.term}`,
      )
    }
  }
}

/**
 * True if another node will rely on the data of the sender, or if the sender is a leader that relies on its own data.
 */
function isPromise(message: Message): boolean {
  switch (message.kind) {
    case 'requestVote':
    case 'appendEntries':
    case 'heartbeat':
    case 'installSnapshot':
      return true
    case 'requestVoteResponse':
      return message.granted
    case 'appendEntriesResponse':
      return message.outcome.kind === 'accepted'
    case 'heartbeatResponse':
    case 'preVote':
    case 'preVoteResponse':
    case 'timeoutNow':
      return false
  }
}
