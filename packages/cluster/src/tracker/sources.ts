/**
 * Finds out who has the content of waiting pins. One request asks about many pins, and a pin with a source gets into a
 * queue of its own. So pins that nobody has delay no other pin.
 *
 * Such pins rest. A _sweep_ asks the members about all resting pins. It runs when a member returns or its stored bytes
 * change, and otherwise every six hours. This peer counts as a member too, if its node has an index.
 *
 * An origin gives no such sign. So each list of origins is asked regularly, but only about a few of its pins.
 */
import type { PeerId, Pin } from '@pinset/interface'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'
import { hash } from 'node:crypto'

import { askStat } from '../members/member-copies.ts'
import { SMALL_PIN_BYTES } from '../rpc/methods.ts'
import type { Attempts } from './attempts.ts'
import { RESTING_MS, type Row, type RowFields } from './copy-row.ts'
import { needsGateway } from './first-holder.ts'
import { BATCH_ROWS, type Step, type Job, type JobContext } from './jobs.ts'
import { nothingCame } from './pin-info.ts'

type SourcesContext = JobContext & { readonly attempts: Attempts }

interface Source {
  readonly member?: PeerId
  /** Empty if it is not the IPFS node of another member. */
  readonly node: string
  readonly bytes: number
}

/** The members and origins that get a question about waiting pins. */
interface Asked {
  readonly members: readonly PeerId[]
  readonly asksOrigins: boolean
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
/** The pause between two rounds of questions to origins, as a multiple of `retryDelayMs`. */
const ORIGIN_PAUSE_FACTOR = 10
/** Up to this age, a pin with origins has a timer of its own. As a multiple of `retryDelayMs`. */
const NEW_PIN_FACTOR = 40
/** A DAG may be much larger than its first block says. */
const MEASURE_MS = 5_000
const ORIGINS_PER_ROUND = 64
/** A round asks an origin about this many of its newest pins, and about as many of the others. */
const SAMPLE_ROWS = 10

export class Sources {
  /** The IPFS nodes that completed no pin of a batch that was cut, until their members respond to a question. */
  readonly doubted = new Set<string>()
  readonly #context: SourcesContext
  /** The members that have not responded to the last request. */
  readonly #silent = new Set<PeerId>()
  #nextSkipMs = 0
  /** The `usedBytes` of each member before it was last asked about all resting pins. */
  readonly #swept = new Map<PeerId, number>()
  /** As in `performance.now()`. */
  #lastSweep = { endMs: 0, pauseMs: 0 }
  /** The next round of `watchOrigins` begins after this `originsId`. */
  #lastOriginsId = 0
  /** When that round is due, as in `performance.now()`. */
  #nextRoundMs = 0
  /** By `originsId`: the next sample begins below this row id. */
  readonly #sampledIds = new LRUCache<number, number>({ max: 4096 })
  /** Each `originsId` whose origins had content at the last question. */
  #returned: ReadonlySet<number> = new Set()

  constructor(context: SourcesContext) {
    this.#context = context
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
    const rows = await this.#context.table.dueAsks(BATCH_ROWS)
    await this.#askAbout(rows, { members: this.#others(), asksOrigins: true }, signal)
  }

