/** Both sides of the calls to the planner. The sender of an upload keeps its reservation alive. */
import {
  type AbortOptions,
  type Consensus,
  InvalidRequestError,
  NoLeaderError,
  NoSpaceError,
  type PeerId,
  RefusedError,
  type Rpc,
  type Startable,
} from '@pinset/interface'
import { sumBy } from '@pinset/model'
import { LRUCache } from 'lru-cache'
import { setTimeout as sleep } from 'node:timers/promises'

import { type Candidate, isHealthy } from '../../allocator/allocate.ts'
import type { Allocator } from '../../allocator/allocator.ts'
import { chooseShardBytes, type Demand, findMaxBytes, listRuns } from '../../allocator/plan.ts'
import { RESERVATION_MS } from '../../allocator/upload-reservations.ts'
import { PLAN, type Plan, type PlanRequest, RENEW } from '../calls.ts'

export interface PlanComponents {
  readonly consensus: Pick<Consensus, 'leader'>
  readonly allocator: Pick<Allocator, 'uploads'>
  readonly rpc: Rpc
}

type Question = Pick<PlanRequest, 'copies' | 'kind' | 'units'> &
  Partial<Omit<PlanRequest, 'maxCopies'>> & { readonly maxCopies?: number | undefined }

interface Upload {
  readonly failed: Set<PeerId>
  reserved?: Plan['reserved']
  renewal?: NodeJS.Timeout
}

/** A new leader needs about a second for the reports of the members. */
const PLAN_ATTEMPTS = 20
const PLAN_PAUSE_MS = 250
const MAX_UPLOADS = 1024

