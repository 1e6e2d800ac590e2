/** Answers the requests of other members. */
import { handleAdoption } from '@pinset/catalog'
import { IpfsError, type IpfsIdentity, type PinRecord, UNNAMED_PEER } from '@pinset/interface'
import {
  type CopyStatus,
  INFO,
  MAX_UNFINISHED,
  OPEN_COPIES,
  type OpenCopies,
  type OpenCopiesRequest,
  OVERLAP,
  STAT,
  STATUS,
  type StatusRequest,
  UNFINISHED,
  VERIFY_COPIES,
} from '@pinset/members'
import { CHECK_BLOCKS, LEAVE, REBALANCE } from '@pinset/placement'
import { PUBLIC_PARENT, PUBLIC_PINS } from '@pinset/privacy'
import { waitBriefly } from '@pinset/resources'
import { keptByKubo } from '@pinset/tracker'
import type { CID } from 'multiformats/cid'

import { COLLECT_GARBAGE, LOG_POSITION, RECOVER, RETRY, TRANSFER, VERIFY_STORE } from './calls.ts'
import type { ClusterComponents, ClusterInit } from './components.ts'
import { findStoredCids } from './pins/visible-pins.ts'
import { type DescribeComponents, describePeer } from './status/describe-peer.ts'

type RequestComponents = DescribeComponents &
  Pick<ClusterComponents, 'allocator' | 'pool' | 'publicContent' | 'reports' | 'rpc'>

const KUBO_WAIT_MS = 2_000
/** A member that needs longer to reach a revision responds that it is behind. */
const REVISION_WAIT_MS = 1_000
/** Two checks of a Kubo that is slow to measure its storage fit into this time, and it ends before the call does. */
const NODE_WAIT_MS = 4_500
/** The time limit for `askBack`. It is short, because the caller waits for its own response meanwhile. */
const ASK_BACK_MS = 2_000

/** @returns the functions that stop answering. */
export function handleMemberRequests(components: RequestComponents, init: ClusterInit): readonly (() => void)[] {
  const { allocator, consensus, ipfs, publicContent, reports, rpc, tracker, watch } = components
  return [
    handleAdoption(components),
    rpc.handle(INFO, async ({ withConnections, askBack, measuresSpace }, { from, signal }) => {
      if (askBack) await reports.ask({ peerId: from, name: UNNAMED_PEER }, { timeoutMs: ASK_BACK_MS, signal })
      const response = await describePeer(components, init, { withConnections, signal })
      if (!measuresSpace) return response

      // The space comes last, so that a copy that ends meanwhile counts as queued or as stored.
      const isMeasured = await watch.measureStorage()
      return { ...response, storage: watch.storage, ...(isMeasured && { isMeasured }) }
    }),
    rpc.handle(STATUS, (request, { signal }) => findStatuses(components, request, signal)),
    rpc.handle(VERIFY_COPIES, async (checks, { signal }) => {
      const { identity } = await watch.health()
      const subjects = await findSubjects(
        components,
        checks.map(({ cid }) => cid),
        signal,
      )
      return withIdentity(identity, await tracker.check(subjects, checks, signal))
    }),
    rpc.handle(STAT, async ({ cids, needs }, { signal }) => {
      // The caller may wait for all members, so a broken node must fail at once.
      const { identity, error } = await watch.health()
      if (identity === null) throw new IpfsError(error)

      const dags = cids.length === 0 ? [] : await ipfs.stat(cids, { needs, signal })
      return { node: { id: identity.id, usedBytes: watch.storage?.usedBytes ?? 0 }, dags }
    }),
    rpc.handle(OVERLAP, async (roots, { signal }) => {
      if (watch.error !== null) throw new IpfsError(watch.error)
      return await ipfs.overlap(roots, { signal })
    }),
    rpc.handle(PUBLIC_PARENT, async (cid, { signal }) => (await publicContent.parentOf(cid, { signal })) ?? null),
    rpc.handle(PUBLIC_PINS, ({ cids, minRevision }, { signal }) => publicContent.search(cids, { minRevision, signal })),
    rpc.handle(CHECK_BLOCKS, async ({ cids, ...options }, { signal }) => {
      // An upload may wait for all members, so a broken node must fail at once.
      if (watch.error !== null) throw new IpfsError(watch.error)

      const sinceMs = Date.now() - options.checkedWithinMs
      const areSound = await ipfs.has(cids, { ...options, signal })
      if (options.pin !== undefined && areSound.includes(false)) {
        await tracker.recordDamage(options.pin, sinceMs, signal)
      }
      return areSound
    }),
    rpc.handle(UNFINISHED, ({ statuses, after }) => tracker.unfinished(new Set(statuses), after, MAX_UNFINISHED)),
    rpc.handle(OPEN_COPIES, (request, { signal }) => listOpenCopies(components, request, signal)),
    rpc.handle(RECOVER, async (cid, { signal }) => {
      const [stored = []] = await findStoredCids(consensus, [cid], { signal })
      await Promise.all(stored.map((each) => tracker.recover(each)))
      return null
    }),
    rpc.handle(RETRY, ({ cids, dryRun }, { signal }) => tracker.retry(cids, dryRun, signal)),
    rpc.handle(COLLECT_GARBAGE, async (_, { signal }) => {
      await components.pool.parts.releaseIdle()
      return await tracker.collectGarbage(signal)
    }),
    rpc.handle(VERIFY_STORE, async (cids, { signal }) => {
      const stored = await findStoredCids(consensus, cids, { signal })
      return await tracker.verify(stored.flat(), signal)
    }),
    rpc.handle(LEAVE, ({ peerId }) => allocator.leave(peerId)),
    rpc.handle(REBALANCE, ({ dryRun }, { signal }) => allocator.rebalance(dryRun, signal)),
    rpc.handle(LOG_POSITION, async () => {
      const { role, term, commitIndex, appliedIndex } = consensus.status()
      const [lastIndex, snapshotIndex] = [consensus.lastIndex(), consensus.snapshotIndex()]
      return { role, term, lastIndex, commitIndex, appliedIndex, snapshotIndex }
    }),
    rpc.handle(TRANSFER, (to) => consensus.transferLeadership(to)),
  ]
}

