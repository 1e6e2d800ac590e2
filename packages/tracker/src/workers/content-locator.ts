/**
 * Finds out who has the content of waiting pins. One request asks about many pins, and a pin with a source gets other
 * slots. So pins that nobody has delay no other pin. A small pin needs no request if a guess finds its source.
 *
 * Absent pins are dormant. A _sweep_ asks the members about all dormant pins. It runs when a member returns or its
 * stored bytes change, and otherwise every six hours. This peer counts as a member too.
 *
 * An origin gives no such sign. So each list of origins is asked regularly, but only about a few of its pins.
 */
import { IDENTITY } from '@pinset/dag'
import type { DagStat, PeerId, Pin } from '@pinset/interface'
import { askStat, SMALL_PIN_BYTES } from '@pinset/members'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

import type { TrackerContext } from '../context.ts'
import { type Failure, hadCopy, NO_TIMER_MS, type FetchSource } from '../machine/copy-row.ts'
import type { CopyEvent } from '../machine/transitions.ts'
import { nothingCame } from '../pin-info.ts'
import type { RowEvent } from '../store/copy-store.ts'
import type { StoredRow } from '../store/copy-table.ts'
import type { Attempts } from './attempts.ts'
import { needsGateway, postponeForFirstHolder } from './first-holder.ts'
import { BATCH_ROWS, type Job, type Jobs, MISS, type Results } from './jobs.ts'
import type { QuotaGuard } from './quota-guard.ts'

interface LocatorContext extends Pick<
  TrackerContext,
  'consensus' | 'ipfs' | 'reports' | 'rpc' | 'settings' | 'store' | 'watch'
> {
  readonly jobs: Jobs
  readonly quotas: QuotaGuard
  readonly attempts: Attempts
}

/** Somebody has the first block. Without `member`, it is an origin, or this peer has a part. */
interface FoundContent {
  readonly member?: { readonly peerId: PeerId; readonly node: string }
  /** An estimate. */
  readonly bytes?: number | undefined
}

/** A row with its pin. It need not be taken. */
type Subject = Omit<Job, 'task'>

/** The members and origins that get a question about waiting pins. */
interface Recipients {
  readonly members: readonly PeerId[]
  readonly asksOrigins: boolean
}

const NOBODY_HAS_IT: Failure = {
  code: 'ERR_NOT_ARRIVED',
  text: nothingCame('no peer of the cluster has the content, and no other IPFS node can be asked'),
}
const ELSEWHERE: FoundContent = {}
/** A guess allows this many bytes for a pin without a size. For larger pins, a request costs little in comparison. */
const GUESSED_BYTES = 16 << 10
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
/** A DAG may be much larger than its first block says. */
const MEASURE_MS = 5_000
const LIST_PINS = 64
const ORIGINS_PER_ROUND = 64
/** A round asks an origin about this many of its newest pins, and about as many of the others. */
const SAMPLE_ROWS = 10

export class ContentLocator {
  /** The IPFS nodes that completed no pin of a batch that was cut, until their members respond to a question. */
  readonly doubted = new Set<string>()
  /** The IPFS node of a member that had pins of the last question. It often has the next ones too. */
  #lastSource: string | undefined
  readonly #context: LocatorContext
  /** The members that have not responded to the last request. */
  readonly #silent = new Set<PeerId>()
  /** Nobody had any pin of the last question, and these were many. So the next list begins with the question. */
  #isInAbsentList = false
  #nextSkipMs = 0
  /** The `usedBytes` of each member before it was last asked about all dormant pins. */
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

  constructor(context: LocatorContext) {
    this.#context = context
  }

