/** Reads pins, their status and their content, and lets the members repair them. */
import { checkCid } from '@pinset/catalog'
import type { AbortOptions, ClusterPins, GlobalPinInfo, Member, RpcMethod } from '@pinset/interface'
import { askMembers, askStat, explainNoLeader, type MemberResponse } from '@pinset/members'
import { parseCid } from '@pinset/model'
import { withMissingPaths } from '@pinset/placement'

import { COLLECT_GARBAGE, RECOVER, VERIFY_STORE } from './calls.ts'
import type { Write } from './cluster-writes.ts'
import type { ClusterComponents, ClusterInit } from './components.ts'
import { retryPins } from './pins/retry-pins.ts'
import { withoutShards } from './pins/visible-pins.ts'
import { compareMembers } from './status/agreement.ts'
import { summarizeCopies } from './status/count-copies.ts'
import { listStatuses } from './status/pin-status.ts'

type PinsComponents = Pick<
  ClusterComponents,
  'consensus' | 'content' | 'ipfs' | 'logger' | 'privateContent' | 'reports' | 'rpc' | 'watch'
>
type Selection = AbortOptions & { readonly local?: boolean | undefined }

const ROUTING_CHECK_MS = 1_000

export function clusterPins(components: PinsComponents, init: ClusterInit): Omit<ClusterPins, Write> {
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
  { rpc }: PinsComponents,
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
function guardContent({ content, ipfs, privateContent }: PinsComponents): ClusterPins['content'] {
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