async function listOpenCopies(
  { consensus, tracker, watch }: RequestComponents,
  { minRevision, after, checksNode }: OpenCopiesRequest,
  signal: AbortSignal,
): Promise<OpenCopies> {
  const limit = AbortSignal.any([signal, AbortSignal.timeout(REVISION_WAIT_MS)])
  const [revision, isChecked] = await Promise.all([
    consensus.waitForRevision(minRevision, { signal: limit }).catch(() => undefined),
    checksNode && watch.error === null ? waitBriefly(watch.checkAnew(), NODE_WAIT_MS) : true,
  ])

  const { identity } = await watch.health()
  const knowsCopies = (): boolean => identity !== null && watch.error === null && tracker.isCurrent
  const wasCurrent = revision !== undefined && isChecked && knowsCopies()
  const copies = await tracker.openCopies(after, MAX_UNFINISHED)
  return { ...(identity && { node: identity.id }), isCurrent: wasCurrent && knowsCopies(), copies }
}

async function findStatuses(
  components: RequestComponents,
  { cids, isRecordEnough, withNodePins }: StatusRequest,
  signal: AbortSignal,
): Promise<readonly CopyStatus[]> {
  const { ipfs, tracker, watch } = components
  const { identity } = await watch.health()
  const subjects = await findSubjects(components, cids, signal)
  const statuses = await (isRecordEnough ? tracker.recorded(subjects) : tracker.statuses(subjects))
  const nodePins = withNodePins ? await ipfs.findPins(cids, { signal }) : []

  // Tell whether Kubo keeps the CID for another pin. Lists leave this out, because each CID costs a request.
  const mayAskNode = !isRecordEnough && identity !== null
  const single = mayAskNode && cids.length === 1 && statuses[0]?.status === 'unpinned' ? cids[0] : undefined
  const [pin] = single
    ? await ipfs.findPins([single], { signal: AbortSignal.timeout(KUBO_WAIT_MS) }).catch(() => [])
    : []

  const described = statuses.map((status, at) => ({
    ...status,
    ...(single && pin?.isOwn === false && { error: keptByKubo(single) }),
    ...(nodePins[at] && { nodePin: nodePins[at] }),
  }))
  return withIdentity(identity, described)
}

async function findSubjects(
  { consensus }: RequestComponents,
  cids: readonly CID[],
  signal: AbortSignal,
): Promise<readonly { readonly cid: CID; readonly record: PinRecord | undefined }[]> {
  const { records } = await consensus.find(cids, { signal })
  return cids.map((cid, at) => ({ cid, record: records[at] }))
}

function withIdentity(identity: IpfsIdentity | null, statuses: readonly CopyStatus[]): readonly CopyStatus[] {
  return statuses.map((status) => ({
    ...status,
    ipfsPeerId: identity?.id ?? '',
    ipfsAddresses: identity?.addresses ?? [],
  }))
}
