/**
 * Finds out who has the content of waiting pins. One request asks about many pins, and a pin with a source gets into a
 * queue of its own. So pins that nobody has delay no other pin.
 *
 * Such pins rest. A _sweep_ asks the members about all resting pins. It runs when a member returns or its stored bytes
 * change, and otherwise every six hours. This peer counts as a member too, if its node has an index.
 *
 * An origin gives no such sign, so a timer asks it about a few of its pins at a time. If it has one of them, the next
 * sweep asks it about the others.
 */
import { type PeerId, type Pin, PIN_MANY_LIMITS } from '@pinset/interface'
import { declareCall, field } from '@pinset/protocol'
import type { CID } from 'multiformats/cid'
import * as z from 'zod'

import { SIZES, SMALL_PIN_BYTES, splitList } from '../rpc/methods.ts'
import type { Attempts } from './attempts.ts'
import { RESTING_MS, type Row, type RowFields } from './copy-row.ts'
import { BATCH_ROWS, type Step, type Job, type JobContext, ORIGIN_PAUSE_MS } from './jobs.ts'
import { nothingCame } from './pin-info.ts'

/**
 * The first blocks that the IPFS node of a member has. Each item has the position of a CID in the request, and the
 * estimated size of its DAG. `usedBytes` changes when the node gets more blocks.
 */
export const HAS_ROOTS = declareCall(
  'tracker.has-roots',
  field.list(field.jsonCid, BATCH_ROWS),
  z.object({
    ipfsId: field.text({ max: 4096 }),
    usedBytes: field.int(),
    found: field.list(z.object({ at: field.int(), bytes: field.int() }), BATCH_ROWS),
  }),
)

type SourcesContext = JobContext & { readonly attempts: Attempts }

interface Source {
  readonly member?: PeerId
  /** Empty if it is not the IPFS node of another member. */
  readonly node: string
  readonly bytes: number
}

const NOBODY_HAS_IT = 'no peer of the cluster has the content, and no other IPFS node can be asked'
const UNKNOWN_BYTES = Number.MAX_SAFE_INTEGER
/** A member that returns shortens all retry pauses, at most once in this part of `maxRetryDelayMs`. */
const SKIP_PAUSE_SHARE = 0.1
/** A busy member gets blocks all the time. So the pause after a sweep is this multiple of its duration. */
const SWEEP_PAUSE_FACTOR = 50
/** A sweep also runs without a visible change, because a member may have gained as many bytes as it has deleted. */
const SWEEP_ANYWAY_MS = 6 * 3_600_000
/** A larger cluster gets longer pauses between its probes. */
const MEMBERS_PER_PROBE_PAUSE = 4

export class Sources {
  readonly #context: SourcesContext
  /** The members that have not responded to the last request. */
  readonly #silent = new Set<PeerId>()
  #nextSkipMs = 0
  /** The `usedBytes` of each member before it was last asked about all resting pins. */
  readonly #swept = new Map<PeerId, number>()
  /** The origins that have had a waiting pin since the last sweep began. */
  #returnedOrigins = new Set<string>()
  /** As in `performance.now()`. */
  #lastSweep = { endMs: 0, pauseMs: 0 }

