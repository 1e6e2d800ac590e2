/**
 * Tells the cluster that this peer may have uploaded blocks without a pin. They are private, but only its IPFS node
 * knows them. While this peer is silent, other members then leave new pins of unknown CIDs undecided.
 *
 * Invariant: the log has an announcement before the node gets a block of an upload. The peer withdraws it only when
 * pins cover all its uploads. So a refusal, an error and a crash all leave it in place.
 */
import type { ExtensionHost } from '@pinset/consensus/internal'
import {
  type AbortOptions,
  BLOCK_LIST_LIMITS,
  type Consensus,
  type Logger,
  type PeerId,
  type PinRecord,
  type Rpc,
  type Startable,
} from '@pinset/interface'
import { waitBriefly, Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { raceSignal } from 'race-signal'

import { explainNoLeader } from '../catch-up.ts'
import { PROVENANCE } from '../rpc/methods.ts'
import { UPLOADERS_EXTENSION } from './uploaders.ts'

export interface UploadAnnouncerComponents {
  readonly consensus: Pick<Consensus & ExtensionHost, 'find' | 'logChange' | 'peers'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly logger: Logger
}

/** One announcement serves all uploads until its withdrawal. */
interface Announcement {
  readonly id: string
  /** In Unix milliseconds. */
  readonly createdMs: number
  /** The ids of the uploads whose blocks have no pin yet. */
  readonly uploads: Set<string>
  /** The write to the log, which gives its revision. A failed write is forgotten. */
  writing?: Promise<number> | undefined
  spreading?: Promise<void>
}

/** After this time, the next upload gets a new announcement, because announcements expire. */
const RENEWAL_MS = 24 * 3_600_000
/** The withdrawal waits this long for another upload. So a series of uploads needs only two log entries. */
const LINGER_MS = 500
/** How long a stop waits for the last withdrawal. */
const STOP_MS = 1_000
const MAX_UPLOADS = 10_000
/** Stands for all uploads above `MAX_UPLOADS`. No upload has this id, so the announcement stays. */
const OTHER_UPLOADS = ''

export class UploadAnnouncer implements Startable {
  readonly #components: UploadAnnouncerComponents
  readonly #self: PeerId
  readonly #worker: Worker
  readonly #stopped = new AbortController()
  #current: Announcement | undefined
  /** The worker repeats this withdrawal until the log has it. */
  #withdrawing: Announcement | undefined
  /** When the last upload has ended, as in `performance.now()`. */
  #lastEndMs = 0

  constructor(components: UploadAnnouncerComponents, self: PeerId) {
    this.#components = components
    this.#self = self

    const init = { task: 'withdraw the announcement of an upload', logger: components.logger, firstAfterMs: Infinity }
    this.#worker = new Worker(init, async (signal) => {
      const lingerMs = this.#lastEndMs + LINGER_MS - performance.now()
      if (lingerMs > 0) return lingerMs

      await this.#withdraw(signal)
      return Infinity
    })
  }

  async start(): Promise<void> {
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    await this.#worker.stop()
    await waitBriefly(this.#withdraw(this.#stopped.signal), STOP_MS).catch(() => {}) // the announcement stays
    this.#stopped.abort(new Error('the peer is stopping'))
  }

  /**
   * Call this before the first block of each request of an upload.
   *
   * @throws the errors of `Consensus.logPin`. Then store no block.
   */
  async announce(uploadId: string, { signal }: AbortOptions): Promise<void> {
    const announcement = this.#findOrCreate()
    const { uploads } = announcement
    uploads.add(uploads.size < MAX_UPLOADS ? uploadId : OTHER_UPLOADS)

    announcement.writing ??= this.#write(announcement)
    await raceSignal(announcement.writing, signal).catch(explainNoLeader)
  }

  /**
   * Call this at the end of an upload whose roots link to all its blocks. Never rejects.
   *
   * @returns true if pins cover the roots. Then the upload no longer needs the announcement.
   */
  async end(uploadId: string, roots: readonly CID[]): Promise<boolean> {
    const uploads = this.#current?.uploads
    if (uploads?.has(uploadId) !== true) return true

    const found = await this.#components.consensus.find(roots).catch(() => undefined)
    if (found?.records.every(coversBlocks) !== true) return false

    uploads.delete(uploadId)
    if (uploads.size === 0) this.#withdrawSoon()
    return true
  }

  /** Call this before a client learns of blocks without a pin, because it may pin them at any member. Never rejects. */
  async untilMembersKnow(): Promise<void> {
    const announcement = this.#current
    if (announcement?.writing === undefined) return

    announcement.spreading ??= announcement.writing.then((revision) => this.#spread(revision))
    await announcement.spreading.catch(() => {}) // no block was stored
  }

  #findOrCreate(): Announcement {
    if (this.#current === undefined || Math.abs(Date.now() - this.#current.createdMs) > RENEWAL_MS) {
      this.#current = { id: randomUUID(), createdMs: Date.now(), uploads: new Set() }
    }
    return this.#current
  }

  async #write(announcement: Announcement): Promise<number> {
    const command = { peerId: this.#self, id: announcement.id, isWithdrawn: false }
    const options = { signal: this.#stopped.signal }
    try {
      return (await this.#components.consensus.logChange(UPLOADERS_EXTENSION, command, options)).revision
    } catch (err) {
      // No upload has stored a block yet. But the write may still commit.
      announcement.writing = undefined
      announcement.uploads.clear()
      this.#withdrawSoon()
      throw err
    }
  }

  /** A member responds when it has applied this revision. The `BlockFilter` of a silent member expires by itself. */
  async #spread(minRevision: number): Promise<void> {
    const { consensus, rpc } = this.#components
    const { signal } = this.#stopped
    const expired = delay(BLOCK_LIST_LIMITS.validMs)

    const { members } = consensus.peers().membership
    const calls = members.map(({ peerId }) => rpc.call(peerId, PROVENANCE, { cids: [], minRevision }, { signal }))
    await Promise.race([Promise.all(calls).catch(() => expired), expired])
  }

  #withdrawSoon(): void {
    this.#lastEndMs = performance.now()
    this.#worker.wake()
  }

  async #withdraw(signal: AbortSignal): Promise<void> {
    if (this.#withdrawing === undefined && this.#current?.uploads.size === 0) {
      this.#withdrawing = this.#current
      this.#current = undefined
    }
    if (this.#withdrawing === undefined) return

    const command = { peerId: this.#self, id: this.#withdrawing.id, isWithdrawn: true }
    await this.#components.consensus.logChange(UPLOADERS_EXTENSION, command, { signal })
    this.#withdrawing = undefined
    await this.#withdraw(signal)
  }
}

/** An earlier pin of the root may be direct. And an undecided pin does not count as a private pin. */
function coversBlocks(record: PinRecord | undefined): boolean {
  return record?.pin.mode === 'recursive' && record.pin.visibility !== 'undecided'
}
