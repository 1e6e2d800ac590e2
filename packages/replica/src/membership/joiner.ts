/**
 * Lets a new peer join a cluster: with an invitation, or when a member contacts it.
 *
 * - A peer joins one cluster, for ever. Later only its log says who the members are.
 * - It joins only a cluster that lists it with its present database.
 * - With an invitation, it believes only the peers in the invitation, because a non-member may know the secret. With a
 *   list of addresses, it believes only the responses to its own requests.
 * - It records the cluster on disk before it reports success.
 * - It asks again until it has joined, halted or stopped.
 */
import {
  InvalidRequestError,
  type MultiaddrText,
  NotAdmittedError,
  type PeerId,
  type Rpc,
  toError,
} from '@pinset/interface'
import { backoffMs } from '@pinset/model'
import { delay } from '@pinset/resources'

import type { Newcomer } from '../codec/membership-change.ts'
import { type AdmissionRecord, encodeAdmissionRecord } from '../codec/membership-codec.ts'
import { CONSENSUS_METHODS } from '../codec/rpc-codec.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import type { JoinInit } from '../settings.ts'
import { fingerprintOf } from '../state/fingerprint.ts'
import { groupByPeer } from './peer-address.ts'

/** What the joiner uses of the replica. */
type Dependencies = Pick<RaftRuntime, 'storage' | 'clock' | 'logger' | 'random' | 'timing' | 'orHalt' | 'machine'>

/** A peer that has responded at one of its addresses. */
interface Contact {
  readonly peerId: PeerId
  /** The cluster that it has named. */
  readonly clusterId: string | null
}

const MAX_PAUSE_MS = 30_000
/** The peer that has made contact may be the only one to ask, so wait even if its line is slow. */
const PATIENT_MEMBERSHIP = { ...CONSENSUS_METHODS.membership, timeoutMs: 5_000 }
const NO_TICKET = new Uint8Array(0)

export class Joiner {
  readonly #runtime: Dependencies
  readonly #rpc: Rpc
  readonly #self: () => Newcomer
  readonly #onBound: (record: AdmissionRecord) => void
  readonly #stopping = new AbortController()
  #binding: Promise<void> = Promise.resolve()
  #asking: Promise<void> | null = null
  #joining: Promise<void> | null = null
  /** Why the last attempt through each member has failed. */
  readonly #problems = new Map<MultiaddrText, string>()
  #invitation: JoinInit | undefined

  constructor(runtime: Dependencies, rpc: Rpc, self: () => Newcomer, onBound: (record: AdmissionRecord) => void) {
    this.#runtime = runtime
    this.#rpc = rpc
    this.#self = self
    this.#onBound = onBound
  }

