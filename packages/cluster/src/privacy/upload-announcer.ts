/**
 * Tells the cluster about the uploads of this peer, because only its IPFS node knows the blocks that have no pin.
 *
 * - Before its first upload, the peer becomes an _uploader_. Other members then ask it about each foreign CID.
 * - When an upload gets no pin, the peer says so. If it then falls silent, foreign CIDs stay undecided.
 */
import type { ExtensionHost } from '@pinset/consensus/internal'
import {
  type AbortOptions,
  type Consensus,
  type ImportOptions,
  type Logger,
  type PeerId,
  type Rpc,
  type Startable,
} from '@pinset/interface'
import { waitBriefly, Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { setTimeout as delay } from 'node:timers/promises'

import { PROVENANCE } from '../rpc/methods.ts'
import { listUploaders, UPLOADERS_EXTENSION } from './uploaders.ts'

export interface UploadAnnouncerComponents {
  readonly consensus: Pick<Consensus & ExtensionHost, 'all' | 'find' | 'logChange' | 'peers'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly logger: Logger
}

export interface UploadAnnouncerInit {
  readonly peerId: PeerId
  /** A member that does not respond decides from its old state for at most this time. */
  readonly staleMs: number
}

/** One announcement covers the uploads without a pin of this time. */
const ANNOUNCEMENT_MS = 3_600_000
/** How long the response to a failed upload waits for the announcement. */
const WAIT_MS = 1_000
const RETRY_MS = 5_000

export class UploadAnnouncer implements Startable {
  readonly #components: UploadAnnouncerComponents
  readonly #init: UploadAnnouncerInit
  /** Repeats the announcement of a failed upload until the cluster has it. */
  readonly #worker: Worker
  #nextAttempt = Promise.withResolvers<void>()
  #isUploader = false
  /** When all members last knew of an upload without a pin, in Unix milliseconds. */
  #unpinnedMs = -Infinity

  constructor(components: UploadAnnouncerComponents, init: UploadAnnouncerInit) {
    this.#components = components
    this.#init = init

    const task = 'announce an upload without a pin'
    const { logger } = components
    this.#worker = new Worker({ task, logger, firstAfterMs: Infinity, retryMs: RETRY_MS }, (signal) =>
      this.#announceFailure(signal),
    )
  }

  async start(): Promise<void> {
    this.#isUploader = listUploaders(this.#components.consensus).some(({ peerId }) => peerId === this.#init.peerId)
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    await this.#worker.stop()
  }

  /** Call this before the first block of each upload. Throws the same errors as `Consensus.logPin`. */
  async begin({ noPin = false, signal }: Pick<ImportOptions, 'noPin' | 'signal'>): Promise<void> {
    const isKnown = noPin ? this.#hasAnnouncedUnpinned : this.#isUploader
    if (!isKnown) await this.#announce(noPin, { signal })
  }

  /** Call this when the caller has made all its pins for an upload with these roots. Never rejects. */
  async end(roots: readonly CID[]): Promise<void> {
    if (this.#hasAnnouncedUnpinned) return

    const found = await this.#components.consensus.find(roots).catch(() => undefined)
    if (found === undefined || found.records.includes(undefined)) await this.fail()
  }

  /** Call this when an upload may have left blocks without a pin. Waits briefly for the cluster. Never rejects. */
  async fail(): Promise<void> {
    if (this.#hasAnnouncedUnpinned) return

    this.#worker.wake()
    await waitBriefly(this.#nextAttempt.promise, WAIT_MS)
  }

  get #hasAnnouncedUnpinned(): boolean {
    return Math.abs(Date.now() - this.#unpinnedMs) < ANNOUNCEMENT_MS
  }

  async #announceFailure(signal: AbortSignal): Promise<number> {
    try {
      await this.begin({ noPin: true, signal })
      return Infinity
    } finally {
      this.#nextAttempt.resolve()
      this.#nextAttempt = Promise.withResolvers()
    }
  }

  async #announce(isUnpinned: boolean, { signal }: AbortOptions): Promise<void> {
    const { consensus, rpc } = this.#components
    const { peerId: self, staleMs } = this.#init
    const { revision } = await consensus.logChange(UPLOADERS_EXTENSION, { peerId: self, isUnpinned }, { signal })

    // The client may send its pin to any member next. A member responds when it has applied this revision.
    const request = { cids: [], minRevision: revision }
    const { members } = consensus.peers().membership
    const calls = members.map(({ peerId }) => rpc.call(peerId, PROVENANCE, request, { signal }))
    await Promise.all(calls).catch(() => delay(staleMs, undefined, { signal }))

    this.#isUploader = true
    if (isUnpinned) this.#unpinnedMs = Date.now()
  }
}
