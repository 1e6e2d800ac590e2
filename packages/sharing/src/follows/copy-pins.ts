/** Copies content from a source, within the quota of the follow. If one pin fails, the other pins are still copied. */
import { type Lease, MAX_CIDS_ASKED, messageOf, type Pin } from '@pinset/interface'
import { inBatches } from '@pinset/model'
import { copyContent, type Destination, type Source } from '@pinset/sources'
import type { CID } from 'multiformats/cid'
import { setTimeout as sleep } from 'node:timers/promises'

import type { Poll } from './poll.ts'

const VERIFY_MS = 2_000
const VERIFY_PAUSE_MS = 100

/** A recorded pin without a verified copy. If it has a size, the quota counts it already. */
export interface LackingPin extends Pick<Pin, 'cid' | 'mode' | 'bytes'> {
  /** This poll has recorded the pin, so it is not overdue. */
  readonly isNew: boolean
  /** The source gives this content to everybody, so its blocks count as foreign. */
  readonly isPublic: boolean
}

interface BlockSource extends Pick<Source, 'title' | 'getBlock'> {
  /** Rejects if the whole source has failed. */
  readonly probe: () => Promise<unknown>
}

/**
 * Copies the content of the pins, and notes the failed and the overdue pins in the poll. If the source has no
 * `getBlock`, the IPFS nodes have to fetch the content.
 *
 * @throws {SourceError} when the source is down, or refuses the token.
 */
export async function copyPins(
  poll: Poll,
  { title, getBlock, probe }: BlockSource,
  pins: readonly LackingPin[],
): Promise<void> {
  if (getBlock === undefined) {
    poll.overdue = pins.filter(({ isNew }) => !isNew).length
    return
  }

  const { meter, peer, signal } = poll
  await meter.begin(poll, pins)

  const due: LackingPin[] = []
  const source = { title, getBlock: async (cid: CID, pin: CID) => await meter.read(cid, pin, getBlock) }
  const destination: Omit<Destination, 'store'> = {
    retry: (cids, options) => peer.cluster.retry(cids, { ...options, signal }),
    has: (cids, options) => peer.cluster.content.has(cids, { ...options, signal }),
    find: async (cid) => (await peer.consensus.find([cid], { signal })).records[0]?.pin,
    storage: async () => (await peer.cluster.id({ signal })).storage ?? undefined,
  }

  /** Pins are copied together. After an error, each is copied alone, to find the pin that has caused it. */
  async function copy(some: readonly LackingPin[]): Promise<void> {
    const isForeign = some.every(({ isPublic }) => isPublic)
    const leases: Lease[] = []
    let hasEnded = false
    const onPartLease = (lease: Lease): void => {
      // Kubo may still finish an aborted request.
      if (hasEnded) void lease.release()
      else leases.push(lease)
    }
    const store: Destination['store'] = (car, route) => poll.store(car, { ...route, isForeign, onPartLease })

    try {
      const { failures } = await copyContent(source, some, { ...destination, store })
      for (const [cid, reason] of failures) poll.skip(cid, reason)

      const copied = some.filter(({ cid }) => !failures.has(cid.toString()))
      for (const pin of copied) {
        meter.finish(pin.cid)
        if (!pin.isNew) due.push(pin)
      }

      // The tracker needs a moment to take over the protection.
      if (leases.length > 0) await countUnverified(poll, copied)
    } catch (error) {
      await probe()
      for (const pin of some) {
        if (some.length === 1) poll.skip(pin.cid, messageOf(error))
        else await copy([pin])
      }
    } finally {
      hasEnded = true
      await Promise.all(leases.map((lease) => lease.release()))
    }
  }

  // The copy skips stored blocks. So public pins come first, or a block that they share with others would stay private.
  for (const group of [pins.filter(({ isPublic }) => isPublic), pins.filter(({ isPublic }) => !isPublic)]) {
    for await (const batch of inBatches(group, MAX_CIDS_ASKED)) await copy(batch)
  }
  poll.overdue = await countUnverified(poll, due)
}

/** Returns the number of pins that still have no verified copy after `VERIFY_MS`. New content needs this time. */
async function countUnverified({ peer, signal }: Poll, pins: readonly LackingPin[]): Promise<number> {
  const endMs = performance.now() + VERIFY_MS
  let cids: readonly CID[] = pins.map(({ cid }) => cid)
  while (cids.length > 0 && performance.now() < endMs) {
    await sleep(VERIFY_PAUSE_MS, undefined, { signal })

    const lacking: CID[] = []
    for await (const batch of inBatches(cids, MAX_CIDS_ASKED)) {
      lacking.push(...(await peer.cluster.retry(batch, { dryRun: true, signal })))
    }
    cids = lacking
  }

  return cids.length
}
