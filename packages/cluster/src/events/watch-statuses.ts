/**
 * Asks all members for which pins their status has changed. Members do not send this by themselves, so it costs nothing
 * while nobody reads.
 */
import type { ClusterEvent, Consensus, Logger, PeerId, PinRecord, Rpc } from '@pinset/interface'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import { CHANGES, type PinInfoResponse } from '../rpc/methods.ts'

export interface WatchComponents {
  readonly consensus: Consensus
  readonly rpc: Pick<Rpc, 'call'>
  readonly logger: Logger
}

export interface WatchOptions {
  /** The pause between two requests to a member. */
  readonly pauseMs: number
  /** Called with events of the kinds `status` and `missed`. */
  readonly report: (events: readonly ClusterEvent[]) => void
  readonly signal: AbortSignal
}

/** Watches all members, also members that are added later, until the signal is aborted. */
export function watchStatuses({ consensus, rpc, logger }: WatchComponents, options: WatchOptions): void {
  const { pauseMs, report, signal } = options
  const watched = new Map<PeerId, Worker>()

  const ask = async (peerId: PeerId, after: number): Promise<number> => {
    const { last, isComplete, revision, cids, infos } = await rpc.call(peerId, CHANGES, { after }, { signal })
    if (!isComplete) report([{ kind: 'missed', peerId }])
    if (cids.length === 0) return last
    // With `minRevision`, this peer reports a pin before the status of this pin.
    const { records } = await consensus.find(cids, { minRevision: revision, signal })
    report(
      cids.flatMap((cid, at) => (infos[at] === undefined ? [] : statusEvent({ peerId, cid }, records[at], infos[at]))),
    )
    return last
  }
  const watch = (peerId: PeerId): void => {
    let after = 0
    // If the member does not answer, the next round sends the same request again.
    const worker = new Worker({ task: 'ask a member for its changes', logger, retryMs: pauseMs }, async () => {
      after = await ask(peerId, after)
      return pauseMs
    })
    watched.set(peerId, worker)
    void worker.runUntil(signal)
  }
  const watchAll = (): void => {
    const members = consensus.peers().membership.members.map(({ peerId }) => peerId)
    for (const [peerId, worker] of watched) {
      if (!members.includes(peerId) && watched.delete(peerId)) void worker.stop()
    }
    for (const peerId of members) {
      if (!watched.has(peerId)) watch(peerId)
    }
  }
  signal.addEventListener('abort', consensus.events.on('membership:change', watchAll))
  watchAll()
}

function statusEvent(
  pin: { readonly peerId: PeerId; readonly cid: CID },
  record: PinRecord | undefined,
  { status, error, progress }: PinInfoResponse,
): ClusterEvent {
  const named = record === undefined ? { name: '' } : { name: record.pin.name, requests: record.requests }
  return { kind: 'status', ...pin, ...named, status, error, ...(progress === undefined ? {} : { progress }) }
}
