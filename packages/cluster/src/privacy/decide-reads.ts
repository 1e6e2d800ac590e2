/** Finds the foreign CIDs among those that somebody reads and no member sends. */
import type { Consensus, IpfsAccess, IpfsRoot, Logger } from '@pinset/interface'
import { cidKey } from '@pinset/model'
import { Worker } from '@pinset/resources'

import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import type { PrivateContent } from './private-content.ts'

const RETRY_MS = 1_000

interface DecideReadsComponents {
  readonly consensus: Pick<Consensus, 'events' | 'ready'>
  readonly access: Pick<IpfsAccess, 'undecided'>
  readonly watch: Pick<IpfsWatch, 'check'>
  readonly privateContent: Pick<PrivateContent, 'check'>
  readonly logger: Logger
}

export function decideReads(
  { consensus, access, watch, privateContent, logger }: DecideReadsComponents,
  onForeign: (root: IpfsRoot) => void,
): Worker {
  // A CID leaves this set if it is pinned during its check. Its old verdict would replace the pin on the node.
  const unpinned = new Set<string>()
  const subscribe = (): (() => void)[] => [
    consensus.events.on('snapshot:install', () => unpinned.clear()),
    consensus.events.on('pin:apply', ({ changes }) => {
      for (const change of unpinned.size > 0 ? changes : []) {
        if (change.kind === 'pin') unpinned.delete(cidKey(change.pin.cid))
      }
    }),
  ]

  let ready: Promise<void> | undefined
  let isFailing = false
  return new Worker({ task: 'decide which reads may leave the cluster', logger, subscribe }, async (signal) => {
    ready ??= consensus.ready({ signal })
    await ready
    try {
      const cids = await access.undecided({ signal })
      isFailing = false

      for (const cid of cids) unpinned.add(cidKey(cid))
      const verdicts = await privateContent.check(cids, { signal })
      const foreign = cids.filter((cid, at) => verdicts[at] === 'foreign' && unpinned.has(cidKey(cid)))
      for (const cid of foreign) onForeign({ cid, state: 'foreign', mode: 'recursive' })
      if (foreign.length > 0) return 0
    } catch {
      // The node may have restarted, and then needs the members and the public pins.
      if (!isFailing && !signal.aborted) void watch.check()
      isFailing = true
    } finally {
      unpinned.clear()
    }
    return RETRY_MS
  })
}
