/**
 * Finds out who has the content of waiting pins. One request asks about many pins, and a pin with a source gets into a
 * queue of its own. So pins that nobody has delay no other pin.
 */
import type { PeerId, Pin } from '@pinset/interface'
import { declareCall, field } from '@pinset/protocol'
import type { CID } from 'multiformats/cid'
import * as z from 'zod'

import type { Row, RowFields } from './copy-row.ts'
import { BATCH_ROWS, type Job, type JobContext } from './jobs.ts'

const positions = field.list(field.int(), BATCH_ROWS)

/**
 * The positions of the CIDs whose first blocks the IPFS node of a member has. `small` has those that a batch can fetch.
 */
export const HAS_ROOTS = declareCall(
  'tracker.has-roots',
  field.list(field.jsonCid, BATCH_ROWS),
  z.object({ ipfsId: field.text({ max: 4096 }), small: positions, large: positions }),
)

interface Source {
  /** Empty if it is not the IPFS node of another member. */
  readonly node: string
  readonly isSmall: boolean
}

const SMALL_BYTES = 64 << 10
/**
 * A member that lacks a block rarely gets it without a change of the pin, or a restart. Both end the pause. So the
 * pauses grow fast.
 */
const MEMBER_PAUSE_FACTOR = 4
/** An origin gives no sign when it is back, so it is asked more often than members. */
const MAX_ORIGIN_PAUSE_MS = 30_000
/** The least time between two ends of all pauses, as a part of the longest pause. */
const SKIP_PAUSE_SHARE = 0.1

export class Sources {
  readonly #context: JobContext
  /** The members that have not responded to the last request. */
  readonly #silent = new Set<PeerId>()
  #nextSkipMs = 0

  constructor(context: JobContext) {
    this.#context = context
  }

  /**
   * Responds to other members.
   *
   * @returns a function that ends this.
   */
  handleRequests(): () => void {
    const { ipfs, rpc, watch } = this.#context
    return rpc.handle(HAS_ROOTS, async (cids, { signal }) => {
      const { identity, error } = await watch.health()
      if (identity === null) throw new Error(error)
      const sizes = await ipfs.stat(cids, { signal })
      const find = (isSmall: boolean): number[] =>
        sizes.flatMap((bytes, at) => (bytes !== undefined && bytes <= SMALL_BYTES === isSmall ? at : []))
      return { ipfsId: identity.id, small: find(true), large: find(false) }
    })
  }

  /**
   * Runs one batch of the queue `ask`. It leaves out the origins, because a dial may take long. The first search dials
   * them.
   */
  async askFirst(signal: AbortSignal): Promise<void> {
    const { ipfs, jobs } = this.#context
    await jobs.runDue('ask', signal, async (batch) => {
      const cids = batch.map(({ pin }) => pin.cid)
      const [{ sources, isCertain }, own] = await Promise.all([
        this.#askMembers(cids, signal),
        ipfs.stat(cids, { signal }),
      ])
      const found = sources.map((source, at) => source ?? (own[at] === undefined ? undefined : ELSEWHERE))
      const changes = await this.#changes(batch, found, isCertain)
      return changes.map((change) => ({ queue: 'first-search', ...change }))
    })
  }

  /**
   * Asks about one batch of the pins that wait for a search.
   *
   * @returns the keys of the rows that have a source now.
   */
  async askAgain(signal: AbortSignal): Promise<readonly string[]> {
    const { consensus, ipfs, table } = this.#context
    const rows = await table.dueAsks(BATCH_ROWS)
    const { records } = await consensus.find(
      rows.map(({ cid }) => cid),
      { signal },
    )
    const batch = rows.flatMap((row, at) => (records[at] ? { row, record: records[at], pin: records[at].pin } : []))
    const withOrigins = batch.flatMap(({ pin }) => (pin.origins.length > 0 ? pin : []))
    const cids = batch.map(({ pin }) => pin.cid)
    const [{ sources, isCertain }, areAtOrigins] = await Promise.all([
      this.#askMembers(cids, signal),
      withOrigins.length === 0 ? [] : ipfs.askOrigins(withOrigins, { signal }),
    ])
    const atOrigins = new Set(withOrigins.filter((_, at) => areAtOrigins[at]))
    const found = batch.map(({ pin }, at) => sources[at] ?? (atOrigins.has(pin) ? ELSEWHERE : undefined))
    const changes = await this.#changes(batch, found, isCertain)
    const removed = rows.filter((_, at) => records[at] === undefined)
    await table.change([
      ...batch.map(({ row }, at) => [row, changes[at] ?? {}] as const),
      ...removed.map((row) => [row, { queue: 'unpin' }] as const),
    ])
    return batch.flatMap(({ row }, at) => (found[at] === undefined ? [] : row.key))
  }

