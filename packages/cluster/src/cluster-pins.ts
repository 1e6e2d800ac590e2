/** Checks requests for pins and content, and passes them on. */
import {
  Adoption,
  checkCid,
  checkListNotEmpty,
  checkPinOptions,
  checkReplication,
  checkReservedOwners,
  clusterVersions,
  type ListConsensus,
  LogReserve,
  pinByCid,
  pinMany,
  undelete,
  unpinAfter,
  validatePinRequest,
  type VersionComponents,
  WriteThrottle,
} from '@pinset/catalog'
import { IDENTITY, RAW } from '@pinset/dag'
import {
  type AbortOptions,
  ADMIN_OWNER,
  type Cluster,
  type ClusterPins,
  type ClusterVersions,
  type Consensus,
  DEFAULT_FACTOR,
  type GateOptions,
  type GlobalPinInfo,
  IncompleteDagError,
  InvalidRequestError,
  type Member,
  type PinLog,
  type PinRequest,
  QUOTA_REFUSALS,
  QuotaExceededError,
  RefusedError,
  type RpcMethod,
  type StoredContent,
} from '@pinset/interface'
import { askMembers, askStat, explainNoLeader, type MemberResponse } from '@pinset/members'
import { bytesText, countText, isReservedOwner, nameOf, parseCid, usageText } from '@pinset/model'
import { withMissingPaths } from '@pinset/placement'

import { COLLECT_GARBAGE, RECOVER, VERIFY_STORE } from './calls.ts'
import type { ClusterComponents, ClusterInit } from './components.ts'
import { retryPins } from './pins/retry-pins.ts'
import { withoutShards } from './pins/visible-pins.ts'
import { compareMembers } from './status/agreement.ts'
import { summarizeCopies } from './status/count-copies.ts'
import { listStatuses } from './status/pin-status.ts'

type Versions = ClusterVersions & Pick<Cluster, 'undelete'>
type Selection = AbortOptions & { readonly local?: boolean | undefined }

const ROUTING_CHECK_MS = 1_000

export function clusterPins(components: ClusterComponents, init: ClusterInit): ClusterPins & Versions {
  const { consensus } = components
  const selectMembers = ({ local = false }: Selection): readonly Member[] =>
    consensus.peers().membership.members.filter(({ peerId }) => !local || peerId === init.peerId)

  const statusAll: ClusterPins['statusAll'] = (filter = {}) => listStatuses(components, filter, selectMembers(filter))
  const status: ClusterPins['status'] = async (cid, options) => {
    for await (const found of statusAll({ ...options, cids: [cid] })) {
      const info = await confirmRouting(components, found, options)
      return options?.missingPaths === true ? await withMissingPaths(components, info, options) : info
    }
    throw new Error('the status of this CID is missing')
  }

  /** Asks all members, or only this peer. If one fails, its response is `none` with the error. */
  const askAll = async <Request, Reply>(
    method: RpcMethod<Request, Reply>,
    request: Request,
    none: Reply,
    options: Selection = {},
  ): Promise<readonly (Reply & Omit<MemberResponse<Reply>, 'response'>)[]> => {
    const responses = await askMembers(components.rpc, selectMembers(options), method, request, options)
    return responses.map(({ response, ...member }) => ({ ...(response ?? none), ...member }))
  }

  return {
    ...createWrites(components, init),
    find: (cids, options) => consensus.find(cids, options),
    state: async (options) => withoutShards(await consensus.state(options)),
    status,
    statusAll,
    async recover(cid, options) {
      // The status shows which members could not be asked.
      await askAll(RECOVER, cid, null, options)
      return await status(cid, options)
    },
    async retry(cids, options) {
      for (const cid of cids) checkCid(cid)
      return await retryPins(components, selectMembers({}), cids, options)
    },
    content: guardContent(components),
    collectGarbage: (options) => askAll(COLLECT_GARBAGE, null, { blocks: 0, cids: [], freedBytes: null }, options),
    verifyContent: (cids, options) =>
      askAll(VERIFY_STORE, cids, { blocks: 0, repaired: 0, lost: [], missing: 0 }, options),
    copies: (options) => summarizeCopies(components, options),
    verify: (options) => compareMembers(components, options),
  }
}

/** A new pin has no size yet, also if a member stores its content. Then it needs no routing. */
async function confirmRouting(
  { rpc }: ClusterComponents,
  info: GlobalPinInfo,
  { signal }: AbortOptions = {},
): Promise<GlobalPinInfo> {
  const { needsRouting = false, ...rest } = info
  if (!needsRouting || info.peers.some(({ errorCode }) => errorCode !== undefined)) return info

  const options = { timeoutMs: ROUTING_CHECK_MS, signal }
  const running = info.peers.filter(({ status }) => status !== 'cluster_error')
  const responses = await Promise.all(running.map(({ peerId }) => askStat(rpc, peerId, [info.cid], options)))
  return responses.some(({ results }) => results.some(({ has }) => has !== 'nothing')) ? rest : info
}

