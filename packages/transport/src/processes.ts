/**
 * Lets only one process speak for each member. A second process comes from a copy of its data directory, for example on
 * a cloned machine. It would vote as the same voter, without knowing what the first process has promised.
 *
 * Each process has a random id. The _active_ process of a member is the last one that has opened a Raft stream here.
 *
 * 1. A further connection of a member is not used until this peer knows its process.
 * 2. Another process is refused if the active process still responds. Only a response counts, because the messages of a
 *    dead process can arrive late.
 * 3. A process that was refused or succeeded by a process with the same database stays refused.
 */
import { type Advise, explain, messageOf, NotAdmittedError, type PeerId } from '@pinset/interface'
import { setTimeout as sleep } from 'node:timers/promises'
import QuickLru from 'quick-lru'

import type { Hello } from './codec/hello-codec.ts'
import type { ConnectionManager } from './connections/connection-manager.ts'
import type { TransportContext } from './connections/direct-dialer.ts'
import type { Connection } from './network/network.ts'

const MAX_PEERS = 1_000
/** For each peer. */
const MAX_OUTDATED = 16
/** For each peer. A new member may dial all addresses of this peer at once. */
const MAX_WAITING = 16
/** A process counts as dead after this many checks. They are counted, not timed, because this process may stall too. */
const SILENT_CHECKS = 3
/** The process must also be silent for longer than the pause between two keep-alives. */
const SILENT_ELECTION_TIMEOUTS = 5
const MIN_CHECK_PAUSE_MS = 1_000
/** A refused process has this long to learn the reason. */
const REFUSED_CONNECTION_MS = 3_000

type ProcessIdentity = Pick<Hello, 'storageId' | 'processId'>

interface Known {
  active: ProcessIdentity
  /** The ids of the processes under rule 3. */
  outdated: readonly string[]
}

interface ProcessesInit {
  readonly connections: ConnectionManager
  /** Asks which process is at the other end. */
  readonly identify: (connection: Connection, signal: AbortSignal) => Promise<ProcessIdentity>
  readonly advise: Advise | undefined
}

export class Processes {
  readonly #context: TransportContext
  readonly #init: ProcessesInit
  readonly #peers = new QuickLru<PeerId, Known>({ maxSize: MAX_PEERS })
  readonly #processIds = new WeakMap<Connection, string>()
  /** Why a connection is not used; null if it is. The only connection of a peer needs no verdict. */
  readonly #verdicts = new WeakMap<Connection, Promise<string | null>>()
  /** The open connections that wait for their verdict. */
  readonly #waiting = new Set<Connection>()

  constructor(context: TransportContext, init: ProcessesInit) {
    this.#context = context
    this.#init = init
  }

