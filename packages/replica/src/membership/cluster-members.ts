/**
 * Decides who may connect to this peer, and finds out about new members.
 *
 * A peer that hears no leader asks the members that it knows for the newest committed membership. The response names
 * new members, or shows that this peer was removed. The peer asks and believes only members, because a non-member may
 * know the secret. A member that this peer does not know proves itself first (`introductions.ts`).
 */
import { type Admission, type Dialer, explain, type PeerId, type Rpc, type StreamIdentity } from '@pinset/interface'
import { nameOf } from '@pinset/model'
import { repeat } from '@pinset/resources'

import { CONSENSUS_METHODS, type Introduction } from '../codec/rpc-codec.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import { acceptIntroduction } from './introductions.ts'
import type { Joiner } from './joiner.ts'

/** Ask the members after this many election timeouts without a leader. */
const ASK_AFTER_ELECTION_TIMEOUTS = 2
/** Ask again after this many election timeouts. */
const PAUSE_ELECTION_TIMEOUTS = 5
/** The same on a removed peer. It still asks, because new members may have added it again. */
const REMOVED_PAUSE_ELECTION_TIMEOUTS = 60
/** Log a warning after this many rounds without any response. */
const MAX_SILENT_ROUNDS = 12

interface Network {
  readonly rpc: Pick<Rpc, 'call'>
  readonly dialer: Pick<Dialer, 'setPeers' | 'setSecrets'>
}

export class ClusterMembers implements Admission {
  readonly #runtime: RaftRuntime
  readonly #joiner: Joiner
  readonly #rpc: Pick<Rpc, 'call'>
  readonly #dialer: Pick<Dialer, 'setPeers' | 'setSecrets'>
  readonly #onNews: (index: number) => void
  #silentRounds = 0

  /**
   * @param onNews - is called when a member knows a newer membership, or one without this peer. Gets the log index of
   *   this membership.
   */
  constructor(runtime: RaftRuntime, joiner: Joiner, { rpc, dialer }: Network, onNews: (index: number) => void) {
    this.#runtime = runtime
    this.#joiner = joiner
    this.#rpc = rpc
    this.#dialer = dialer
    this.#onNews = onNews
  }

  identity(): StreamIdentity {
    return this.#runtime.storage.identity
  }

  isMember(peer: PeerId): boolean {
    return this.#runtime.peerset.known.some(({ peerId }) => peerId === peer)
  }