  /** Asks until a member lets this peer in. A peer that already belongs to a cluster does not ask. */
  start(join: JoinInit): void {
    if (!this.#isBound() && !this.#stopping.signal.aborted) {
      this.#invitation ??= join
      this.#joining ??= this.#join(join).catch((err: unknown) => {
        if (!this.#stopping.signal.aborted) this.#runtime.logger.error('joining was given up', { err })
      })
    }
  }

  /** A peer wants to send Raft messages. So its cluster has added this peer, or still lists an old database of it. */
  contacted(by: PeerId): void {
    const isBelieved = this.#invitation?.addresses.some((address) => address.endsWith(`/p2p/${by}`)) ?? true
    if (isBelieved && !this.#isBound() && !this.#stopping.signal.aborted) {
      this.#asking ??= this.#askForMembership(by).finally(() => {
        this.#asking = null
      })
    }
  }

  /** This peer has halted, so the cluster must not count on it. */
  halted(cause: Error): void {
    if (this.#joining !== null && !this.#isBound() && !this.#stopping.signal.aborted) {
      this.#runtime.logger.error('this peer has halted: it does not ask to be admitted any more', { err: cause })
    }
    this.#stopping.abort()
  }

  async stop(): Promise<void> {
    this.#stopping.abort()
    await this.#joining
    await this.#asking
    await this.#binding
  }

  async #askForMembership(by: PeerId): Promise<void> {
    const { logger } = this.#runtime
    try {
      const { signal } = this.#stopping
      const { clusterId, epoch, index, members } = await this.#rpc.call(by, PATIENT_MEMBERSHIP, null, { signal })
      if (index > 0) await this.#admitted({ clusterId, epoch, index, members })
    } catch (err) {
      logger.debug('A peer of a cluster has contacted this one, which is no member there yet', { peer: by, err })
    }
  }

  /**
   * Resolves once the cluster is recorded on disk.
   *
   * @throws {NotAdmittedError} when the record is of another cluster, or does not list this database.
   */
  async #admitted(record: AdmissionRecord): Promise<void> {
    const binding = this.#binding.then(() => this.#bind(record))
    this.#binding = binding.catch(() => {})
    await binding
  }

  async #bind(record: AdmissionRecord): Promise<void> {
    const { storage, logger } = this.#runtime
    const { clusterId, storageId } = storage.identity
    if (clusterId !== null && clusterId !== record.clusterId) {
      throw new NotAdmittedError(
        `this peer belongs to the cluster ${clusterId} for good and cannot join ${record.clusterId}`,
      )
    }
    if (clusterId !== null) return
    const invitedTo = this.#invitation?.clusterId ?? record.clusterId
    if (invitedTo !== record.clusterId) {
      throw new NotAdmittedError(`this peer was invited to the cluster ${invitedTo}, not to ${record.clusterId}`)
    }
    const { peerId } = this.#self()
    if (!record.members.some((each) => each.peerId === peerId && each.storageId === storageId)) {
      throw new NotAdmittedError(`${record.clusterId} does not list ${peerId} with its database ${storageId}`)
    }
    const admission = encodeAdmissionRecord(record)
    await this.#runtime.orHalt(storage.bind({ clusterId: record.clusterId, epoch: record.epoch, admission }))
    logger.info('This peer has joined the cluster', { clusterId: record.clusterId, epoch: record.epoch })
    this.#onBound(record)
  }

  async #join(join: JoinInit): Promise<void> {
    const { clock, random, timing } = this.#runtime
    const { signal } = this.#stopping
    // Peers that start together wait for each other, so long pauses would add up.
    const maxMs = join.discover === undefined ? MAX_PAUSE_MS : timing.electionTimeoutMs
    for (let retries = 0; ; retries += 1) {
      await this.#askAll(join.discover === undefined ? join.addresses : await join.discover(signal), join)
      if (this.#isBound()) return

      const pauseMs = backoffMs(retries, { firstMs: timing.electionTimeoutMs, maxMs })
      await delay(clock, pauseMs * (0.5 + random()), signal)
      if (this.#isBound()) return
    }
  }

  /** Dials all members at once, so that a silent member delays nothing. Asks one at a time, as they respond. */
  async #askAll(addresses: readonly MultiaddrText[], join: JoinInit): Promise<void> {
    const joined = new AbortController()
    const signal = AbortSignal.any([this.#stopping.signal, joined.signal])
    let queue = Promise.resolve()

    const attempts = groupByPeer(addresses).map(async (member) => {
      try {
        const { self, clusterId } = await this.#rpc.callAddress(member, CONSENSUS_METHODS.identify, null, { signal })
        const asking = queue.then(() => this.#ask({ peerId: self.peerId, clusterId }, join, signal))
        queue = asking.catch(() => {})
        await asking
        joined.abort()
      } catch (err) {
        if (!signal.aborted) this.#logFailure(member[0] ?? '', toError(err))
      }
    })
    await Promise.all(attempts)
  }

  /** Resolves once this peer is a member. */
  async #ask(
    contact: Contact,
    { ticket = NO_TICKET, mayBeAway = false, vote, ...join }: JoinInit,
    signal: AbortSignal,
  ): Promise<void> {
    if (this.#isBound()) return

    const { peerId } = contact
    const clusterId = join.clusterId ?? contact.clusterId
    if (clusterId === null) throw new InvalidRequestError(`the peer ${peerId} belongs to no cluster itself`)

    const fingerprint = fingerprintOf(this.#runtime.machine)
    const request = { newcomer: this.#self(), clusterId, ticket, mayBeAway, vote, fingerprint }
    const granted = await this.#rpc.call(peerId, CONSENSUS_METHODS.join, request, { signal })
    if (granted.clusterId !== clusterId) {
      throw new NotAdmittedError(`the peer ${peerId} admits to ${granted.clusterId}, not to ${clusterId}`)
    }

    await this.#admitted(granted)
  }

  #logFailure(address: MultiaddrText, err: Error): void {
    // Say it again only when the reason has changed.
    const level = err.message === this.#problems.get(address) ? 'debug' : 'warn'
    this.#problems.set(address, err.message)
    this.#runtime.logger[level]('This peer could not join the cluster yet. It tries again', { address, err })
  }

  #isBound(): boolean {
    return this.#runtime.storage.identity.clusterId !== null
  }
}