  /**
   * For each job, a source that needs no question: the peer of its upload, or else the member that had the last pins. A
   * fetch also finds stored content. Undefined: the job begins with the node of this peer.
   */
  suggest(batch: readonly Job[], { hasSlot }: { readonly hasSlot: boolean }): Results {
    const uploaders = this.#findUploaders(batch)
    const isList = batch.length >= LIST_PINS
    // A few pins must not wait for other downloads only because of a guess.
    const guessed = isList || hasSlot ? this.#lastSource : undefined

    return batch.map((job) => {
      const { pin, row, task } = job
      if (hadCopy(row) || pin.cid.multihash.code === IDENTITY) return undefined

      const isSized = pin.bytes !== undefined
      if (task.change?.isUpload === true) return this.#suggest(pin, uploaders.get(task.change.holder), !isSized)
      // Some member has had a complete copy of each pin with a size.
      return isList && this.#isInAbsentList && !isSized ? MISS : this.#suggest(pin, guessed, true)
    })
  }

  /** Runs one batch of the step `locate`. It leaves the origins to the first search, because a dial may take long. */
  async locate(signal: AbortSignal): Promise<void> {
    const { jobs } = this.#context
    const batch = await jobs.take('locate', signal)

    await jobs.run(batch, signal, async () => {
      const waiting = await postponeForFirstHolder(this.#context, batch, signal)
      const ready = batch.filter((job) => !waiting.has(job))
      const results = (ready.length === 0 ? [] : await this.#askFirst(ready, signal)).values()
      return batch.map((job) => waiting.get(job) ?? results.next().value)
    })
  }

  /** Asks about one batch of the pins whose `askMs` has come. */
  async askAgain(signal: AbortSignal): Promise<void> {
    const rows = await this.#context.store.listAbsent({ by: 'due' }, BATCH_ROWS)
    await this.#askAbout(rows, { members: this.#others(), asksOrigins: true }, signal)
  }

  /**
   * Asks the next origins about samples of their dormant pins. While an origin has some of them, it gets larger samples
   * without a pause.
   *
   * @returns the pause before the next call.
   */
  async watchOrigins(signal: AbortSignal): Promise<number> {
    const { settings, store, watch } = this.#context
    const pauseMs = ORIGIN_PAUSE_FACTOR * settings.retryDelayMs
    if (watch.store === null || store.waitMs('ask-again') === Infinity) return pauseMs

    const isRoundDue = this.#returned.size === 0 || performance.now() >= this.#nextRoundMs
    if (isRoundDue) this.#nextRoundMs = performance.now() + pauseMs
    const rows = [...(isRoundDue ? await this.#sampleNextOrigins() : []), ...(await this.#sampleReturned())]

    const found = await this.#askAbout(rows, { members: [], asksOrigins: true }, signal)
    this.#returned = new Set(found.map(({ row }) => row.originsId))
    return found.length > 0 ? 0 : pauseMs
  }

  /**
   * Asks about all dormant pins, if a member has returned or has more blocks.
   *
   * @returns the pause before the next call.
   */
  async watchMembers(signal: AbortSignal): Promise<number> {
    const { jobs, settings, store } = this.#context
    const members = this.#others()
    const isFormer = (peerId: PeerId): boolean => peerId !== jobs.peerId && !members.includes(peerId)
    for (const peerId of [...this.#silent, ...this.#swept.keys()].filter(isFormer)) {
      this.#silent.delete(peerId)
      this.#swept.delete(peerId)
    }

    if (store.waitMs('ask-again') !== Infinity) {
      const usedBytes = await this.#probe(members, signal)
      if (this.#isSweepDue(usedBytes)) await this.#sweep(usedBytes, signal)
    }
    return 2 * settings.retryDelayMs * Math.max(1, members.length / MEMBERS_PER_PROBE_PAUSE)
  }

  /** The IPFS nodes of the other members that are reachable. A status takes long, so only an upload reads it. */
  #findUploaders(batch: readonly Job[]): ReadonlyMap<PeerId | undefined, string | undefined> {
    const { consensus, jobs, reports } = this.#context
    if (batch.every(({ task }) => (task.change?.holder ?? jobs.peerId) === jobs.peerId)) return new Map()

    const others = consensus.status().members.filter(({ peerId, reachable }) => reachable && peerId !== jobs.peerId)
    const reported = new Map(reports?.current.map(({ peerId, ipfs }) => [peerId, ipfs?.id]))
    return new Map(others.map(({ peerId }) => [peerId, reported.get(peerId)]))
  }

  #suggest(pin: Pin, node: string | undefined, isGuess: boolean): CopyEvent | undefined {
    // The content of a new pin with origins is usually outside.
    const { bytes = pin.origins.length === 0 ? GUESSED_BYTES : Infinity } = pin
    // A peer that catches up sees old holders.
    const isUsable = node !== undefined && !this.doubted.has(node) && this.#context.jobs.hasCaughtUp
    return bytes <= SMALL_PIN_BYTES && isUsable ? foundAt({ kind: 'batch', node, bytes, isGuess }) : undefined
  }

  /** Without outsiders, a search would only ask the members again. So if many such pins wait, they fail here. */
  async #askFirst(batch: readonly Job[], signal: AbortSignal): Promise<Results> {
    const { settings, store } = this.#context
    const cids = batch.map(({ pin }) => pin.cid)
    const { findings, isCertain } = await this.#askMembers(this.#others(), cids, signal)
    const sources = await this.#toSources(batch, await this.#addOwnNode(cids, findings, signal), signal)
    this.#lastSource = sources.find((source) => source?.kind === 'batch')?.node
    this.#isInAbsentList = batch.length >= LIST_PINS && sources.every((source) => source === undefined)

    const hopeless = new Set(batch.filter(({ pin }, at) => sources[at] === undefined && !this.#mayFindOutside(pin)))
    const waiting = hopeless.size === 0 ? 0 : hopeless.size + (await store.countDue('search', settings.concurrency))
    const failure = isCertain && waiting > settings.concurrency ? NOBODY_HAS_IT : undefined

    const absent = { kind: 'failed', reason: 'absent', isCertain, maySearch: true } as const
    const failed = { ...absent, maySearch: false, failure }
    return batch.map((job, at) => {
      if (sources[at] !== undefined) return foundAt(sources[at])
      return hopeless.has(job) ? failed : absent
    })
  }

  async #sampleReturned(): Promise<readonly StoredRow[]> {
    const limit = Math.ceil(BATCH_ROWS / this.#returned.size)
    const samples = await Promise.all([...this.#returned].map((originsId) => this.#sample(originsId, limit)))
    return samples.flat()
  }

  async #sampleNextOrigins(): Promise<readonly StoredRow[]> {
    const rows: StoredRow[] = []
    for (let origins = 0; origins < ORIGINS_PER_ROUND; origins += 1) {
      const [first] = await this.#context.store.listAbsent({ by: 'next-origins', originsId: this.#lastOriginsId }, 1)
      const originsId = first?.row.originsId
      this.#lastOriginsId = originsId ?? 0
      if (originsId === undefined) break

      if (!this.#returned.has(originsId)) rows.push(...(await this.#sample(originsId, SAMPLE_ROWS)))
    }
    return rows
  }

  /** The newest dormant rows with these origins, and up to `limit` older rows. The older rows rotate. */
  async #sample(originsId: number, limit: number): Promise<readonly StoredRow[]> {
    const { store } = this.#context
    const newest = await store.listAbsent({ by: 'origins', originsId, beforeId: Number.MAX_SAFE_INTEGER }, SAMPLE_ROWS)
    const beforeId = Math.min(newest.at(-1)?.id ?? 0, this.#sampledIds.get(originsId) ?? Infinity)
    const older = await store.listAbsent({ by: 'origins', originsId, beforeId }, limit)

    this.#sampledIds.set(originsId, older[limit - 1]?.id)
    return [...newest, ...older]
  }

  /** False if a search would only ask the members again. */
  #mayFindOutside({ origins, visibility }: Pin): boolean {
    const { ipfs, watch } = this.#context
    const isHidden = visibility === 'private' && ipfs.policy.hidesPrivatePins
    return origins.length > 0 || (!watch.isAlone && !isHidden)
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
    const { settings, store } = this.#context
    const startMs = performance.now()
    for (const [peerId, bytes] of usedBytes) this.#swept.set(peerId, bytes)

    try {
      const asked = { members: [...usedBytes.keys()], asksOrigins: false }
      for (let afterId: number | undefined = 0; afterId !== undefined;) {
        const rows: readonly StoredRow[] = await store.listAbsent({ by: 'dormant', afterId }, BATCH_ROWS)
        await this.#askAbout(rows, asked, signal)
        afterId = rows[BATCH_ROWS - 1]?.id
      }
    } catch (err) {
      this.#swept.clear()
      throw err
    }

    const endMs = performance.now()
    this.#lastSweep = { endMs, pauseMs: Math.min(SWEEP_PAUSE_FACTOR * (endMs - startMs), settings.maxRetryDelayMs) }
  }

  /**
   * Asks about rows that wait for a search.
   *
   * @returns the rows that have a source now.
   */
  async #askAbout(
    rows: readonly StoredRow[],
    { members, asksOrigins }: Recipients,
    signal: AbortSignal,
  ): Promise<readonly Subject[]> {
    if (rows.length === 0) return []

    const { consensus, ipfs, jobs, store } = this.#context
    const others = members.filter((peerId) => peerId !== jobs.peerId)
    const { records } = await consensus.find(
      rows.map(({ cid }) => cid),
      { signal },
    )
    const batch = rows.flatMap(({ row }, at) => (records[at] ? { row, record: records[at], pin: records[at].pin } : []))

    const withOrigins = batch.flatMap((job) => (asksOrigins && this.#isWorthAskingOrigins(job) ? job.pin : []))
    const cids = batch.map(({ pin }) => pin.cid)
    const [{ findings, isCertain }, areAtOrigins] = await Promise.all([
      this.#askMembers(others, cids, signal),
      withOrigins.length === 0 ? [] : ipfs.askOrigins(withOrigins, { signal }),
    ])

    const atOrigins = new Set(withOrigins.filter((_, at) => areAtOrigins[at]))
    const outside = batch.map(({ pin }, at) => findings[at] ?? (atOrigins.has(pin) ? ELSEWHERE : undefined))
    const found = members.includes(jobs.peerId) ? await this.#addOwnNode(cids, outside, signal) : outside

    const sources = await this.#toSources(batch, found, signal)
    const absent = { kind: 'failed', reason: 'absent', isCertain, maySearch: true } as const
    const events = batch.flatMap(({ pin: { cid }, row: readRow }, at): RowEvent | [] => {
      if (sources[at] !== undefined) return { cid, readRow, event: foundAt(sources[at]) }
      // A sweep must not read each dormant row twice.
      return readRow.askMs === NO_TIMER_MS && readRow.absence !== 'new' ? [] : { cid, readRow, event: absent }
    })
    const removed = rows.filter((_, at) => records[at] === undefined)
    await store.send([
      ...events,
      ...removed.map(({ cid, row }) => ({ cid, readRow: row, event: jobs.begin(undefined) })),
    ])
    return batch.filter((_, at) => sources[at] !== undefined)
  }

  /** A question costs a gateway as many requests as the fetch, which is about to come. */
  #isWorthAskingOrigins({ row, pin }: Subject): boolean {
    return pin.origins.length > 0 && !(needsGateway(pin) && this.#context.attempts.isAdvancing(pin.cid, row))
  }

  /** Uses the node of this peer for each CID that has no source yet, if this node has its first block. */
  async #addOwnNode(
    cids: readonly CID[],
    findings: readonly (FoundContent | undefined)[],
    signal: AbortSignal,
  ): Promise<readonly (FoundContent | undefined)[]> {
    const lacking = cids.filter((_, at) => findings[at] === undefined)
    if (lacking.length === 0) return findings

    const { ipfs, jobs, watch } = this.#context
    const stats = (await ipfs.stat(lacking, { signal })).values()
    const node = (await watch.health()).identity?.id
    if (node !== undefined) this.doubted.delete(node)

    const toFoundContent = (stat: DagStat | undefined): FoundContent | undefined => {
      if (stat === undefined || stat.has === 'nothing') return undefined
      if (stat.has !== 'all' || node === undefined) return ELSEWHERE
      return { member: { peerId: jobs.peerId, node }, bytes: stat.estimatedBytes }
    }
    return findings.map((finding) => finding ?? toFoundContent(stats.next().value))
  }

  /** A small pin that a member has goes into a batch. With a quota and no size, the member has to measure it first. */
  async #toSources(
    batch: readonly Subject[],
    findings: readonly (FoundContent | undefined)[],
    signal: AbortSignal,
  ): Promise<readonly (FetchSource | undefined)[]> {
    const { quotas, rpc } = this.#context
    const sources = findings.map(
      (each): FetchSource | undefined => each && { kind: 'single', node: each.member?.node, bytes: each.bytes },
    )
    const small = batch.flatMap(({ record, row }, at) => {
      const { member, bytes = Infinity } = findings[at] ?? ELSEWHERE
      return member !== undefined && bytes <= SMALL_PIN_BYTES && row.turns === 0 ? { at, record, member, bytes } : []
    })

    const areLimited = await quotas.areLimited(small.map(({ record }) => record))
    for (const { at, member, bytes } of small.filter((_, index) => areLimited[index] === false)) {
      sources[at] = { kind: 'batch', node: member.node, bytes }
    }

    // `measuredBytes` would be too much for a direct pin.
    const limited = small.filter(({ record }, index) => areLimited[index] === true && record.pin.mode === 'recursive')
    for (const [peerId, group] of Map.groupBy(limited, ({ member }) => member.peerId)) {
      const cids = group.map(({ record }) => record.pin.cid)
      const { results } = await askStat(rpc, peerId, cids, { needs: 'size', timeoutMs: MEASURE_MS, signal })

      for (const [index, { at, member, bytes }] of group.entries()) {
        const measuredBytes = results[index]?.bytes ?? Infinity
        if (measuredBytes <= SMALL_PIN_BYTES) sources[at] = { kind: 'batch', node: member.node, bytes, measuredBytes }
      }
    }
    return sources
  }

  /** Returns as soon as each CID has a source. `isCertain`: all members have responded. */
  async #askMembers(
    members: readonly PeerId[],
    cids: readonly CID[],
    signal: AbortSignal,
  ): Promise<{ readonly findings: readonly (FoundContent | undefined)[]; readonly isCertain: boolean }> {
    const findings: (FoundContent | undefined)[] = cids.map(() => undefined)
    const allFound = Promise.withResolvers<null>()
    const ask = async (peerId: PeerId): Promise<boolean> => {
      const { node, results, error } = await askStat(this.#context.rpc, peerId, cids, { signal })
      if (node === undefined || error !== undefined) {
        this.#silent.add(peerId)
        return false
      }

      this.#heard(peerId)
      this.doubted.delete(node.id)
      for (const [at, { has, estimatedBytes: bytes }] of results.entries()) {
        if (has !== 'nothing') findings[at] ??= { member: { peerId, node: node.id }, bytes }
      }
      if (!findings.includes(undefined)) allFound.resolve(null)
      return true
    }

    const responded = await Promise.race([Promise.all(members.map(ask)), allFound.promise])
    signal.throwIfAborted()

    const haveResponded = responded?.every(Boolean) ?? false
    return {
      findings: [...findings],
      isCertain: haveResponded && this.#others().every((each) => members.includes(each)),
    }
  }

  #heard(peerId: PeerId): void {
    const { maxRetryDelayMs } = this.#context.settings
    // A member may fail large requests and respond to probes. It must not end the pauses all the time.
    if (!this.#silent.has(peerId) || performance.now() < this.#nextSkipMs) return

    this.#silent.delete(peerId)
    this.#swept.delete(peerId)
    this.#nextSkipMs = performance.now() + maxRetryDelayMs * SKIP_PAUSE_SHARE
    this.#context.store.skip(maxRetryDelayMs)
  }

  #others(): readonly PeerId[] {
    const { consensus, jobs } = this.#context
    return consensus.peers().membership.members.flatMap(({ peerId }) => (peerId === jobs.peerId ? [] : peerId))
  }
}

function foundAt(source: FetchSource): CopyEvent {
  return { kind: 'woken', reason: 'source', source }
}
