/** Tells the other members which obstacles this peer knows. A healthy cluster sends nothing. */
import type { Rpc } from '@pinset/interface'

import { CONSENSUS_METHODS } from '../codec/rpc-codec.ts'
import type { RaftRuntime } from '../raft-runtime.ts'

export class ProgressReports {
  readonly #runtime: RaftRuntime
  readonly #rpc: Pick<Rpc, 'call'>
  #sent = '[]'
  #repeatAtMs = Infinity

  constructor(runtime: RaftRuntime, rpc: Pick<Rpc, 'call'>) {
    this.#runtime = runtime
    this.#rpc = rpc
  }

  /** Call this at each heartbeat. A report may get lost, so it is repeated while it has an obstacle. */
  check(nowMs: number, signal: AbortSignal): void {
    const { logger, peerId: self, peerset, progress, timing } = this.#runtime
    const report = progress.update()

    // A new detail, such as the bytes of a snapshot, waits for the next repetition.
    const text = JSON.stringify(report.map(({ peerId, obstacle }) => [peerId, obstacle.kind]))
    if (signal.aborted || (text === this.#sent && nowMs < this.#repeatAtMs)) return

    this.#sent = text
    this.#repeatAtMs = report.length === 0 ? Infinity : nowMs + timing.electionTimeoutMs
    for (const peer of new Set(peerset.known.map(({ peerId }) => peerId))) {
      if (peer === self || !progress.of(peer).reachable) continue
      this.#rpc
        .call(peer, CONSENSUS_METHODS.reportProgress, report, { signal })
        .catch((err: unknown) => logger.debug('A member has not got a report of progress', { peer, err }))
    }
  }
}
