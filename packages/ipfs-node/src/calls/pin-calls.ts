/** The calls about pins. Most of them read only the index, so one call handles many CIDs. */
import type { AccessChanges, CompleteCopy, DagStat, IpfsCopy, StatOptions } from '@pinset/interface'
import {
  type CallProgress,
  type CallRequest,
  type CallResult,
  type NodePin,
  readDeclaredBytes,
} from '@pinset/ipfs-connector'
import type { CID } from 'multiformats/cid'
import pLimit from 'p-limit'

import { isPublicRoot } from '../access.ts'
import { noteRevision } from '../newest-revision.ts'
import type { IpfsNode } from '../node.ts'
import { dagSize, storedBytes } from '../pins/dag-size.ts'
import { findOverlap } from '../pins/overlap.ts'
import type { Pin } from '../pins/pin-table.ts'
import type { PinProgress, PinToAdd } from '../pins/pins.ts'
import { recheckDags, verifyPin } from '../pins/verify.ts'
import type { Call, Handlers } from './call-server.ts'

type Questions =
  | 'findPins'
  | 'copies'
  | 'ownPins'
  | 'stat'
  | 'askOrigins'
  | 'sizes'
  | 'storedBytes'
  | 'overlap'
  | 'verify'
  | 'recheck'

const PAGE_PINS = 256
/** `stat` has this many first blocks in memory at a time. */
const PARALLEL_READS = 8

export function createChangeHandlers(node: IpfsNode): Handlers<'apply'> {
  /** The calls for one CID take effect in their order, although pinning waits for the disk. */
  const inOrder = pLimit(1)
  return {
    async apply(request, call) {
      const { access, pins, unpins, fetches } = request
      if (access !== undefined) changeAccess(node, access, request.revision)
      updatePermits(node, request)

      const progress: PinProgress = { blocks: 0, bytes: 0 }
      if (fetches.length > 0) call.report(describeProgress(node, fetches, progress))

      // A fetch waits too, because an earlier unpin must not remove its pin.
      const hasPins = pins.length + unpins.length + fetches.length > 0
      call.send({ pinned: hasPins ? await inOrder(() => changePins(node, request, call.signal)) : [] })
      if (fetches.length === 0) return []

      const { clusterId, holderNodes, speculativeBytes, stallMs } = request
      return await node.pins.addMany(
        fetches.map((pin) => toPin(pin, clusterId)),
        { signal: call.signal, holderNodes, speculativeBytes, progress, stallMs },
      )
    },
  }
}

function updatePermits({ access }: IpfsNode, { fetches, holderNodes }: CallRequest<'apply'>): void {
  for (const { cid, visibility, size } of fetches) {
    // Neither a listing nor a report tells the node that a pin is private.
    if (visibility === 'private') access.revokePermit(cid)

    // A member may send a part and stop. Then nobody could tell that this part is no upload. A batch has no sizes.
    const mayNeedPermit = visibility === undefined && size !== undefined && holderNodes.length > 0
    if (mayNeedPermit && !access.mayAskOutsiders(cid, cid)) void access.requestSearch(cid, cid)
  }
}

function changeAccess(
  { access, reprovider, tops }: IpfsNode,
  changes: AccessChanges,
  revision: number | undefined,
): void {
  const { roots, part, isOnHold = false, position } = changes
  if (isOnHold) access.hold()
  access.changeRoots(roots, part, position, revision)
  if (roots.some(({ top }) => top !== undefined)) tops.wake()

  // The pins of a listing are not new, and are announced with all others.
  if (part !== 'changes') return
  for (const { cid, state } of roots) {
    if (isPublicRoot({ state })) reprovider?.announce(cid)
  }
}

/** @returns the copies of the request's `pins`. */
async function changePins(
  { garbage, pins, store }: IpfsNode,
  { clusterId, pins: wanted, unpins, revision }: CallRequest<'apply'>,
  signal: AbortSignal,
): Promise<readonly (CompleteCopy | undefined)[]> {
  let copies: readonly (CompleteCopy | undefined)[] = []
  if (wanted.length > 0) {
    await store.check()
    copies = await pins.addPresent(
      wanted.map((pin) => toPin(pin, clusterId)),
      { isRestoring: !garbage.isAllowed, signal },
    )
  }
  if (unpins.length === 0) return copies

  signal.throwIfAborted()
  await pins.table.change(() => {
    noteRevision(store.db, revision)
    for (const cid of unpins) {
      // An incomplete copy has no pin, but its lease begins now too.
      const pin = pins.table.get(cid)
      if (pin === undefined ? store.size(cid) !== undefined : pin.clusterId === clusterId) pins.remove(cid)
    }
  })
  return copies
}

function describeProgress(node: IpfsNode, fetches: readonly NodePin[], progress: PinProgress): () => CallProgress {
  const single = fetches.length === 1 ? fetches[0] : undefined
  let totalBytes: number | undefined

  return () => {
    const { blocks, bytes, session } = progress
    if (single?.mode === 'recursive' && totalBytes === undefined) {
      statDag(node, single.cid).then(
        ({ has, estimatedBytes = Infinity }) => {
          if (has !== 'nothing') totalBytes = estimatedBytes
        },
        () => {},
      )
    }
    const total = Number.isFinite(totalBytes) && { totalBytes: totalBytes as number }
    return { blocks, bytes, searched: session?.problem || undefined, ...total }
  }
}