/** The content of the IPFS node. No gateway is asked for a path below a private CID. */
function guardContent({ content, ipfs, privateContent }: ClusterComponents): ClusterPins['content'] {
  const mayLeave = async (path: string, options: AbortOptions = {}): Promise<boolean> => {
    const [root = ''] = path.replace(/^\/?(?:ipfs|ipld):?\/+/u, '').split('/')
    const [result = false] = await privateContent.mayLeave([parseCid(root)], options).catch(explainNoLeader)
    return result
  }

  return {
    open: (root, options) => content.open(root, options),
    blocks: (cids, options) => content.blocks(cids, options),
    has: (cids, options) => content.has(cids, options),
    async resolve(given, options) {
      const path = /^\/?ipns\b/u.test(given) ? (await ipfs.resolveName(given, options)).path : given
      const hidesOrigins = Boolean(options?.origins?.length) && !(await mayLeave(path, options))
      const allowed = hidesOrigins ? { ...options, origins: [] } : options
      return (await content.resolvePastNode(path, allowed)) ?? (await ipfs.resolve(path, allowed))
    },
  }
}

type Write = 'setReplication' | 'setDefaultVisibility' | 'checkPinOptions' | 'pin' | 'pinMany' | 'unpin'

function createWrites(
  components: ClusterComponents,
  init: ClusterInit,
): Pick<ClusterPins, Write | 'createImportStream'> & Versions {
  const { consensus, counters, gate } = components
  const reserve = new LogReserve(components, init.peerId)
  const throttle = new WriteThrottle(components)
  /** True while a list is compared with the pinset. This needs much memory, so the peer refuses a second one. */
  let isComparing = false

  const versions: VersionComponents = {
    ...components,
    retentions: new Map(),
    async record(given, options) {
      if (isReservedOwner(given.owner)) await checkReservedOwners(consensus, [given], options)
      const checked = validatePinRequest(given, options.keepsExpiry === true ? 0 : undefined)
      const pause = options.isFeature === true ? undefined : throttle.admit(1, options)
      if (pause !== undefined) await pause

      const valid = options.isUpload === true ? await withSize(components, checked, options) : withInlineSize(checked)
      if (!reserve.hasRoom()) await reserve.check(options)

      const isHere = options.isUpload === true && options.shards === undefined
      const writing = isHere ? { ...options, holder: options.holder ?? init.peerId } : options
      const isLocalUpload = isHere && options.holder === undefined
      const placed = isLocalUpload ? await components.pool.storedPins.placeUpload(valid, options) : valid
      const written = await counters.write(logWholeOrSharded(components, placed, writing))
      if (written.outcome.kind === 'refused') await throwIfOverQuota(consensus, valid, written.outcome.reason, options)
      return written
    },
  }

  return {
    ...clusterVersions(versions),
    undelete: (target, options) => undelete({ ...components, versions }, target, options),
    async setReplication(factors, options) {
      checkReplication(factors)
      if (factors.min === DEFAULT_FACTOR || factors.max === DEFAULT_FACTOR) {
        throw new InvalidRequestError('the replication factors must be from 1, or -1 for all peers')
      }
      checkEnoughPeers(consensus, factors.min, { countsAway: false })
      return await consensus.logDefaults({ replication: factors }, options)
    },
    setDefaultVisibility: (visibility, options) => consensus.logDefaults({ visibility }, options),
    checkPinOptions(options) {
      checkPinOptions(options)
      checkEnoughPeers(consensus, options.replicationFactorMin)
    },
    pin: (request, options) => pinByCid(versions, request, options),
    async *pinMany(requests, options = {}) {
      const writer: ListConsensus = {
        find: (...query) => consensus.find(...query),
        waitForSync: (...query) => consensus.waitForSync(...query),
        waitForRevision: (...query) => consensus.waitForRevision(...query),
        logPins: async (pins, writing) => {
          await checkReservedOwners(consensus, pins, options)
          await checkListNotEmpty(components, pins, writing)
          await throttle.admit(pins.length, options)
          await reserve.check(options)
          // An adoption has found its holders already.
          const placer = options.adopt === true ? undefined : components.pool.storedPins
          return await counters.write(gate.logPins(pins.map(withInlineSize), writing, placer))
        },
        logUnpins: (...operation) => counters.write(consensus.logUnpins(...operation)),
        state: async (...query) => withoutShards(await consensus.state(...query)),
        status: () => consensus.status(),
      }

      const list = pinMany(writer, requests, options, options.adopt === true ? new Adoption(components) : undefined)
      if (options.replace !== true && options.dryRun !== true) return yield* list

      if (isComparing) {
        throw new RefusedError('another list is compared with the pinset now; try again when it has ended')
      }
      isComparing = true
      try {
        yield* list
      } finally {
        isComparing = false
      }
    },
    async unpin(cid, options) {
      checkCid(cid)
      if (options?.successor === undefined) return await counters.write(consensus.logUnpin(cid, options))

      checkCid(options.successor)
      return await counters.write(unpinAfter(consensus, cid, options.successor, options))
    },
    createImportStream: (entries, options) => components.pool.importEntries(entries, options),
  }
}

