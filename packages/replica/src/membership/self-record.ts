/** Each peer updates its own record in the membership. */
import { type Member, toError } from '@pinset/interface'
import { isDeepStrictEqual } from 'node:util'

import { LOG_LIMITS } from '../codec/limits.ts'
import { type Newcomer } from '../codec/membership-change.ts'
import type { ReplicaComponents } from '../ports.ts'
import type { RaftRuntime } from '../raft-runtime.ts'
import type { ReplicaInit } from '../settings.ts'
import type { Requests } from './promotions.ts'

/** What this peer reports about itself now. */
export function describeSelf(
  { storage, dialer, machine }: Pick<ReplicaComponents, 'storage' | 'dialer' | 'machine'>,
  { peerId, name, site = '', addresses = dialer.listenAddresses() }: ReplicaInit,
): Newcomer {
  const { storageId } = storage.identity
  return {
    peerId,
    storageId,
    name,
    site,
    addresses: addresses.slice(0, LOG_LIMITS.maxAddressesPerMember),
    supportedVersion: machine.version ?? 1,
  }
}

/** Keeps the record of this peer in the membership up to date: name, site, addresses and version. */
export class SelfRecord {
  readonly #runtime: RaftRuntime
  readonly #self: () => Newcomer
  readonly #requests: Requests
  #updating: Promise<void> | null = null
  #notBeforeMs = 0
  /** The record that was right at the last check. The addresses take a system call, so they are not read each time. */
  #confirmed: { readonly record: Member; readonly untilMs: number } | undefined

  /** @param self - what this peer is now. */
  constructor(runtime: RaftRuntime, self: () => Newcomer, requests: Requests) {
    this.#runtime = runtime
    this.#self = self
    this.#requests = requests
  }

  /**
   * Asks for an update if the record is not up to date.
   *
   * @param nowMs - of `clock.nowMs()`.
   */
  check(nowMs: number, stopping: AbortSignal): void {
    const { peerset, leader, timing } = this.#runtime
    if (this.#updating !== null || nowMs < this.#notBeforeMs || stopping.aborted) return

    const recorded = peerset.relation === 'member' ? peerset.self : undefined
    if (recorded === undefined || leader === null) return
    if (this.#confirmed?.record === recorded && nowMs < this.#confirmed.untilMs) return

    const self = this.#self()
    // Keep the known addresses if this peer does not know its own.
    const now = self.addresses.length > 0 ? self : { ...self, addresses: recorded.addresses }
    if (isDeepStrictEqual(recorded, { ...recorded, ...now })) {
      this.#confirmed = { record: recorded, untilMs: nowMs + timing.electionTimeoutMs }
    } else {
      this.#updating = this.#update(now, stopping)
    }
  }

  /** Resolves once the last update has ended. */
  async settled(): Promise<void> {
    await this.#updating
  }

  async #update(self: Newcomer, stopping: AbortSignal): Promise<void> {
    const { clock, logger, timing } = this.#runtime
    try {
      await this.#requests.submit({ change: { kind: 'update-peer', newcomer: self } }, stopping)
    } catch (err) {
      if (!stopping.aborted) {
        logger.warn('the member record of this peer could not be updated; trying again', { err: toError(err) })
      }
    } finally {
      this.#updating = null
      this.#notBeforeMs = clock.nowMs() + 5 * timing.electionTimeoutMs
    }
  }
}
