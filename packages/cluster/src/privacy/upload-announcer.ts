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
  CommitOutcomeUnknownError,
  type Consensus,
  type Logger,
  NoLeaderError,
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

import { PROVENANCE } from '../rpc/methods.ts'
import { UPLOADERS_EXTENSION } from './uploaders.ts'

export interface UploadAnnouncerComponents {
  readonly consensus: Pick<Consensus & ExtensionHost, 'find' | 'logChange' | 'peers'>
  readonly rpc: Pick<Rpc, 'call'>
  readonly logger: Logger
}

/** One request with blocks. As long as nobody calls its methods, its announcement stays. */
export interface AnnouncedRequest {
  /** The request has stored no block, or pins cover all its blocks. */
  release(): void
  /** The request was a part of this upload. `UploadAnnouncer.endUpload` releases all its parts. */
  joinUpload(uploadId: string): void
  /** Call this before a client learns of blocks without a pin, because it may pin them at any member. Never rejects. */
  untilMembersKnow(): Promise<void>
}

/** One announcement serves all requests until its withdrawal. */
interface Announcement {
  readonly id: string
  /** In Unix milliseconds. */
  readonly createdMs: number
  /** The number of requests whose blocks may have no pin, without the parts in `uploads`. */
  requests: number
  /** The ids of the uploads whose last part is missing. */
  readonly uploads: Set<string>
  /** The write to the log, which gives its revision. A failed write is forgotten. */
  writing?: Promise<number> | undefined
  spreading?: Promise<void>
}

/** After this time, the next request gets a new announcement, because announcements expire. */
const RENEWAL_MS = 24 * 3_600_000
/** The shortest time between two withdrawals. So a stream of uploads needs at most two log entries in this time. */
const REST_MS = 1_000
/** How long a stop waits for the last withdrawal. */
const STOP_MS = 1_000
/** The limit for `Announcement.uploads`. Beyond it, a part is never released, so its announcement stays. */
const MAX_UPLOADS = 10_000

export class UploadAnnouncer implements Startable {
  readonly #components: UploadAnnouncerComponents
  readonly #self: PeerId
  readonly #worker: Worker
  readonly #stopped = new AbortController()
  #current: Announcement | undefined
  /** The worker repeats this withdrawal until the log has it. */
  #withdrawing: Announcement | undefined

  constructor(components: UploadAnnouncerComponents, self: PeerId) {
    this.#components = components
    this.#self = self

    const { logger } = components
    const task = 'withdraw the announcement of an upload'
    this.#worker = new Worker({ task, logger, firstAfterMs: Infinity, minRestMs: () => REST_MS }, async () => {
      await this.flush()
      return Infinity
    })
  }

  async start(): Promise<void> {
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    await waitBriefly(this.flush(), STOP_MS).catch(() => {}) // the announcement stays
    this.#stopped.abort(new Error('the peer is stopping'))
    await this.#worker.stop()
  }

  /**
   * Call this before the first block of a request.
   *
   * @throws {NoLeaderError} when the log has not confirmed the announcement. Also throws the other errors of
   *   `Consensus.logPin`. Then store no block.
   */
  async announce({ signal }: AbortOptions): Promise<AnnouncedRequest> {
    const announcement = this.#findOrCreate()
    announcement.requests += 1
    const release = (): void => {
      announcement.requests -= 1
      this.#worker.wake()
    }

    announcement.writing ??= this.#write(announcement)
    const revision = await raceSignal(announcement.writing, signal).catch((err: unknown) => {
      release()
      throw err
    })

    return {
      release,
      joinUpload(uploadId) {
        if (announcement.uploads.size >= MAX_UPLOADS) return
        announcement.uploads.add(uploadId)
        release()
      },
      untilMembersKnow: () => {
        announcement.spreading ??= this.#spread(revision)
        return announcement.spreading
      },
    }
  }

  /** Pins cover the blocks of all parts with this id. */
  endUpload(uploadId: string): void {
    if (this.#current?.uploads.delete(uploadId) === true) this.#worker.wake()
  }

  /** Whether each root has a pin that covers its blocks. False if the pinset cannot be read. */
  async arePinned(roots: readonly CID[]): Promise<boolean> {
    const found = await this.#components.consensus.find(roots).catch(() => undefined)
    return found?.records.every(coversBlocks) === true
  }

  /** Withdraws the announcement now, unless a request needs it. Throws the errors of `Consensus.logPin`. */
  async flush(): Promise<void> {
    const current = this.#current
    if (this.#withdrawing === undefined && current?.requests === 0 && current.uploads.size === 0) {
      this.#withdrawing = current
      this.#current = undefined
    }
    const announcement = this.#withdrawing
    if (announcement === undefined) return

    // A withdrawal before its announcement would have no effect.
    await announcement.writing?.catch(() => {})
    await this.#log(announcement, { isWithdrawn: true })
    if (this.#withdrawing === announcement) this.#withdrawing = undefined
    await this.flush()
  }

  #findOrCreate(): Announcement {
    if (this.#current === undefined || Math.abs(Date.now() - this.#current.createdMs) > RENEWAL_MS) {
      this.#current = { id: randomUUID(), createdMs: Date.now(), requests: 0, uploads: new Set() }
    }
    return this.#current
  }

  async #write(announcement: Announcement): Promise<number> {
    try {
      return await this.#log(announcement, { isWithdrawn: false })
    } catch (err) {
      announcement.writing = undefined
      if (!(err instanceof CommitOutcomeUnknownError)) throw err

      // Only the announcement may have taken effect.
      const message =
        'the upload could not begin without a quorum; `pinset cluster status` shows which peers to start; nothing has changed, so you can repeat it'
      throw new NoLeaderError(message, { cause: err })
    }
  }

  async #log({ id }: Announcement, { isWithdrawn }: { readonly isWithdrawn: boolean }): Promise<number> {
    const command = { peerId: this.#self, id, isWithdrawn }
    const { signal } = this.#stopped
    return (await this.#components.consensus.logChange(UPLOADERS_EXTENSION, command, { signal })).revision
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
}

/** An earlier pin of the root may be direct. And an undecided pin does not count as a private pin. */
function coversBlocks(record: PinRecord | undefined): boolean {
  return record?.pin.mode === 'recursive' && record.pin.visibility !== 'undecided'
}