export function createQuestionHandlers(node: IpfsNode): Handlers<Questions> {
  const { store, pins } = node
  return {
    findPins: ({ clusterId, cids }) =>
      cids.map((cid) => {
        const pin = findOwn(node, cid, clusterId)
        return pin && { mode: pin.isRecursive ? 'recursive' : 'direct', isOwn: true, isAdoptable: false }
      }),
    async copies({ clusterId, pins: wanted }) {
      await store.check()
      return wanted.map((pin) => findCopy(node, pin, clusterId))
    },
    ownPins: ({ clusterId, after }) => pins.table.page(clusterId, after, PAGE_PINS),
    async stat({ cids, needs }, call) {
      if (needs === 'provenance') return cids.map((cid) => statProvenance(node, cid))
      if (needs === 'pin') return cids.map((cid) => ({ has: pins.table.contains(cid) ? 'all' : 'nothing' }))
      if (needs === 'size') call.report()
      // Members ask about the same missing blocks again and again, so these must cost little.
      const stored = cids.filter((cid) => store.size(cid) !== undefined)
      const stats = await pLimit(PARALLEL_READS).map(stored, (cid) =>
        statDag(node, cid, { needs, signal: call.signal }),
      )
      const byCid = new Map(stored.map((cid, at) => [cid, stats[at]]))
      return cids.map((cid) => byCid.get(cid) ?? { has: 'nothing' })
    },
    askOrigins: ({ pins: wanted }, { signal }) => pins.askOrigins(wanted, signal),
    async sizes({ pins: wanted }, call) {
      call.report()
      const sizes: (number | undefined)[] = []
      for (const pin of wanted.map((each) => toPin(each, ''))) {
        sizes.push(await dagSize(store, pin, call.signal))
      }
      return sizes
    },
    async storedBytes({ pins: wanted }, call) {
      call.report()
      return await pLimit(1).map(wanted, (pin) => storedBytes(store, toPin(pin, ''), call.signal))
    },
    overlap({ cids }, call) {
      call.report()
      return findOverlap(store, cids, call.signal)
    },
    verify: (request, call) => verify(node, request, call),
    async recheck({ cids, sinceMs, maxBytesPerSecond }, call) {
      await store.check()
      call.report()
      await recheckDags(store, cids, { sinceMs, maxBytesPerSecond, signal: call.signal })
    },
  }
}

async function verify(node: IpfsNode, request: CallRequest<'verify'>, call: Call): Promise<CallResult<'verify'>> {
  const { clusterId, mode, sinceMs, maxBytesPerSecond, repairTimeoutMs, bases } = request
  await node.store.check()
  if (findCopy(node, request, clusterId).state === 'missing') {
    return { blocks: 0, repaired: 0, lost: [], copy: { state: 'missing' } }
  }

  const progress = { bytes: 0 }
  const onProgress = ({ bytes }: typeof progress): void => {
    progress.bytes = bytes
  }
  call.report(() => progress)

  const startMs = Date.now()
  const pin = toPin(request, clusterId)
  const options = { sinceMs, maxBytesPerSecond, repairTimeoutMs, bases, onProgress, signal: call.signal }
  const result = await verifyPin(node, pin, options)

  const copy = node.pins.copy(pin)
  // The index has the time of a check only for whole DAGs.
  return { ...result, copy: toCopy(copy && mode === 'direct' ? { ...copy, checkedMs: startMs } : copy) }
}

/** See `IpfsCopies.stat`. */
async function statDag({ store }: IpfsNode, cid: CID, { needs, signal }: StatOptions = {}): Promise<DagStat> {
  const row = store.index.find(cid)
  if (row?.pending !== 0) {
    const block = await store.get(cid)
    return block ? { has: 'root', estimatedBytes: await readDeclaredBytes(cid, block) } : { has: 'nothing' }
  }

  const estimatedBytes = row.dagBytes
  if (estimatedBytes === row.length) return { has: 'all', estimatedBytes, bytes: row.length }
  if (needs !== 'size') return { has: 'all', estimatedBytes }

  const bytes = await dagSize(store, { cid, isRecursive: true }, signal)
  return { has: bytes === undefined ? 'root' : 'all', estimatedBytes, bytes }
}

function statProvenance({ access, store }: IpfsNode, cid: CID): DagStat {
  return { has: store.size(cid) === undefined ? 'nothing' : 'root', provenance: access.provenance(cid) }
}

function findOwn({ pins }: IpfsNode, cid: CID, clusterId: string): Pin | undefined {
  const pin = pins.table.get(cid)
  return pin?.clusterId === clusterId ? pin : undefined
}

function findCopy(node: IpfsNode, { cid, mode }: NodePin, clusterId: string): IpfsCopy {
  const pin = findOwn(node, cid, clusterId)
  if (pin === undefined || (mode === 'recursive' && !pin.isRecursive)) return { state: 'missing' }
  return toCopy(node.pins.copy(pin))
}

function toCopy(copy: CompleteCopy | undefined): IpfsCopy {
  return copy === undefined ? { state: 'damaged' } : { state: 'complete', ...copy }
}

function toPin(
  { cid, mode, mayWeaken, needsReport, keepsIncomplete, origins, size, shardOf }: NodePin,
  clusterId: string,
): PinToAdd {
  return {
    cid,
    isRecursive: mode === 'recursive',
    clusterId,
    mayWeaken,
    needsReport,
    keepsIncomplete,
    origins,
    size,
    shardOf,
  }
}
