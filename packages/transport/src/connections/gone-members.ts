/**
 * Knows which members are gone, so that no call waits for a machine that is off.
 *
 * A member is gone when it was silent in several checks in a row. The checks are counted, not timed, so a stall of this
 * process makes nobody gone. The first sign of life ends this state.
 */
import { type PeerId, PeerUnreachableError } from '@pinset/interface'

import type { ConnectionManager } from './connection-manager.ts'

const CHECK_PAUSE_MS = 250
/** A peer that has just started has this long to connect, also through a relay. */
const SILENT_CHECKS = 6

interface GoneMembersInit {
  readonly connections: ConnectionManager
  /** Whether a connected member has stopped sending its keep-alive frames. */
  readonly isOverdue: (peer: PeerId) => boolean
  readonly onGone: (peer: PeerId, error: PeerUnreachableError) => void
}

export class GoneMembers {
  readonly #init: GoneMembersInit
  /** For each silent member, the number of checks in a row that found it silent. */
  #checks = new Map<PeerId, number>()

  constructor(init: GoneMembersInit) {
    this.#init = init
  }

  start(stopping: AbortSignal): void {
    const timer = setInterval(() => this.#check(), CHECK_PAUSE_MS).unref()
    stopping.addEventListener('abort', () => clearInterval(timer))
  }

  /** The error for a call to this peer. Null unless the peer is a member that is gone. */
  errorFor(peer: PeerId): PeerUnreachableError | null {
    if ((this.#checks.get(peer) ?? 0) < SILENT_CHECKS || !this.#isSilent(peer)) return null

    const reason = this.#init.connections.dialer.problem(peer) ?? 'it has stopped answering; is that machine on?'
    return new PeerUnreachableError(`${peer} cannot be reached: ${reason}`)
  }

  #isSilent(peer: PeerId): boolean {
    const { connections, isOverdue } = this.#init
    return connections.inUse(peer) === null || isOverdue(peer)
  }

  #check(): void {
    const { connections, onGone } = this.#init
    const silent = connections.dialer.wanted().filter((peer) => this.#isSilent(peer))
    this.#checks = new Map(silent.map((peer) => [peer, (this.#checks.get(peer) ?? 0) + 1]))

    for (const [peer, checks] of this.#checks) {
      const error = checks === SILENT_CHECKS ? this.errorFor(peer) : null
      if (error !== null) onGone(peer, error)
    }
  }
}
