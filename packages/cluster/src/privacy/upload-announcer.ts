/**
 * Tells the cluster when this peer has uploaded blocks without a pin. They are private, but only its IPFS node knows
 * them. While this peer is silent, other members then leave new pins of unknown CIDs undecided.
 */
import type { ExtensionHost } from '@pinset/consensus/internal'
import type { AbortOptions, Consensus, Logger, PeerId, PinRecord, Rpc, Startable } from '@pinset/interface'
import { waitBriefly, Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { setTimeout as delay } from 'node:timers/promises'

import { PROVENANCE } from '../rpc/methods.ts'
import { UPLOADERS_EXTENSION } from './uploaders.ts'

export interface UploadAnnouncerComponents {
  readonly consensus: Pick<Consensus & ExtensionHost, 'find' | 'logChange' | 'peers'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly logger: Logger
}

export interface UploadAnnouncerInit {
  readonly peerId: PeerId
  /** A member that does not respond decides from its old state for at most this time. */
  readonly staleMs: number
}

/** A peer announces at most once in this time. */
const ANNOUNCEMENT_MS = 3_600_000
/** How long the response to an upload waits for the announcement. */
const WAIT_MS = 1_000
const RETRY_MS = 5_000

export class UploadAnnouncer implements Startable {
  readonly #components: UploadAnnouncerComponents
  readonly #init: UploadAnnouncerInit
  /** Repeats a late announcement until the cluster has it. */
  readonly #worker: Worker
  #nextAttempt = Promise.withResolvers<void>()
  /** The end of the last announcement, in Unix milliseconds. */
  #announcedMs = -Infinity

  constructor(components: UploadAnnouncerComponents, init: UploadAnnouncerInit) {
    this.#components = components
    this.#init = init

    const task = 'announce an upload without a pin'
    const { logger } = components
    this.#worker = new Worker({ task, logger, firstAfterMs: Infinity, retryMs: RETRY_MS }, (signal) =>
      this.#attempt(signal),
    )
  }

  async start(): Promise<void> {
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    await this.#worker.stop()
  }

  /** Call this before the first block of an upload without a pin. Throws the same errors as `Consensus.logPin`. */
  async announce({ signal }: AbortOptions): Promise<void> {
    if (this.#hasAnnounced) return

    const { consensus, rpc } = this.#components
    const { peerId: self, staleMs } = this.#init
    const { revision } = await consensus.logChange(UPLOADERS_EXTENSION, { peerId: self }, { signal })

    // The client may send its pin to any member next. A member responds when it has applied this revision.
    const request = { cids: [], minRevision: revision }
    const { members } = consensus.peers().membership
    const calls = members.map(({ peerId }) => rpc.call(peerId, PROVENANCE, request, { signal }))
    await Promise.all(calls).catch(() => delay(staleMs, undefined, { signal }))
    this.#announcedMs = Date.now()
  }

  /** Call this when an upload has left blocks without a pin. Waits briefly for the cluster. Never rejects. */
  async announceLate(): Promise<void> {
    if (this.#hasAnnounced) return

    this.#worker.wake()
    await waitBriefly(this.#nextAttempt.promise, WAIT_MS)
  }

  /** Like `announceLate`, unless each root of an upload has a pin that covers its blocks. */
  async announceUnlessPinned(roots: readonly CID[]): Promise<void> {
    if (this.#hasAnnounced) return

    const found = await this.#components.consensus.find(roots).catch(() => undefined)
    if (found?.records.every(coversBlocks) !== true) await this.announceLate()
  }

  get #hasAnnounced(): boolean {
    return Math.abs(Date.now() - this.#announcedMs) < ANNOUNCEMENT_MS
  }

  async #attempt(signal: AbortSignal): Promise<number> {
    try {
      await this.announce({ signal })
      return Infinity
    } finally {
      this.#nextAttempt.resolve()
      this.#nextAttempt = Promise.withResolvers()
    }
  }
}

/** An earlier pin of the root may be direct. And an undecided pin does not count as a private pin. */
function coversBlocks(record: PinRecord | undefined): boolean {
  return record?.pin.mode === 'recursive' && record.pin.visibility !== 'undecided'
}
