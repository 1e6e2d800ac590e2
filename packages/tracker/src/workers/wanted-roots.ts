/**
 * Prepares one garbage collection, and tells it what the pinset wants.
 *
 * Each pin protects its stored blocks, complete or not, unless:
 *
 * - it has shards, which protect the blocks themselves,
 * - it is over its quota,
 * - another peer has a complete copy, and the pin is not allocated here or does not fit here, or
 * - its download has filled this node, and the cluster has never had all of it.
 */
import { pinsetPages } from '@pinset/consensus/internal'
import {
  DivergedError,
  type PeerId,
  type Pin,
  type PinMode,
  type PinRecord,
  type PinStatus,
  UNNAMED,
  type WantedPin,
  type WantedRoots,
} from '@pinset/interface'
import { askStatus } from '@pinset/members'
import { bothVersionsOf, cidKey, pinStored, splitList } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { setTimeout as sleep } from 'node:timers/promises'

import type { TrackerContext } from '../context.ts'
import { desiredOf } from '../machine/copy-row.ts'
import { BATCH_ROWS, type Jobs } from './jobs.ts'
import type { AdmittedParts, QuotaGuard } from './quota-guard.ts'

interface RootsContext extends Pick<
  TrackerContext,
  'consensus' | 'findRemovedSizes' | 'ipfs' | 'rpc' | 'settings' | 'store'
> {
  readonly jobs: Jobs
  readonly quotas: QuotaGuard
}

interface UnpinWaitContext extends Pick<TrackerContext, 'store' | 'watch'> {
  readonly jobs: Jobs
}

interface PinWaitingContext extends Pick<TrackerContext, 'consensus' | 'ipfs' | 'store'> {
  readonly quotas: QuotaGuard
}

/** A peer that cannot catch up must still be able to free its disk. */
const CATCH_UP_MS = 5_000
const CATCH_UP_AGAIN_MS = 30_000
/** Includes `unpin_queued`, because a pin can move to other peers before this peer has pinned its stored content. */
const UNFINISHED = new Set<PinStatus>(['pin_queued', 'pinning', 'pin_error', 'unpin_queued'])
/** A write may wait for the collection, so a long queue of unpins must not hold it up. */
const UNPINS_WAIT_MS = 3_000
const UNPINS_POLL_MS = 20

export class PinsetRoots implements WantedRoots {
  readonly #context: RootsContext
  readonly #signal: AbortSignal
  /** A collection has many steps, and waits only once for a peer that does not respond. */
  readonly #silent = new Set<PeerId>()
  readonly #tooLarge = new Set<string>()
  readonly #admittedParts: AdmittedParts = new Map()
  #nextCatchUpMs = 0

  constructor(context: RootsContext, signal: AbortSignal) {
    this.#context = context
    this.#signal = signal
  }

