/** Decides which CIDs the IPFS node may send to outsiders, for reads and for pins without a visibility. */
import type { Consensus, IpfsAccess, Logger } from '@pinset/interface'
import type { IpfsWatch } from '@pinset/members'
import { isShard } from '@pinset/model'
import { Worker } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import type { CopyReporter } from './copy-reporter.ts'
import type { PrivateContent } from './private-content.ts'

const RETRY_MS = 1_000

interface Components {
  readonly consensus: Pick<Consensus, 'find' | 'ready'>
  readonly access: Pick<IpfsAccess, 'markForeign' | 'permitSearch' | 'takeSearchRequests'>
  readonly watch: Pick<IpfsWatch, 'check'>
  readonly privateContent: Pick<PrivateContent, 'ask' | 'hasKubo' | 'mayLeave'>
  readonly reporter: Pick<CopyReporter, 'reportUploads'>
  readonly logger: Logger
}

/** Returns the worker that responds to the search requests of the node. */
export function permitSearches(components: Components): Worker {
  const { consensus, watch, logger } = components
  let ready: Promise<void> | undefined
  let isFailing = false

  return new Worker({ task: 'decide which CIDs may leave the cluster', logger }, async (signal) => {
    ready ??= consensus.ready({ signal })
    await ready
    try {
      await decideNext(components, signal)
      isFailing = false
      return 0
    } catch {
      // The node may have restarted, and then needs the members and the public pins.
      if (!isFailing && !signal.aborted) void watch.check()
      isFailing = true
      return RETRY_MS
    }
  })
}

async function decideNext(
  { access, consensus, privateContent, reporter }: Components,
  signal: AbortSignal,
): Promise<void> {
  const requested = await access.takeSearchRequests({ signal })
  if (requested.length === 0) return

  // The node repeats the request of a private pin as long as it fetches. That must not keep the members busy.
  const { records } = await consensus.find(requested, { signal })
  const open = requested.flatMap((cid, at) =>
    records[at]?.pin.visibility === 'private' ? [] : { cid, record: records[at] },
  )
  if (open.length === 0) return

  const cids = open.map(({ cid }) => cid)
  const mayLeave = await privateContent.mayLeave(cids, { signal })
  const shards = open.flatMap(({ cid, record }) => (record !== undefined && isShard(record) ? cid : []))
  const lists = await selectExposedLists(privateContent, shards, signal)
  if (lists.length > 0) await access.markForeign(lists, { signal })

  const permitted = cids.filter((cid, at) => mayLeave[at] === true || lists.includes(cid))
  await access.permitSearch(permitted, { signal })

  // Such a pin may never get a complete copy, and must stay private when the nodes forget its blocks.
  const refused = open.flatMap(({ record }, at) => (mayLeave[at] === true ? [] : (record ?? [])))
  await reporter.reportUploads(refused, signal)
}

/**
 * The lists of shards whose links outsiders know. A holder gets its list from a member, so the list has no mark yet.
 * A Kubo stores no marks, but it keeps all lists, and gives them to everybody.
 */
async function selectExposedLists(
  privateContent: Components['privateContent'],
  lists: readonly CID[],
  signal: AbortSignal,
): Promise<readonly CID[]> {
  if (privateContent.hasKubo) return lists

  const findings = await privateContent.ask(lists, { signal })
  return lists.filter((_, at) => findings[at]?.provenance === 'foreign')
}