  /**
   * Asks the next origins about samples of their resting pins. While an origin has some of them, it gets larger samples
   * without a pause.
   *
   * @returns the pause before the next call.
   */
  async watchOrigins(signal: AbortSignal): Promise<number> {
    const { settings, table, watch } = this.#context
    const pauseMs = ORIGIN_PAUSE_FACTOR * settings.retryDelayMs
    if (watch.store === null || table.waitMs('ask-again') === Infinity) return pauseMs

    const isRoundDue = this.#returned.size === 0 || performance.now() >= this.#nextRoundMs
    if (isRoundDue) this.#nextRoundMs = performance.now() + pauseMs
    const rows = [...(isRoundDue ? await this.#sampleNextOrigins() : []), ...(await this.#sampleReturned())]

    const found = await this.#askAbout(rows, { members: [], asksOrigins: true }, signal)
    this.#returned = new Set(found.map(({ originsId }) => originsId))
    return found.length > 0 ? 0 : pauseMs
  }

  /**
   * Asks about all resting pins, if a member has returned or has more blocks.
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

  async #sampleReturned(): Promise<readonly Row[]> {
    const limit = Math.ceil(BATCH_ROWS / this.#returned.size)
    const samples = await Promise.all([...this.#returned].map((originsId) => this.#sample(originsId, limit)))
    return samples.flat()
  }

  async #sampleNextOrigins(): Promise<readonly Row[]> {
    const rows: Row[] = []
    for (let origins = 0; origins < ORIGINS_PER_ROUND; origins += 1) {
      const originsId = await this.#context.table.nextOrigins(this.#lastOriginsId)
      this.#lastOriginsId = originsId ?? 0
      if (originsId === undefined) break

      if (!this.#returned.has(originsId)) rows.push(...(await this.#sample(originsId, SAMPLE_ROWS)))
    }
    return rows
  }

  /** The newest resting rows with these origins, and up to `limit` older rows. The older rows rotate. */
  async #sample(originsId: number, limit: number): Promise<readonly Row[]> {
    const { table } = this.#context
    const newest = await table.withOrigins(originsId, SAMPLE_ROWS)
    const beforeId = Math.min(newest.at(-1)?.id ?? 0, this.#sampledIds.get(originsId) ?? Infinity)
    const older = await table.withOrigins(originsId, limit, beforeId)

    this.#sampledIds.set(originsId, older[limit - 1]?.id)
    return [...newest, ...older]
  }

  /** False if a search would only ask the members again. */
  #mayFindOutside({ origins, visibility }: Pin): boolean {
    return (
      origins.length > 0 ||
      (!this.#context.watch.isAlone && (visibility !== 'private' || !this.#context.ipfs.policy.isStorageCheap))
    )
  }

  /** @returns the `usedBytes` of the members that respond. */
  async #probe(members: readonly PeerId[], signal: AbortSignal): Promise<ReadonlyMap<PeerId, number>> {
    const { ipfs, jobs, watch } = this.#context
    const usedBytes = new Map<PeerId, number>()
    if (ipfs.policy.isStorageCheap && watch.store !== null) usedBytes.set(jobs.peerId, watch.storage?.usedBytes ?? 0)

    const probe = async (peerId: PeerId): Promise<void> => {
      const { node } = await askStat(this.#context.rpc, peerId, [], { signal })
      if (node === undefined) {
        this.#silent.add(peerId)
        return
      }

      usedBytes.set(peerId, node.usedBytes)
      this.#heard(peerId)
    }

    await Promise.all(members.map(probe))
    return usedBytes
  }

  #isSweepDue(usedBytes: ReadonlyMap<PeerId, number>): boolean {
    const members = [...usedBytes.keys()]
    if (members.some((peerId) => !this.#swept.has(peerId))) return true

    const { endMs, pauseMs } = this.#lastSweep
    const hasChanged = members.some((peerId) => this.#swept.get(peerId) !== usedBytes.get(peerId))
    return members.length > 0 && performance.now() - endMs >= (hasChanged ? pauseMs : SWEEP_ANYWAY_MS)
  }

  async #sweep(usedBytes: ReadonlyMap<PeerId, number>, signal: AbortSignal): Promise<void> {
    const { settings, table } = this.#context
    const startMs = performance.now()
    for (const [peerId, bytes] of usedBytes) this.#swept.set(peerId, bytes)

    try {
      const asked = { members: [...usedBytes.keys()], asksOrigins: false }
      for await (const rows of table.resting()) await this.#askAbout(rows, asked, signal)
    } catch (err) {
      this.#swept.clear()
      throw err
    }

    const endMs = performance.now()
    this.#lastSweep = { endMs, pauseMs: Math.min(SWEEP_PAUSE_FACTOR * (endMs - startMs), settings.maxRetryDelayMs) }
  }

  /**
   * Asks about rows that wait for a search. Writes only the rows that change.
   *
   * @returns the rows that have a source now.
   */
  async #askAbout(rows: readonly Row[], { members, asksOrigins }: Asked, signal: AbortSignal): Promise<readonly Row[]> {
    if (rows.length === 0) return []

    const { attempts, consensus, ipfs, jobs, table } = this.#context
    const others = members.filter((peerId) => peerId !== jobs.peerId)
    const { records } = await consensus.find(
      rows.map(({ cid }) => cid),
      { signal },
    )
    const batch = rows.flatMap((row, at) => (records[at] ? { row, record: records[at], pin: records[at].pin } : []))

    const withOrigins = batch.flatMap((job) => (asksOrigins && this.#isWorthAskingOrigins(job) ? job.pin : []))
    const cids = batch.map(({ pin }) => pin.cid)
    const [{ sources, isCertain }, areAtOrigins] = await Promise.all([
      this.#askMembers(others, cids, signal),
      withOrigins.length === 0 ? [] : ipfs.askOrigins(withOrigins, { signal }),
    ])

    const atOrigins = new Set(withOrigins.filter((_, at) => areAtOrigins[at]))
    const outside = batch.map(({ pin }, at) => sources[at] ?? (atOrigins.has(pin) ? ELSEWHERE : undefined))
    const found = members.includes(jobs.peerId) ? await this.#addOwnNode(cids, outside, signal) : outside

    const changes = await this.#changes(batch, found, isCertain, signal)
    const removed = rows.filter((_, at) => records[at] === undefined)
    await table.change([
      ...batch.map(({ row }, at) => [row, changes[at] ?? {}] as const).filter(([row, change]) => differs(row, change)),
      ...removed.map((row) => [row, { queue: 'unpin' }] as const),
    ])

    const withSource = batch.flatMap(({ row }, at) => (found[at] === undefined ? [] : row))
    attempts.interrupt(withSource.map(({ key }) => ({ key, queue: 'found' })))
    return withSource
  }

  /** A question costs a gateway as many requests as the fetch, which is about to come. */
  #isWorthAskingOrigins({ row, pin }: Job): boolean {
    return pin.origins.length > 0 && !(needsGateway(pin) && this.#context.attempts.isAdvancing(row))
  }

  /** Uses the node of this peer for each CID that has no source yet, if this node has its first block. */
  async #addOwnNode(
    cids: readonly CID[],
    sources: readonly (Source | undefined)[],
    signal: AbortSignal,
  ): Promise<readonly (Source | undefined)[]> {
    const lacking = cids.filter((_, at) => sources[at] === undefined)
    const stats = lacking.length === 0 ? [] : await this.#context.ipfs.stat(lacking, { signal })

    const stored = new Set(lacking.filter((_, at) => stats[at]?.has !== 'nothing'))
    return cids.map((cid, at) => sources[at] ?? (stored.has(cid) ? ELSEWHERE : undefined))
  }

  async #changes(
    batch: readonly Job[],
    sources: readonly (Source | undefined)[],
    isCertain: boolean,
    signal: AbortSignal,
  ): Promise<readonly Partial<RowFields>[]> {
    const { jobs, settings, table } = this.#context
    const batched = await this.#selectBatched(batch, sources, signal)

    return batch.map((job, at) => {
      const { row, pin } = job
      const source = sources[at]
      if (source === undefined) {
        const isNew = Math.abs(Date.now() - row.changedMs) < NEW_PIN_FACTOR * settings.retryDelayMs
        const askMs = pin.origins.length > 0 && isNew ? jobs.nextAskMs(row, pin) : RESTING_MS
        return { askMs, originsId: hashOrigins(pin), ...(isCertain && row.search === 'new' && { search: 'not-found' }) }
      }

      const dueMs = Math.min(row.dueMs, table.nowMs)
      const queue = batched.has(job) ? 'batch' : 'found'
      const measuredBytes = batched.get(job) ?? null
      return { queue, dueMs, source: source.node, sourceBytes: source.bytes, measuredBytes, search: 'unknown' }
    })
  }

  /** The small pins that a member has, with their `measuredBytes`. A pin with a quota and no size needs these. */
  async #selectBatched(
    batch: readonly Job[],
    sources: readonly (Source | undefined)[],
    signal: AbortSignal,
  ): Promise<ReadonlyMap<Job, number | null>> {
    const { quotas, rpc } = this.#context
    const small = batch.flatMap((job, at) => {
      const { member, bytes } = sources[at] ?? ELSEWHERE
      return member !== undefined && bytes <= SMALL_PIN_BYTES && job.row.turns === 0 ? { job, member } : []
    })
    const areLimited = await quotas.areLimited(small.map(({ job }) => job.record))
    const unlimited = small.filter((_, at) => areLimited[at] === false)
    const batched = new Map<Job, number | null>(unlimited.map(({ job }) => [job, null]))

    // `measuredBytes` would be too much for a direct pin.
    const limited = small.filter(({ job }, at) => areLimited[at] === true && job.pin.mode === 'recursive')
    for (const [member, group] of Map.groupBy(limited, (each) => each.member)) {
      const cids = group.map(({ job }) => job.pin.cid)
      const { results } = await askStat(rpc, member, cids, { needs: 'size', timeoutMs: MEASURE_MS, signal })

      for (const [at, { job }] of group.entries()) {
        const bytes = results[at]?.bytes ?? Infinity
        if (bytes <= SMALL_PIN_BYTES) batched.set(job, bytes)
      }
    }
    return batched
  }

  /** Returns as soon as each CID has a source. `isCertain`: all members have responded. */
  async #askMembers(
    members: readonly PeerId[],
    cids: readonly CID[],
    signal: AbortSignal,
  ): Promise<{ readonly sources: readonly (Source | undefined)[]; readonly isCertain: boolean }> {
    const sources: (Source | undefined)[] = cids.map(() => undefined)
    const allFound = Promise.withResolvers<null>()
    const ask = async (peerId: PeerId): Promise<boolean> => {
      const { node, results, error } = await askStat(this.#context.rpc, peerId, cids, { signal })
      if (node === undefined || error !== undefined) {
        this.#silent.add(peerId)
        return false
      }

      this.#heard(peerId)
      this.doubted.delete(node.id)
      for (const [at, { has, estimatedBytes: bytes = UNKNOWN_BYTES }] of results.entries()) {
        if (has !== 'nothing') sources[at] ??= { member: peerId, node: node.id, bytes }
      }
      if (!sources.includes(undefined)) allFound.resolve(null)
      return true
    }

    const responded = await Promise.race([Promise.all(members.map(ask)), allFound.promise])
    signal.throwIfAborted()

    const haveResponded = responded?.every(Boolean) ?? false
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

/** See `RowFields.originsId`. */
function hashOrigins({ origins }: Pin): number {
  return origins.length === 0 ? 0 : 1 + hash('sha256', origins.join(' '), 'buffer').readUIntBE(0, 6)
}

function differs(row: Row, change: Partial<RowFields>): boolean {
  return Object.entries(change).some(([name, value]) => row[name as keyof RowFields] !== value)
}

/** An origin, or the IPFS node of this peer. */
const ELSEWHERE: Source = { node: '', bytes: UNKNOWN_BYTES }
