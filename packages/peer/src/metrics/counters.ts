/** Counts and measures what happens in a peer, for `GET /metrics`. All numbers begin at 0 when the peer starts. */
import type { FinishedRequest } from '@pinset/api'
import {
  CommitOutcomeUnknownError,
  type Committed,
  type Consensus,
  InvalidRequestError,
  NoLeaderError,
  OverloadedError,
  type PeerId,
  RefusedError,
} from '@pinset/interface'
import { Counter, Histogram, Registry } from 'prom-client'

import type { ApiName } from '../repo/ports-file.ts'

const WRITE_RESULTS = ['committed', 'refused', 'conflict', 'no-leader', 'overloaded', 'unknown', 'failed'] as const
type WriteResult = (typeof WRITE_RESULTS)[number]

const API_LABELS = { api: 'rest', ipfsProxy: 'ipfs-proxy', pinningService: 'pinning-service', gateway: 'gateway' }

type Outcome = { readonly kind: string }

export class Counters {
  readonly #registry = new Registry()
  readonly #registers = [this.#registry]
  readonly #writes = new Counter({
    name: 'pinset_writes_total',
    help:
      'Pins and unpins that clients asked this peer for, by result. After "unknown", the change may have taken effect. A list of pins counts as a ' +
      'few writes.',
    labelNames: ['result'],
    registers: this.#registers,
  })
  readonly #writeSeconds = new Histogram({
    name: 'pinset_write_duration_seconds',
    help: 'Time from the request of a write to its result.',
    buckets: [0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10],
    registers: this.#registers,
  })
  readonly #syncSeconds = new Histogram({
    name: 'pinset_disk_sync_duration_seconds',
    help: 'Time that the disk takes to store a change of the database for good. A slow disk slows down every write of the cluster.',
    buckets: [0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5],
    registers: this.#registers,
  })
  readonly #leaderChanges = new Counter({
    name: 'pinset_leader_changes_total',
    help: 'How often this peer has seen another leader than before.',
    registers: this.#registers,
  })
  readonly #snapshots = new Counter({
    name: 'pinset_snapshots_installed_total',
    help: 'How often this peer was so far behind that it got the whole pinset from the leader.',
    registers: this.#registers,
  })
  readonly #requests = new Counter({
    name: 'pinset_http_requests_total',
    help: 'Requests to the HTTP APIs. Status 499: the client disconnected before the response.',
    labelNames: ['api', 'endpoint', 'status'],
    registers: this.#registers,
  })
  readonly #requestSeconds = new Histogram({
    name: 'pinset_http_request_duration_seconds',
    help: 'Time from a request to the end of its response, without lists, files and uploads of any length.',
    labelNames: ['api', 'endpoint'],
    buckets: [0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30],
    registers: this.#registers,
  })

  constructor() {
    // Without a first 0, Prometheus would not see the first event as an increase.
    for (const result of WRITE_RESULTS) this.#writes.inc({ result }, 0)
  }

  /** Counts the result of a write when it is known, and passes it on. */
  async write<Value extends Outcome>(write: Promise<Committed<Value>>): Promise<Committed<Value>> {
    const startMs = performance.now()
    let result: WriteResult = 'committed'
    try {
      const committed = await write
      result = resultOf(committed.outcome)
      return committed
    } catch (error) {
      result = resultOfError(error)
      throw error
    } finally {
      this.#writes.inc({ result })
      this.#writeSeconds.observe((performance.now() - startMs) / 1000)
    }
  }

  diskSynced(durationMs: number): void {
    this.#syncSeconds.observe(durationMs / 1000)
  }

  /** Counts a request to one of the HTTP APIs, which may have the same endpoints. */
  responded(name: ApiName, { endpoint, status, durationMs }: FinishedRequest): void {
    const api = API_LABELS[name]
    this.#requests.inc({ api, endpoint, status })
    if (durationMs !== null) this.#requestSeconds.observe({ api, endpoint }, durationMs / 1000)
  }

  /** Counts the events of consensus from now on. */
  watch({ events }: Pick<Consensus, 'events'>): void {
    let last: PeerId | null = null
    events.on('leader:change', ({ leader }) => {
      if (leader === null || leader === last) return
      last = leader
      this.#leaderChanges.inc()
    })
    events.on('snapshot:install', () => this.#snapshots.inc())
  }

  /** In the text format of Prometheus. */
  text(): Promise<string> {
    return this.#registry.metrics()
  }
}

function resultOf({ kind }: Outcome): WriteResult {
  if (kind === 'conflict') return 'conflict'
  return kind === 'refused' || kind === 'expired' ? 'refused' : 'committed'
}

function resultOfError(error: unknown): WriteResult {
  if (error instanceof NoLeaderError) return 'no-leader'
  if (error instanceof OverloadedError) return 'overloaded'
  if (error instanceof RefusedError || error instanceof InvalidRequestError) return 'refused'
  const isAborted = error instanceof Error && (error.name === 'AbortError' || error.name === 'TimeoutError')
  return isAborted || error instanceof CommitOutcomeUnknownError ? 'unknown' : 'failed'
}