export class PoolPlans implements Startable {
  /** By upload: what its earlier requests have stored on each member, also if they were refused. */
  readonly sentBytes = new LRUCache<string, ReadonlyMap<PeerId, number>>({ max: MAX_UPLOADS })
  readonly #components: PlanComponents
  readonly #self: PeerId
  readonly #uploads = new LRUCache<string, Upload>({
    max: MAX_UPLOADS,
    dispose: ({ renewal }) => clearInterval(renewal),
  })
  readonly #ends: (() => void)[] = []

  constructor(components: PlanComponents, self: PeerId) {
    this.#components = components
    this.#self = self
  }

  async start(): Promise<void> {
    const { allocator, rpc } = this.#components
    this.#ends.push(
      rpc.handle(PLAN, (request, { signal }) => this.#planAsLeader(request, signal)),
      rpc.handle(RENEW, async ({ uploadId, reserved }) => {
        allocator.uploads.renew(uploadId, new Map(reserved.map(({ peerId, bytes }) => [peerId, bytes])))
        return null
      }),
    )
  }

  async stop(): Promise<void> {
    for (const end of this.#ends.splice(0)) end()
    this.#uploads.clear()
  }

  /**
   * Asks the leader for a plan. With an `uploadId`, its room stays reserved until `pause` or `end`.
   *
   * @throws {NoLeaderError} when no leader has responded for some seconds.
   */
  async ask(question: Question, options: AbortOptions & { readonly isAdvancing?: () => boolean }): Promise<Plan> {
    const { uploadId, userAllocations = [] } = question
    const failed = uploadId === undefined ? [] : this.failedMembers(uploadId)
    // A named peer keeps its place after a short failure.
    const avoided = [...new Set([...(question.avoided ?? []), ...failed])].filter((id) => !userAllocations.includes(id))
    const maxCopies = Math.max(question.copies, question.maxCopies ?? 0)
    const plan = await this.#call(
      { topBytes: 0, userAllocations, needsRoom: true, ...question, maxCopies, avoided },
      options,
    )
    if (uploadId === undefined || isRefused(plan)) return plan

    const upload = this.#uploads.get(uploadId)
    if (upload === undefined) return plan // it has ended meanwhile

    upload.reserved = plan.reserved
    this.resume(uploadId, options.isAdvancing)
    return plan
  }

  /** Renews the last reservation of this upload regularly, while `isAdvancing` agrees. */
  resume(uploadId: string, isAdvancing = (): boolean => true): void {
    const { consensus, rpc } = this.#components
    const upload = this.#uploads.get(uploadId)
    const reserved = upload?.reserved
    if (upload === undefined || reserved === undefined) return

    clearInterval(upload.renewal)
    upload.renewal = setInterval(() => {
      if (isAdvancing()) rpc.call(consensus.leader() ?? this.#self, RENEW, { uploadId, reserved }).catch(() => {})
    }, RESERVATION_MS / 4).unref()
  }

  /** The sizes that suit the members now. */
  askSizes(
    copies: number,
    options: AbortOptions,
  ): Promise<Pick<Plan, 'maxBytes' | 'shardBytes' | 'unusedBytes' | 'writers'>> {
    return this.ask({ kind: 'shards', units: [], copies }, options)
  }

  /** Replaces the reservation of this upload with an empty one. Unlike `end`, this reaches a leader on another peer. */
  async release({ uploadId, signal }: AbortOptions & { readonly uploadId: string }): Promise<void> {
    await this.ask({ kind: 'shards', units: [], copies: 1, uploadId }, { signal })
  }

  /** Whether this upload has asked for a plan, or a member has failed for it. */
  has(uploadId: string): boolean {
    return this.#uploads.has(uploadId)
  }

  /** The members that the next plans of this upload leave out. The caller may add some. */
  failedMembers(uploadId: string): Set<PeerId> {
    return this.#open(uploadId).failed
  }

  /** The reservation ends in some seconds, unless `resume` or a new plan follows. */
  pause(uploadId: string): void {
    clearInterval(this.#uploads.get(uploadId)?.renewal)
  }

  end(uploadId: string): void {
    this.#uploads.delete(uploadId)
    this.#components.allocator.uploads.release(uploadId)
  }

  #open(uploadId: string): Upload {
    const upload = this.#uploads.get(uploadId) ?? { failed: new Set<PeerId>() }
    this.#uploads.set(uploadId, upload)
    return upload
  }

  async #call(request: PlanRequest, { signal }: AbortOptions): Promise<Plan> {
    const { consensus, rpc } = this.#components
    for (let attempt = 1; ; attempt += 1) {
      try {
        return await rpc.call(consensus.leader() ?? this.#self, PLAN, request, { signal })
      } catch (cause) {
        if (attempt === PLAN_ATTEMPTS) {
          throw new NoLeaderError('no leader says which peers have room; see `pinset cluster status`', { cause })
        }
        await sleep(PLAN_PAUSE_MS, undefined, { signal })
      }
    }
  }

  async #planAsLeader(request: PlanRequest, signal: AbortSignal): Promise<Plan> {
    const { avoided, copies, sender } = request
    const demand = toDemand(request)
    const { decision, candidates } = await this.#components.allocator.uploads.admit(demand, { ...request, signal })

    const roomOf = ({ problem, freeBytes }: Candidate): number => (problem === null ? (freeBytes ?? 0) : -1)
    const writers = candidates.filter(({ peerId, isUnwritable }) => isUnwritable !== true && !avoided.includes(peerId))
    const unused = candidates.filter(isHealthy).flatMap(({ unusedBytes }) => unusedBytes ?? [])
    const common = {
      peers: decision.kind === 'placed' ? decision.peers : [],
      runs: sender === undefined || demand.kind === 'shards' ? [] : listRuns(decision, demand.unit, candidates, sender),
      writers: writers.sort((a, b) => roomOf(b) - roomOf(a)).map(({ peerId }) => peerId),
      shardBytes: chooseShardBytes(candidates),
      maxBytes: findMaxBytes(copies, candidates),
      unusedBytes: Math.min(Number.MAX_SAFE_INTEGER, ...unused),
    }
    if (decision.kind === 'refused') {
      return { ...common, kind: `lacks-${decision.lacks}`, reason: decision.reason, reserved: [] }
    }

    const reserved = Array.from(decision.reserved, ([peerId, bytes]) => ({ peerId, bytes: Math.ceil(bytes) }))
    return { ...common, kind: decision.kind, reason: '', reserved }
  }
}

export function isRefused({ kind }: Plan): boolean {
  return kind === 'lacks-room' || kind === 'lacks-peers'
}

/** The error for a plan that `isRefused`. */
export function toRefusal({ kind, reason }: Plan): Error {
  return kind === 'lacks-room' ? new NoSpaceError(reason) : new RefusedError(reason)
}

function toDemand({
  kind,
  units,
  topBytes,
  copies,
  maxCopies,
  userAllocations,
  needsRoom,
  root: cid,
}: PlanRequest): Demand {
  const rules = { min: copies, max: maxCopies, userAllocations, needsRoom, needsNamedPeers: true }
  if (kind === 'shards') {
    const root = cid && { cid, bytes: sumBy(units, ({ bytes }) => bytes) }
    return { kind, topBytes, units: units.map((unit) => ({ ...unit, ...rules, root })) }
  }

  const [unit] = units
  if (unit === undefined) throw new InvalidRequestError('the request for a plan names no content')
  return { kind, unit: { ...unit, ...rules } }
}