  refusal(peer: PeerId, storageId: string): string | null {
    const { peerset } = this.#runtime
    const records = peerset.known.filter(({ peerId }) => peerId === peer)
    const [known] = records
    if (known === undefined) return `${peer} is not a member here`
    if (records.some((record) => record.storageId === storageId)) return null
    const fact = `${peer} has lost its data, or uses an old copy: its database is ${storageId}, not ${known.storageId}`
    return explain(fact, { code: 'other-database', peerId: peer }, this.#runtime.advise)
  }

  contacted(by: PeerId): void {
    if (this.identity().clusterId === null) this.#joiner.contacted(by)
  }

  duplicated(by: PeerId): void {
    if (this.isMember(by)) this.#runtime.duplicated(by)
  }

  /** A peer with a leader gets all members from its log. */
  needsIntroduction(peer: PeerId, storageId: string): boolean {
    return !this.#hasLeader() && this.refusal(peer, storageId) !== null
  }

  /**
   * Lets in a member that this peer did not know, and asks it for the others.
   *
   * @throws {NotAdmittedError} when the caller does not prove that it is a member.
   */
  async introduced(by: PeerId, introduction: Introduction, signal: AbortSignal): Promise<void> {
    if (!this.needsIntroduction(by, introduction.member.storageId)) return

    await acceptIntroduction(this.#runtime, by, introduction)
    // This peer may have learned of a removal during the check.
    if (!this.isMember(by)) return

    this.updateConnections()
    await this.#askOne(by, signal)
  }

  /**
   * Keeps connections to all possible members, unless this peer was removed. Uses a new secret before it is committed,
   * because others may use it.
   */
  updateConnections(): void {
    const { driver, peerId, peerset } = this.#runtime
    if (driver.haltCause !== null) return

    const { secrets } = peerset
    if (secrets.length > 0) this.#dialer.setSecrets(secrets)

    const members = peerset.relation === 'removed' ? [] : peerset.known
    const known = new Map(members.map((each) => [each.peerId, each]))
    known.delete(peerId)
    this.#dialer.setPeers(
      [...known.values()].map((each) => ({ peerId: each.peerId, addresses: each.addresses })),
      peerset.self?.addresses,
    )
  }

  /**
   * Watches whether a known member leads.
   *
   * @returns a function that stops this.
   */
  watch(): () => Promise<void> {
    const { clock, peerset, timing } = this.#runtime
    // Election timeouts until the next request. The first one comes soon, because this peer may have been removed while
    // it was down.
    let left = 1
    return repeat(clock, timing.electionTimeoutMs, async (signal) => {
      left -= 1
      const hasLeader = this.#hasLeader()
      if (hasLeader && peerset.forgetIntroduced(this.#runtime.leader)) this.updateConnections()
      if (hasLeader) this.#setLeftBehind(false)

      if (hasLeader || this.identity().clusterId === null) {
        left = ASK_AFTER_ELECTION_TIMEOUTS
      } else if (left === 0) {
        await this.#ask(signal)
        left = peerset.relation === 'removed' ? REMOVED_PAUSE_ELECTION_TIMEOUTS : PAUSE_ELECTION_TIMEOUTS
      }
    })
  }

  /**
   * A removed leader can be added again and keep its old stream. This peer refuses snapshots from that leader until a
   * member confirms the change.
   */
  #hasLeader(): boolean {
    const { leader } = this.#runtime
    return leader !== null && this.isMember(leader)
  }

  async #ask(signal: AbortSignal): Promise<void> {
    const others = new Map(this.#runtime.peerset.known.map((member) => [member.peerId, nameOf(member)]))
    others.delete(this.#runtime.peerId)

    const epochs = await Promise.all([...others.keys()].map((peer) => this.#askOne(peer, signal)))
    this.#setLeftBehind(epochs.some((epoch) => epoch !== null && epoch > this.identity().epoch))

    this.#silentRounds = epochs.some((epoch) => epoch !== null) || others.size === 0 ? 0 : this.#silentRounds + 1
    if (this.#silentRounds === MAX_SILENT_ROUNDS && this.#runtime.peerset.relation !== 'removed') {
      const diagnosis = { code: 'members-silent', peerId: this.#runtime.peerId } as const
      this.#runtime.logger.warn(explain('No other member answers', diagnosis, this.#runtime.advise), {
        diagnosis,
        members: [...others].map(([peerId, name]) => (name === peerId ? name : `${name} ${peerId}`)),
      })
    }
  }

  #setLeftBehind(isLeftBehind: boolean): void {
    const { peerset } = this.#runtime
    if (peerset.isLeftBehind === isLeftBehind) return

    peerset.isLeftBehind = isLeftBehind
    this.#onNews(peerset.newest.index)
  }

  /** Returns the epoch of the cluster if the peer still belongs to it, otherwise 0. Null: no response. */
  async #askOne(peer: PeerId, signal: AbortSignal): Promise<number | null> {
    const { peerset, logger } = this.#runtime
    try {
      const response = await this.#rpc.call(peer, CONSENSUS_METHODS.membership, null, { signal })
      const { clusterId, epoch } = this.identity()
      if (signal.aborted || response.clusterId !== clusterId || response.index === 0) return 0

      const isNews = response.epoch === epoch && peerset.learn(response)
      if (isNews) this.#onNews(response.index)
      return response.epoch
    } catch (err) {
      logger.debug('A member did not tell the membership', { peer, err })
      return null
    }
  }
}