  constructor(context: SourcesContext) {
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
      const sizes = cids.length === 0 ? [] : await ipfs.stat(cids, { signal })
      const found = sizes.flatMap((bytes, at) =>
        bytes === undefined ? [] : { at, bytes: Math.min(Math.ceil(bytes), UNKNOWN_BYTES) },
      )
      return { ipfsId: identity.id, usedBytes: watch.storage?.usedBytes ?? 0, found }
    })
  }

  /**
   * The step for the queue `ask`. It leaves the origins to the first search, because a dial may take long.
   *
   * Without outsiders, a search would only ask the members again. So if many such pins wait, they get their error here.
   */
  readonly askFirst: Step = async (batch, signal) => {
    const cids = batch.map(({ pin }) => pin.cid)
    const { sources, isCertain } = await this.#askMembers(this.#others(), cids, signal)

    const found = await this.#addOwnNode(cids, sources, signal)
    const changes = await this.#changes(batch, found, isCertain, signal)

    const { jobs, settings, table } = this.#context
    const absent = new Set(batch.filter(({ pin }, at) => found[at] === undefined && !this.#mayFindOutside(pin)))
    const waiting = absent.size === 0 ? 0 : absent.size + (await table.countDue('silent', settings.concurrency))
    const isFailing = isCertain && waiting > settings.concurrency
    return batch.map((job, at) => {
      if (!absent.has(job)) return { queue: 'first-search', ...changes[at] }

      const failure = isFailing && jobs.fail(job.row, nothingCame(NOBODY_HAS_IT), 'ERR_NOT_ARRIVED')
      return { queue: 'silent', ...changes[at], ...failure }
    })
  }

  /** Asks about one batch of the pins whose `askMs` has come. */
  async askAgain(signal: AbortSignal): Promise<void> {
    const batch = await this.#findPins(await this.#context.table.dueAsks(BATCH_ROWS), signal)
    const atOrigins = await this.#askAbout(batch, this.#others(), () => true, signal)
    for (const origin of atOrigins.flatMap(({ origins }) => origins)) this.#returnedOrigins.add(origin)
  }

  /**
   * Asks about all resting pins, if a member or an origin has returned, or a member has more blocks.
   *
   * @returns the pause before the next call.
   */
  async watchMembers(signal: AbortSignal): Promise<number> {
    const { jobs, settings, table } = this.#context
    const members = this.#others()
    const isFormer = (peerId: PeerId): boolean => peerId !== jobs.peerId && !members.includes(peerId)
    for (const peerId of [...this.#silent, ...this.#swept.keys()].filter(isFormer)) {
      this.#silent.delete(peerId)
      this.#swept.delete(peerId)
    }

    if (table.waitMs('ask-again') !== Infinity) {
      const usedBytes = await this.#probe(members, signal)
      if (this.#isSweepDue(usedBytes)) await this.#sweep(usedBytes, signal)
    }
    return 2 * settings.retryDelayMs * Math.max(1, members.length / MEMBERS_PER_PROBE_PAUSE)
  }

  /** False if a search would only ask the members again. */
  #mayFindOutside({ origins, visibility }: Pin): boolean {
    return (
      origins.length > 0 || (!this.#context.watch.isAlone && (visibility !== 'private' || !this.#context.ipfs.hasIndex))
    )
  }

  /** @returns the `usedBytes` of the members that respond. */
  async #probe(members: readonly PeerId[], signal: AbortSignal): Promise<ReadonlyMap<PeerId, number>> {
    const { ipfs, jobs, watch } = this.#context
    const usedBytes = new Map<PeerId, number>()
    if (ipfs.hasIndex && watch.store !== null) usedBytes.set(jobs.peerId, watch.storage?.usedBytes ?? 0)

    const probe = async (peerId: PeerId): Promise<void> => {
      usedBytes.set(peerId, (await this.#context.rpc.call(peerId, HAS_ROOTS, [], { signal })).usedBytes)
      this.#heard(peerId)
    }

    await Promise.all(members.map((peerId) => probe(peerId).catch(() => this.#silent.add(peerId))))
    return usedBytes
  }

  #isSweepDue(usedBytes: ReadonlyMap<PeerId, number>): boolean {
    const members = [...usedBytes.keys()]
    if (members.some((peerId) => !this.#swept.has(peerId))) return true

    const { endMs, pauseMs } = this.#lastSweep
    const hasChanged = members.some((peerId) => this.#swept.get(peerId) !== usedBytes.get(peerId))
    const hasReason = hasChanged || this.#returnedOrigins.size > 0
    return performance.now() - endMs >= (hasReason ? pauseMs : SWEEP_ANYWAY_MS)
  }

  async #sweep(usedBytes: ReadonlyMap<PeerId, number>, signal: AbortSignal): Promise<void> {
    const { settings, table } = this.#context
    const startMs = performance.now()
    for (const [peerId, bytes] of usedBytes) this.#swept.set(peerId, bytes)
    const returned = this.#returnedOrigins
    this.#returnedOrigins = new Set()

    try {
      for await (const rows of table.resting(ORIGIN_PAUSE_MS)) {
        const batch = await this.#findPins(rows, signal)
        // The other pins keep their pause, because their source has just failed.
        const resting = batch.filter(({ row, pin }) => row.askMs === RESTING_MS || pin.origins.length > 0)
        await this.#askAbout(resting, [...usedBytes.keys()], (origin) => returned.has(origin), signal)
      }
    } catch (err) {
      this.#swept.clear()
      throw err
    }

    const endMs = performance.now()
    this.#lastSweep = { endMs, pauseMs: Math.min(SWEEP_PAUSE_FACTOR * (endMs - startMs), settings.maxRetryDelayMs) }
  }

  /** Reads the pin of each row. A row without a pin moves to the queue `unpin`. */
  async #findPins(rows: readonly Row[], signal: AbortSignal): Promise<readonly Job[]> {
    const { consensus, table } = this.#context
    const cids = rows.map(({ cid }) => cid)
    const { records } = await consensus.find(cids, { signal })

    const removed = rows.filter((_, at) => records[at] === undefined)
    await table.change(removed.map((row) => [row, { queue: 'unpin' }]))
    return rows.flatMap((row, at) => (records[at] ? { row, record: records[at], pin: records[at].pin } : []))
  }

  /**
   * Asks members and origins about pins that wait for a search. Writes only the rows that change.
   *
   * @returns the pins that an origin has.
   */
  async #askAbout(
    batch: readonly Job[],
    members: readonly PeerId[],
    asksOrigin: (origin: string) => boolean,
    signal: AbortSignal,
  ): Promise<readonly Pin[]> {
    const { attempts, ipfs, jobs, table } = this.#context
    const others = members.filter((peerId) => peerId !== jobs.peerId)
    const withOrigins = batch.flatMap(({ pin }) => (pin.origins.some(asksOrigin) ? pin : []))
    const cids = batch.map(({ pin }) => pin.cid)
    const [{ sources, isCertain }, areAtOrigins] = await Promise.all([
      this.#askMembers(others, cids, signal),
      withOrigins.length === 0 ? [] : ipfs.askOrigins(withOrigins, { signal }),
    ])
    const atOrigins = new Set(withOrigins.filter((_, at) => areAtOrigins[at]))
    const outside = batch.map(({ pin }, at) => sources[at] ?? (atOrigins.has(pin) ? ELSEWHERE : undefined))
    const found = members.includes(jobs.peerId) ? await this.#addOwnNode(cids, outside, signal) : outside

    const changes = await this.#changes(batch, found, isCertain, signal)
    await table.change(
      batch.map(({ row }, at) => [row, changes[at] ?? {}] as const).filter(([row, change]) => differs(row, change)),
    )
    attempts.interrupt(
      batch.flatMap(({ row: { key } }, at) => (found[at] === undefined ? [] : { key, queue: 'found' })),
    )
    return [...atOrigins]
  }

  /** Uses the node of this peer for each CID that has no source yet, if this node has its first block. */
  async #addOwnNode(
    cids: readonly CID[],
    sources: readonly (Source | undefined)[],
    signal: AbortSignal,
  ): Promise<readonly (Source | undefined)[]> {
    const lacking = cids.filter((_, at) => sources[at] === undefined)
    const sizes = lacking.length === 0 ? [] : await this.#context.ipfs.stat(lacking, { signal })

    const stored = new Set(lacking.filter((_, at) => sizes[at] !== undefined))
    return cids.map((cid, at) => sources[at] ?? (stored.has(cid) ? ELSEWHERE : undefined))
  }

  async #changes(
    batch: readonly Job[],
    sources: readonly (Source | undefined)[],
    isCertain: boolean,
    signal: AbortSignal,
  ): Promise<readonly Partial<RowFields>[]> {
    const batched = await this.#selectBatched(batch, sources, signal)
    return batch.map((job, at) => {
      const { row } = job
      const source = sources[at]
      if (source === undefined) {
        return { askMs: this.#nextAskMs(job), ...(isCertain && row.search === 'new' && { search: 'not-found' }) }
      }
      const dueMs = Math.min(row.dueMs, this.#context.table.nowMs)
      const queue = batched.has(job) ? 'batch' : 'found'
      return { queue, dueMs, source: source.node, sourceBytes: source.bytes, search: 'unknown' }
    })
  }

  #nextAskMs({ row, pin }: Job): number {
    const { jobs, table } = this.#context
    if (pin.origins.length === 0) return RESTING_MS

    const awaitsTurn = row.queue !== 'ask' && row.askMs > table.nowMs
    return awaitsTurn ? row.askMs : jobs.nextAskMs(row, pin)
  }

  /** The small pins that a member has. Under a quota, this member has to measure a pin first. */
  async #selectBatched(
    batch: readonly Job[],
    sources: readonly (Source | undefined)[],
    signal: AbortSignal,
  ): Promise<ReadonlySet<Job>> {
    const { quotas } = this.#context
    const small = batch.flatMap((job, at) => {
      const { member, bytes } = sources[at] ?? ELSEWHERE
      return member !== undefined && bytes <= SMALL_PIN_BYTES && job.row.turns === 0 ? { job, member } : []
    })
    const areLimited = await quotas.areLimited(small.map(({ job }) => job.record))
    const batched = small.flatMap(({ job }, at) => (areLimited[at] === false ? job : []))

    const limited = small.filter((_, at) => areLimited[at] === true)
    for (const [member, group] of Map.groupBy(limited, (each) => each.member)) {
      const ofMember = group.map(({ job }) => job)
      batched.push(...(await this.#admitMeasured(member, ofMember, signal)))
    }
    return new Set(batched)
  }

  /** The pins that are complete on this member, and fit into their quotas. */
  async #admitMeasured(member: PeerId, batch: readonly Job[], signal: AbortSignal): Promise<readonly Job[]> {
    const { quotas, rpc } = this.#context
    const admitted: Job[] = []

    for (const part of splitList(batch, PIN_MANY_LIMITS.maxPins)) {
      const pins = part.map(({ pin }) => ({ cid: pin.cid, isDirect: pin.mode === 'direct' }))
      const sizes = await rpc.call(member, SIZES, pins, { signal }).catch(() => [])

      for (const [at, job] of part.entries()) {
        const bytes = sizes[at] ?? null
        if (bytes !== null && (await quotas.admit(job.pin.cid, bytes))) admitted.push(job)
      }
    }
    return admitted
  }

  /** Returns as soon as each CID has a source. `isCertain`: all members have responded. */
  async #askMembers(
    members: readonly PeerId[],
    cids: readonly CID[],
    signal: AbortSignal,
  ): Promise<{ readonly sources: readonly (Source | undefined)[]; readonly isCertain: boolean }> {
    const sources: (Source | undefined)[] = cids.map(() => undefined)
    const allFound = Promise.withResolvers<null>()
    const ask = async (peerId: PeerId): Promise<void> => {
      const { ipfsId: node, found } = await this.#context.rpc.call(peerId, HAS_ROOTS, cids, { signal })
      this.#heard(peerId)
      for (const { at, bytes } of found) {
        if (at < cids.length) sources[at] ??= { member: peerId, node, bytes }
      }
      if (!sources.includes(undefined)) allFound.resolve(null)
    }
    const asks = members.map((peerId) => ask(peerId).catch(() => this.#silent.add(peerId)))
    const failures = await Promise.race([Promise.all(asks), allFound.promise])
    signal.throwIfAborted()
    const haveResponded = failures?.every((failure) => failure === undefined) ?? false
    return { sources: [...sources], isCertain: haveResponded && this.#others().every((each) => members.includes(each)) }
  }

  #heard(peerId: PeerId): void {
    const { maxRetryDelayMs } = this.#context.settings
    // A member may fail large requests and respond to probes. It must not end the pauses all the time.
    if (!this.#silent.has(peerId) || performance.now() < this.#nextSkipMs) return
    this.#silent.delete(peerId)
    this.#swept.delete(peerId)
    this.#nextSkipMs = performance.now() + maxRetryDelayMs * SKIP_PAUSE_SHARE
    this.#context.table.skip(maxRetryDelayMs)
  }

  #others(): readonly PeerId[] {
    const { consensus, jobs } = this.#context
    return consensus.peers().membership.members.flatMap(({ peerId }) => (peerId === jobs.peerId ? [] : peerId))
  }
}

function differs(row: Row, change: Partial<RowFields>): boolean {
  return Object.entries(change).some(([name, value]) => row[name as keyof RowFields] !== value)
}

/** An origin, or the IPFS node of this peer. */
const ELSEWHERE: Source = { node: '', bytes: UNKNOWN_BYTES }