/** Writes a request. If its copies fit only as shards, this cuts the stored content and writes again. */
async function logWholeOrSharded(
  { gate, pool }: ClusterComponents,
  request: PinRequest,
  options: GateOptions,
): ReturnType<PinLog['logPin']> {
  try {
    return await gate.logPin(request, options, pool.storedPins)
  } catch (refusal) {
    if (!(refusal instanceof RefusedError) || options.shards !== undefined) throw refusal

    const plan = await pool.planAgain(request, options).catch(() => undefined)
    if (plan === undefined) throw refusal
    if (plan === 'placed') return await gate.logPin(request, options, pool.storedPins)

    const write = ({ shards, holder, isPlanned, ...placed }: StoredContent): ReturnType<PinLog['logPin']> =>
      gate.logPin({ ...request, ...placed }, { ...options, holder, isPlanned, shards })

    return await pool.withPlacement(request, write, options).catch((err: unknown) => {
      throw err instanceof IncompleteDagError ? refusal : err
    })
  }
}

/**
 * Gives an upload its size, so the quota and the allocator can count it at once. The IPFS node measures it, because an
 * upload may consist of blocks that came earlier, and its root may declare any size.
 */
async function withSize(
  { consensus, ipfs }: ClusterComponents,
  request: PinRequest,
  { signal }: AbortOptions = {},
): Promise<PinRequest> {
  if (request.bytes !== undefined) return request

  const [present] = (await consensus.find([request.cid], { signal })).records
  const known = present?.pin.mode === request.mode ? present.pin.bytes : undefined
  // Without a size, the pin is like one from outside: its holders measure it.
  const bytes = known ?? (await ipfs.sizes([request], { signal }).catch(() => []))[0]
  return bytes === undefined ? request : { ...request, bytes }
}

/** Saves the report of a CID that contains its bytes. But a size would change the meaning of holders and of a quota. */
function withInlineSize<Request extends PinRequest>(request: Request): Request {
  const { cid, bytes, holders, owner = ADMIN_OWNER } = request
  if (cid.multihash.code !== IDENTITY || cid.code !== RAW) return request
  return bytes === undefined && holders === undefined && owner === ADMIN_OWNER
    ? { ...request, bytes: cid.multihash.size }
    : request
}

/**
 * Explains with figures why a quota has refused a pin.
 *
 * @param reason - of a refused outcome.
 * @throws {QuotaExceededError} when a quota has caused the refusal.
 */
async function throwIfOverQuota(
  consensus: Pick<Consensus, 'state'>,
  { cid, owner = ADMIN_OWNER, bytes }: PinRequest,
  reason: string,
  { signal }: AbortOptions = {},
): Promise<void> {
  if (reason !== QUOTA_REFUSALS.pins && reason !== QUOTA_REFUSALS.bytes) return

  let message: string
  try {
    await using view = await consensus.state({ signal })
    const size = bytes ?? (await view.find([cid])).at(0)?.pin.bytes
    const option = reason === QUOTA_REFUSALS.pins ? '--max-pins' : '--max-bytes'
    message =
      `${cid.toString()}${size === undefined ? '' : ` (${bytesText(size)})`} does not fit into the quota of ${owner}, who uses ${usageText(await view.usage(owner))}. ` +
      `Remove pins or old versions, or ask an administrator to raise the quota with \`pinset users set NAME ${option}\``
  } catch {
    // The refusal is certain. A failed read must not turn it into an unknown outcome.
    message = `${cid.toString()} was not pinned: ${reason}`
  }
  throw new QuotaExceededError(message)
}

/** @param countsAway - false: leave out the peers that may be away, as the allocator does. */
function checkEnoughPeers(consensus: Consensus, needed: number, { countsAway = true } = {}): void {
  const { members } = consensus.peers().membership
  const away = countsAway ? [] : members.filter(({ mayBeAway }) => mayBeAway)
  const count = members.length - away.length
  if (needed <= count) return

  const reason = away.length === 0 ? '' : ` for these copies (${away.map(nameOf).join(', ')} may be away for long)`
  throw new RefusedError(
    `the cluster has only ${countText(count, 'peer')}${reason}, so nothing could be pinned on ${needed}; choose a smaller number, or add peers first`,
  )
}