  /** Passes a new connection of the network on to the connection manager, unless a second process has it. */
  opened(connection: Connection): void {
    const { connections } = this.#init
    const peer = connection.remotePeer
    if (connections.inUse(peer) === null || !this.#context.admission.isMember(peer)) {
      connections.opened(connection)
      return
    }

    this.#waiting.add(connection)
    const verdict = this.#decide(connection).catch((err: unknown) => {
      connection.close()
      return `a second connection of ${peer} could not be checked: ${messageOf(err)}`
    })
    this.#verdicts.set(connection, verdict)
    void verdict.then(() => this.#waiting.delete(connection))
  }

  closed(connection: Connection): void {
    this.#waiting.delete(connection)
    this.#init.connections.closed(connection)
  }

  /** Resolves to the reason why this connection is not used, or to null once it may be used. */
  async verdict(connection: Connection): Promise<string | null> {
    return (await this.#verdicts.get(connection)) ?? null
  }

  /** @throws {NotAdmittedError} when the verdict is a refusal. */
  async accepted(connection: Connection): Promise<void> {
    const refusal = await this.verdict(connection)
    if (refusal !== null) throw new NotAdmittedError(refusal)
  }

  /** A handshake has shown the process of this connection. */
  identified(connection: Connection, identity: ProcessIdentity): void {
    this.#processIds.set(connection, identity.processId)
    if (this.refusal(connection.remotePeer, identity) !== null) closeSoon(connection)
  }

  /** This process has opened a Raft stream, so it can vote and confirm entries from now on. */
  activated(peer: PeerId, identity: ProcessIdentity): void {
    const known = this.#peers.get(peer) ?? { active: identity, outdated: [] }
    const former = known.active
    known.active = identity
    outdate(known, former)
    this.#peers.set(peer, known)
  }

  /** @returns why this process must never take part again; null if it may. */
  refusal(peer: PeerId, { processId }: ProcessIdentity): string | null {
    return this.#peers.get(peer)?.outdated.includes(processId) === true ? this.#explain(peer) : null
  }

  async #decide(connection: Connection): Promise<string | null> {
    const { limits, stopping } = this.#context
    const { connections, identify } = this.#init
    const peer = connection.remotePeer
    if ([...this.#waiting].filter(({ remotePeer }) => remotePeer === peer).length > MAX_WAITING) {
      throw new Error('too many connections wait')
    }

    const limitMs = limits.handshakeMs + SILENT_ELECTION_TIMEOUTS * this.#checkPauseMs
    const signal = AbortSignal.any([stopping, AbortSignal.timeout(limitMs)])
    const newcomer = await identify(connection, signal)
    this.#processIds.set(connection, newcomer.processId)

    // Connections come and go during each wait, so the decision uses the list after the last wait.
    for (;;) {
      if (!this.#waiting.has(connection)) throw new Error('it was closed')
      if (this.refusal(peer, newcomer) !== null) return this.#refuse(connection, newcomer)

      const rival = connections.all(peer).find((each) => this.#processIds.get(each) !== newcomer.processId)
      if (rival === undefined) break

      const responder = await this.#probe(rival, signal)
      if (responder?.processId === newcomer.processId) continue
      if (responder !== undefined && this.#isActive(peer, responder)) return this.#refuse(connection, newcomer)
      this.#drop(rival)
    }

    connections.opened(connection)
    return null
  }

  get #checkPauseMs(): number {
    return Math.max(MIN_CHECK_PAUSE_MS, this.#context.electionTimeoutMs)
  }

  /**
   * Asks on an older connection. A machine that has restarted resets this connection at once.
   *
   * @returns undefined if the connection is broken or silent.
   */
  async #probe(connection: Connection, signal: AbortSignal): Promise<ProcessIdentity | undefined> {
    const { connections, identify } = this.#init
    const peer = connection.remotePeer
    const isOpen = (): boolean => connections.all(peer).includes(connection)
    const silentMs = (): number => connections.sinceHeardMs(peer) ?? Infinity
    // A failed question on an open connection proves no death, so it counts as silence.
    const asking = identify(connection, signal).catch(() => (isOpen() ? new Promise<never>(() => {}) : undefined))

    let silentChecks = 0
    const mayLive = (): boolean =>
      silentChecks < SILENT_CHECKS || silentMs() < SILENT_ELECTION_TIMEOUTS * this.#context.electionTimeoutMs
    while (isOpen() && mayLive()) {
      const response = await Promise.race([asking, sleep(this.#checkPauseMs, 'late' as const, { ref: false })])
      signal.throwIfAborted()
      if (response !== 'late') {
        if (response !== undefined) this.#processIds.set(connection, response.processId)
        return response
      }

      // On a slow line, the response may wait behind other data.
      silentChecks = silentMs() < this.#checkPauseMs ? 0 : silentChecks + 1
    }
    return undefined
  }

  /** A process loses its place when the membership lists another database. */
  #isActive(peer: PeerId, { processId, storageId }: ProcessIdentity): boolean {
    const isLast = this.#peers.get(peer)?.active.processId === processId
    return isLast && this.#context.admission.refusal(peer, storageId) === null
  }

  #refuse(connection: Connection, identity: ProcessIdentity): string {
    const peer = connection.remotePeer
    const known = this.#peers.get(peer)
    if (known !== undefined) outdate(known, identity)

    closeSoon(connection)
    return this.#explain(peer)
  }

  /** The network needs a moment to close a dead connection, so the manager is told at once. */
  #drop(connection: Connection): void {
    this.#verdicts.set(connection, Promise.resolve('a newer connection has replaced this one'))
    connection.close()
    this.#init.connections.closed(connection)
  }

  #explain(peer: PeerId): string {
    const fact = `another process takes part as ${peer}, with the same key. Stop the refused process`
    return explain(fact, { code: 'copied-directory', peerId: peer }, this.#init.advise)
  }
}

/** A process with another database has forgotten nothing. The membership decides whether it may take part later. */
function outdate(known: Known, { processId, storageId }: ProcessIdentity): void {
  const isCopy = storageId === known.active.storageId && processId !== known.active.processId
  if (isCopy) known.outdated = [...new Set([...known.outdated, processId])].slice(-MAX_OUTDATED)
}

function closeSoon(connection: Connection): void {
  setTimeout(() => connection.close(), REFUSED_CONNECTION_MS).unref()
}
