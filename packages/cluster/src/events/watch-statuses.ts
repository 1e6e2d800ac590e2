/**
 * Asks all members for which pins their status has changed. Members do not send this by themselves, so it costs nothing
 * while nobody reads.
 */
import {
  type ClusterEvent,
  type Consensus,
  type Logger,
  type PeerId,
  type PinRecord,
  type Rpc,
  UNNAMED,
} from '@pinset/interface'
import type { PinInfoResponse } from '@pinset/members'
import { cidKey, isShard, rootsOfShard } from '@pinset/model'
import { Worker } from '@pinset/resources'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'

import { CHANGES } from '../calls.ts'

/** Members report the removal of a shard when the pinset no longer says that it was one. */
const MAX_REMOVED_SHARDS = 4096

export interface WatchComponents {
  readonly consensus: Consensus
  readonly rpc: Pick<Rpc, 'call'>
  readonly logger: Logger
}

export interface WatchOptions {
  /** The pause between two requests to a member. */
  readonly pauseMs: number
  /** Called with events of the kinds `status`, `shard` and `missed`. */
  readonly report: (events: readonly ClusterEvent[]) => void
  readonly signal: AbortSignal
}

/** Watches all members, also members that are added later, until the signal is aborted. */
export function watchStatuses({ consensus, rpc, logger }: WatchComponents, options: WatchOptions): void {
  const { pauseMs, report, signal } = options
  const watched = new Map<PeerId, Worker>()
  const removedShards = new LRUCache<string, true>({ max: MAX_REMOVED_SHARDS })
  const unsubscribe = consensus.followChanges({
    onChanges(changes) {
      for (const { cid, record, before } of changes) {
        if (record === undefined && before !== undefined && isShard(before)) removedShards.set(cidKey(cid), true)
      }
    },
    // A reset does not name the removed shards, so readers may see their last status.
    onReset() {},
  })
  signal.addEventListener('abort', unsubscribe)

  const ask = async (peerId: PeerId, after: number): Promise<number> => {
    const { last, isComplete, revision, cids, infos } = await rpc.call(peerId, CHANGES, { after }, { signal })
    if (!isComplete) report([{ kind: 'missed', peerId }])
    if (cids.length === 0) return last

    // With `minRevision`, this peer reports a pin before the status of this pin.
    const { records } = await consensus.find(cids, { minRevision: revision, signal })

    const events: ClusterEvent[] = []
    for (const [at, cid] of cids.entries()) {
      const [record, info] = [records[at], infos[at]]
      if (info === undefined || record?.pin.placement.kind === 'shards') continue

      const isHidden = record === undefined ? removedShards.has(cidKey(cid)) : isShard(record)
      if (!isHidden) events.push(statusEvent({ peerId, cid }, record, info))

      const roots = record === undefined ? [] : rootsOfShard(record)
      if (roots.length === 0) continue
      for (const root of (await consensus.find(roots, { signal })).records) {
        if (root === undefined) continue
        events.push({ ...statusEvent({ peerId, cid: root.pin.cid }, root, info), kind: 'shard' })
      }
    }
    report(events)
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
      if (members.includes(peerId)) continue
      watched.delete(peerId)
      void worker.stop()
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
): Extract<ClusterEvent, { kind: 'status' }> {
  const named = record === undefined ? { name: UNNAMED } : { name: record.pin.name, requests: record.requests }
  return { kind: 'status', ...pin, ...named, status, error, ...(progress === undefined ? {} : { progress }) }
}