  /** Looks whether a silent member is back. It may have what the waiting pins need, so all pauses end then. */
  async probeSilent(signal: AbortSignal): Promise<void> {
    const { rpc, table } = this.#context
    const members = this.#others()
    for (const peerId of this.#silent) {
      if (!members.includes(peerId)) this.#silent.delete(peerId)
    }
    if (table.waitMs('ask-again') === Infinity) return
    const probe = (peerId: PeerId): Promise<void> =>
      rpc.call(peerId, HAS_ROOTS, [], { signal }).then(() => this.#heard(peerId))
    await Promise.allSettled([...this.#silent].map(probe))
  }

  /** When to ask about a pin again, as `RowFields.askMs`. The pause grows with the time that the pin has waited. */
  nextAskMs({ changedMs }: Row, { origins }: Pin): number {
    const { retryDelayMs, maxRetryDelayMs } = this.#context.settings
    const ageMs = Date.now() - changedMs
    const pauseMs =
      origins.length > 0
        ? Math.min(ageMs / 4, MAX_ORIGIN_PAUSE_MS)
        : MEMBER_PAUSE_FACTOR * Math.max(ageMs, MEMBER_PAUSE_FACTOR * retryDelayMs)
    return this.#context.table.nowMs + Math.ceil(Math.min(Math.max(pauseMs, retryDelayMs), maxRetryDelayMs))
  }

  async #changes(
    batch: readonly Job[],
    sources: readonly (Source | undefined)[],
    isCertain: boolean,
  ): Promise<readonly Partial<RowFields>[]> {
    const small = batch.filter(({ row }, at) => sources[at]?.isSmall === true && row.turns === 0)
    const areLimited = await this.#context.quotas.areLimited(small.map(({ record }) => record))
    const batched = new Set(small.filter((_, at) => areLimited[at] === false))
    return batch.map((job, at) => {
      const { row, pin } = job
      const source = sources[at]
      if (source === undefined) {
        return { askMs: this.nextAskMs(row, pin), ...(isCertain && row.search === 'new' && { search: 'not-found' }) }
      }
      const dueMs = Math.min(row.dueMs, this.#context.table.nowMs)
      return { queue: batched.has(job) ? 'small' : 'found', dueMs, source: source.node, search: 'unknown' }
    })
  }

  /** Returns as soon as each CID has a source. `isCertain`: all members have responded. */
  async #askMembers(
    cids: readonly CID[],
    signal: AbortSignal,
  ): Promise<{ readonly sources: readonly (Source | undefined)[]; readonly isCertain: boolean }> {
    const sources: (Source | undefined)[] = cids.map(() => undefined)
    const allFound = Promise.withResolvers<null>()
    const ask = async (peerId: PeerId): Promise<void> => {
      const { ipfsId: node, small, large } = await this.#context.rpc.call(peerId, HAS_ROOTS, cids, { signal })
      this.#heard(peerId)
      for (const at of small) {
        if (at < cids.length) sources[at] ??= { node, isSmall: true }
      }
      for (const at of large) {
        if (at < cids.length) sources[at] ??= { node, isSmall: false }
      }
      if (!sources.includes(undefined)) allFound.resolve(null)
    }
    const asks = this.#others().map((peerId) => ask(peerId).catch(() => this.#silent.add(peerId)))
    const failures = await Promise.race([Promise.all(asks), allFound.promise])
    signal.throwIfAborted()
    return { sources: [...sources], isCertain: failures?.every((failure) => failure === undefined) ?? false }
  }

  #heard(peerId: PeerId): void {
    const { maxRetryDelayMs } = this.#context.settings
    // A member may fail large requests and respond to probes. It must not end the pauses all the time.
    if (!this.#silent.has(peerId) || performance.now() < this.#nextSkipMs) return
    this.#silent.delete(peerId)
    this.#nextSkipMs = performance.now() + maxRetryDelayMs * SKIP_PAUSE_SHARE
    this.#context.table.skip(maxRetryDelayMs)
  }

  #others(): readonly PeerId[] {
    const { consensus, jobs } = this.#context
    return consensus.peers().membership.members.flatMap(({ peerId }) => (peerId === jobs.peerId ? [] : peerId))
  }
}

/** An origin, or the IPFS node of this peer. */
const ELSEWHERE: Source = { node: '', isSmall: false }