  async find(cids: readonly CID[], tooLarge: readonly CID[]): Promise<readonly (PinMode | undefined)[]> {
    const { consensus } = this.#context
    const modes = new Map<string, PinMode>()
    const keep = ({ cid, mode }: Omit<WantedPin, 'name'>): void => {
      const key = cidKey(cid.toV1())
      if (modes.get(key) !== 'recursive') modes.set(key, mode)
    }

    for (const cid of tooLarge) this.#tooLarge.add(cidKey(cid.toV1()))

    // The pinset may change while this function waits.
    const unsubscribe = consensus.followChanges({
      onChanges(changes) {
        for (const { record, isReport } of changes) {
          if (record !== undefined && isReport !== true) keep(record.pin)
        }
      },
      // A snapshot may have pinned any of them.
      onReset: () => cids.forEach((cid) => keep({ cid, mode: 'recursive' })),
    })
    try {
      await this.catchUp()
      for (const pin of await this.#listUnapplied()) keep(pin)
      const { records } = await consensus.find(cids.flatMap(bothVersionsOf), { signal: this.#signal })
      for (const pin of await this.#select(records.filter((record) => record !== undefined))) keep(pin)
    } finally {
      unsubscribe()
    }
    return cids.map((cid) => modes.get(cidKey(cid.toV1())))
  }

  async *list(): AsyncGenerator<readonly WantedPin[]> {
    const { consensus } = this.#context
    yield* splitList(await this.#listUnapplied(), BATCH_ROWS)

    for await (const { records } of pinsetPages(consensus, {
      pagePins: BATCH_ROWS,
      pagesPerView: 1,
      signal: this.#signal,
    })) {
      // This includes finished copies, because the owner of a Kubo may have removed any pin.
      yield await this.#select(records)
    }
  }

  /**
   * Waits until this peer has applied all pins that any peer has acknowledged, if the leader responds in time.
   *
   * @throws {DivergedError} when other voters have another state, which may have more pins.
   */
  async catchUp(): Promise<void> {
    await this.#awaitLeader()

    if (this.#context.consensus.isDiverged()) {
      throw new DivergedError(
        'this peer deletes no content while it has a different state; see "pinset cluster status"',
      )
    }
  }

  async #awaitLeader(): Promise<void> {
    const { consensus } = this.#context
    if (consensus.leader() === null || performance.now() < this.#nextCatchUpMs) return

    const signal = AbortSignal.any([this.#signal, AbortSignal.timeout(CATCH_UP_MS)])
    await consensus.waitForSync({ signal }).catch(() => {
      this.#nextCatchUpMs = performance.now() + CATCH_UP_AGAIN_MS
    })
  }

  /** After a power cut, acknowledged pins may be only in the log. */
  async #listUnapplied(): Promise<readonly WantedPin[]> {
    const pins = (await this.#context.consensus.unapplied()).pins() ?? []
    return pins.map(({ cid, mode = 'recursive' }) => ({ cid, mode, name: UNNAMED }))
  }

  /** Leaves out the exceptions. */
  async #select(all: readonly PinRecord[]): Promise<readonly Pin[]> {
    const records = all.filter(({ pin }) => pin.placement.kind !== 'shards')
    if (records.length === 0) return []
    const { ipfs, quotas, settings, store } = this.#context
    const pins = records.map(({ pin }) => pin)

    const rows = await store.find(pins.map(({ cid }) => cid))
    const tooLarge = new Set(
      pins.filter(
        ({ cid }, at) => rows[at]?.failure?.code === 'ERR_NO_SPACE' || this.#tooLarge.has(cidKey(cid.toV1())),
      ),
    )
    const safeElsewhere = await this.#findPinnedByHolders(
      pins.filter((pin) => tooLarge.has(pin) || !settings.isAllocatedHere(pin)),
    )
    // A pin that was refused before its download keeps its blocks, if the node tells the difference.
    const hasFilled = (pin: Pin): boolean =>
      ipfs.policy.reportsOversizedFetches ? this.#tooLarge.has(cidKey(pin.cid.toV1())) : tooLarge.has(pin)
    const failedDownloads = await this.#selectNeverComplete(pins.filter(hasFilled))

    const needed = records.filter(({ pin }) => !safeElsewhere.has(pin) && !failedDownloads.has(pin))
    return await quotas.admitStored(needed, this.#admittedParts, this.#signal)
  }

  /** A pin gets its size from its first complete copy. A pin that has come back may have it only in its removed row. */
  async #selectNeverComplete(pins: readonly Pin[]): Promise<ReadonlySet<Pin>> {
    const unsized = pins.filter(({ bytes }) => bytes === undefined)
    const cids = unsized.map(({ cid }) => cid)
    const sizes = await this.#context.findRemovedSizes?.(cids, { signal: this.#signal })
    return new Set(unsized.filter((_, at) => sizes?.[at] === undefined))
  }

  /** The pins for which another allocated peer reports `pinned`. */
  async #findPinnedByHolders(pins: readonly Pin[]): Promise<ReadonlySet<Pin>> {
    const { consensus, jobs } = this.#context
    const members = consensus.peers().membership.members.map(({ peerId }) => peerId)
    const holdersOf = ({ placement }: Pin): readonly PeerId[] =>
      placement.kind === 'peers' ? placement.peers : members

    const pinned = new Set<Pin>()
    const ask = async (holder: PeerId): Promise<void> => {
      const ofHolder = pins.filter((pin) => holdersOf(pin).includes(holder))
      const cids = ofHolder.map(({ cid }) => cid)
      const { results, error } = await askStatus(this.#context.rpc, holder, cids, { signal: this.#signal })
      if (error !== undefined) this.#silent.add(holder)
      for (const pin of ofHolder.filter((_, at) => results[at]?.status === 'pinned')) pinned.add(pin)
    }

    const holders = new Set(pins.flatMap(holdersOf).filter((id) => id !== jobs.peerId && !this.#silent.has(id)))
    await Promise.all([...holders].map(ask))
    return pinned
  }
}

/**
 * Waits briefly for the queued unpins. Call this before a garbage collection, so that it treats their blocks as removed
 * content.
 */
export async function waitForUnpins({ jobs, store, watch }: UnpinWaitContext, signal: AbortSignal): Promise<void> {
  const timeout = AbortSignal.timeout(UNPINS_WAIT_MS)
  const canUnpin = (): boolean => jobs.hasCaughtUp && watch.error === null && store.failure === null

  while (!timeout.aborted && canUnpin() && (await store.hasUnpins())) {
    await sleep(UNPINS_POLL_MS, undefined, { signal })
  }
}

/**
 * Pins the stored content of all waiting rows, unless it exceeds a quota or the storage limit. Call this before a
 * garbage collection. `WantedRoots` alone is not enough: the node learns the links inside an identity CID only from
 * this call, and a pin costs a Kubo less than leases for all its blocks.
 */
export async function pinWaiting(
  { consensus, ipfs, quotas, store }: PinWaitingContext,
  signal: AbortSignal,
): Promise<void> {
  for await (const rows of store.pages(UNFINISHED, BATCH_ROWS)) {
    const fitting = rows.filter(({ row }) => row.failure?.code !== 'ERR_NO_SPACE')
    const { records } = await consensus.find(
      fitting.map(({ cid }) => cid),
      { signal },
    )
    const waiting = fitting.flatMap(({ row }, at) => {
      const record = records[at]
      // The node has pinned a complete copy already, and its hand-over may be removing that pin now.
      return record === undefined || (desiredOf(row) === 'hand-over' && row.mode === record.pin.mode) ? [] : record
    })
    await pinStored(ipfs, await quotas.admitStored(waiting, new Map(), signal), { isThorough: true, signal })
  }
}
