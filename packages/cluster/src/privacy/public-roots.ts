/**
 * Tells the IPFS node which pins are public, and which unpinned CIDs it may look for outside of the cluster.
 *
 * The node gets the whole pinset after each start, but only when this peer has caught up: a pin may have become
 * private while the peer was away.
 */
import type { Consensus, IpfsAccess, IpfsRoot, Logger, Pin } from '@pinset/interface'
import { visibilityOf } from '@pinset/model'
import { setTimeout as delay } from 'node:timers/promises'

import { type Background, inBackground } from '../background.ts'
import { cidKey } from '../cid-key.ts'
import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import { Pause } from '../pause.ts'
import { pinPages } from './pin-pages.ts'
import type { PrivateContent } from './private-content.ts'

const RETRY_MS = 1_000
const IDLE_MS = 60_000
const BATCH_ROOTS = 2048
/** With more waiting changes, the node gets the whole pinset again. */
const MAX_CHANGES = 100_000

export interface PublicRootsComponents {
  readonly consensus: Pick<Consensus, 'events' | 'ready' | 'state'>
  readonly access: IpfsAccess
  readonly watch: Pick<IpfsWatch, 'check' | 'onCheck' | 'store'>
  readonly privateContent: Pick<PrivateContent, 'check'>
  readonly logger: Logger
}

/** Runs until `stop()`. */
export function followPublicRoots(components: PublicRootsComponents): Background {
  const { consensus, access, watch, logger } = components
  const pause = new Pause()
  const wake = (): void => pause.end()
  const changes = new Map<string, IpfsRoot>()
  /** The instance of the node that has got the whole pinset. */
  let listed: string | undefined
  const listAgain = (): void => {
    listed = undefined
    wake()
  }
  const change = (root: IpfsRoot): void => {
    if (changes.size >= MAX_CHANGES) {
      changes.clear()
      listAgain()
    }
    // The node remembers a removed pin as private, unless it knew the pin as public.
    const wasPublic = root.state === 'unpinned' && changes.get(cidKey(root.cid))?.state === 'public'
    changes.set(cidKey(root.cid), wasPublic ? { ...root, state: 'foreign' } : root)
    wake()
  }
  const sendChanges = async (signal: AbortSignal): Promise<void> => {
    const roots = [...changes.values()]
    changes.clear()
    for (let at = 0; at < roots.length; at += BATCH_ROOTS)
      await access.setRoots(roots.slice(at, at + BATCH_ROOTS), 'changes', { signal })
  }
  const update = async (signal: AbortSignal): Promise<void> => {
    const instance = watch.store?.instance
    if (instance === undefined) return
    if (!(await access.isSupported({ signal }))) return changes.clear()
    if (instance !== listed) {
      listed = instance
      await access.setRoots([], 'first', { signal })
      await sendChanges(signal)
      for await (const pins of pinPages(consensus, signal)) {
        await access.setRoots(pins.map(rootOf), 'next', { signal })
        await sendChanges(signal)
      }
    }
    await sendChanges(signal)
  }
  const ends = [
    consensus.events.on('pin:apply', ({ pinned, unpinned }) => {
      for (const pin of pinned) change(rootOf(pin))
      for (const cid of unpinned) change({ cid, state: 'unpinned', mode: 'recursive' })
    }),
    consensus.events.on('snapshot:install', () => {
      changes.clear()
      listAgain()
    }),
    watch.onCheck(wake),
  ]
  const sending = inBackground(async (signal) => {
    signal.addEventListener('abort', wake)
    await consensus.ready({ signal })
    while (!signal.aborted) {
      pause.reset()
      try {
        await update(signal)
        await pause.wait(IDLE_MS)
      } catch (err) {
        logger.debug('Cannot tell the IPFS node which pins are public; trying again', { err })
        listed = undefined
        await delay(RETRY_MS, undefined, { signal })
      }
    }
  })
  const deciding = inBackground((signal) =>
    decideReads(components, (root) => changes.has(cidKey(root.cid)) || change(root), signal),
  )
  return {
    stop: async () => {
      for (const end of ends) end()
      await Promise.all([sending.stop(), deciding.stop()])
    },
  }
}

/** Finds the foreign CIDs among those that somebody reads and no member sends. */
async function decideReads(
  { consensus, access, watch, privateContent }: PublicRootsComponents,
  onForeign: (root: IpfsRoot) => void,
  signal: AbortSignal,
): Promise<void> {
  await consensus.ready({ signal })
  for (let isFailing = false; ;) {
    try {
      const cids = await access.undecided({ signal })
      isFailing = false
      const verdicts = await privateContent.check(cids, { signal })
      const foreign = cids.filter((_, at) => verdicts[at] === 'foreign')
      for (const cid of foreign) onForeign({ cid, state: 'foreign', mode: 'recursive' })
      if (foreign.length > 0) continue
    } catch {
      // The node may have restarted, and then needs the members and the public pins.
      if (!isFailing && !signal.aborted) void watch.check()
      isFailing = true
    }
    await delay(RETRY_MS, undefined, { signal, ref: false })
  }
}

function rootOf(pin: Pin): IpfsRoot {
  return { cid: pin.cid, state: visibilityOf(pin), mode: pin.mode }
}
