/** Checks requests for pins and content, and passes them on. */
import {
  type AbortOptions,
  type ClusterPins,
  type Committed,
  type Consensus,
  InvalidRequestError,
  type Member,
  type PeerId,
  type PinOutcome,
  type PinRequest,
  RefusedError,
  type RpcMethod,
  type PinWriteOptions,
  type Lease,
} from '@pinset/interface'
import { entriesFromSource, ownedBy } from '@pinset/model'
import { raceSignal } from 'race-signal'

import type { ClusterComponents, ClusterInit } from './components.ts'
import { compareMembers } from './monitor/agreement.ts'
import { Adoption } from './pins/adoption.ts'
import { LogReserve } from './pins/log-reserve.ts'
import { explainNoLeader, logPinAgain } from './pins/pin-again.ts'
import { pinMany } from './pins/pin-many.ts'
import { throwIfOverQuota } from './pins/quota-refusal.ts'
import { withSize } from './pins/upload-size.ts'
import { checkCid, checkPinOptions, checkReplication, validatePinRequest } from './pins/validate-pin.ts'
import type { Verdict } from './privacy/private-content.ts'
import { askMembers } from './rpc/ask-members.ts'
import { COLLECT_GARBAGE, RECOVER, VERIFY } from './rpc/methods.ts'
import { summarizeCopies } from './status/count-copies.ts'
import type { PinStatusReader } from './status/pin-status.ts'
import { unpinAfter } from './versions/cluster-versions.ts'

export function clusterPins(components: ClusterComponents, init: ClusterInit, statuses: PinStatusReader): ClusterPins {
  const { consensus, counters, ipfs, tracker } = components
  const reserve = new LogReserve(components, init.peerId)
  /** True while a list is compared with the pinset. This needs much memory, so the peer refuses a second one. */
  let isComparing = false
  return {
    async setReplication(factors, options) {
      checkReplication(factors)
      if (factors.min === 0 || factors.max === 0)
        throw new InvalidRequestError('the replication factors must be from 1, or -1 for all peers')
      checkEnoughPeers(consensus, factors.min, (member) => !member.mayBeAway)
      return await consensus.changeSettings({ kind: 'set-replication', replication: factors }, options)
    },
    setDefaultVisibility: (visibility, options) =>
      consensus.changeSettings({ kind: 'set-visibility', visibility }, options),
    checkPinOptions(options) {
      checkPinOptions(options)
      checkEnoughPeers(consensus, options.replicationFactorMin)
    },
    async pin(given, options) {
      const valid = await withSize(components, validatePinRequest(given), options)
      await reserve.check(options)
      const written = await counters.write(logPin(components, valid, options))
      if (written.outcome.kind === 'refused') await throwIfOverQuota(consensus, valid, written.outcome.reason, options)
      return written
    },
    async *pinMany(requests, options = {}) {
      const writer: Pick<Consensus, 'find' | 'logPins' | 'logUnpins' | 'state' | 'status'> = {
        find: (...query) => consensus.find(...query),
        logPins: async (pins, writing) => {
          await reserve.check(options)
          const decided = withVisibility(components, pins, writing)
          return await counters.write(decided.then((all) => consensus.logPins(all.requests, writing)))
        },
        logUnpins: (...operation) => counters.write(consensus.logUnpins(...operation)),
        state: (...query) => consensus.state(...query),
        status: () => consensus.status(),
      }
      const list = pinMany(writer, requests, options, options.adopt === true ? new Adoption(components) : undefined)
      if (options.replace !== true && options.dryRun !== true) return yield* list
      if (isComparing)
        throw new RefusedError('another list is compared with the pinset now; try again when it has ended')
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
    find: (cids, options) => consensus.find(cids, options),
    state: (options) => consensus.state(options),
    status: (cid, options) => statuses.one(cid, options),
    statusAll: (filter) => statuses.all(filter),
    async recover(cid, options) {
      // The status shows which members could not be asked.
      await askAll(components, init, RECOVER, cid, null, options)
      return await statuses.one(cid, options)
    },

    async *createImportStream(entries, options = {}) {
      let own: AsyncDisposable | undefined
      const { onProtected = (protection) => (own = protection) } = options
      const onLease = (lease: Lease): void => onProtected({ [Symbol.asyncDispose]: tracker.uploads.begin(lease) })
      try {
        yield* ipfs.add(entriesFromSource(entries), { ...options, onLease })
      } finally {
        await own?.[Symbol.asyncDispose]()
      }
    },
    content: ipfs,
    collectGarbage: (options) =>
      askAll(components, init, COLLECT_GARBAGE, null, { blocks: 0, cids: [], freedBytes: null }, options),
    verifyContent: (cids, options) =>
      askAll(components, init, VERIFY, cids, { blocks: 0, repaired: 0, lost: [], missing: 0 }, options),
    copies: (options) => summarizeCopies(components, statuses, options),
    verify: (options) => compareMembers(components, options),
  }
}

async function logPin(
  components: ClusterComponents,
  given: PinRequest,
  options: PinWriteOptions = {},
): Promise<Committed<PinOutcome>> {
  const { consensus, tracker } = components
  const { requests, verdicts } = await withVisibility(components, [given], options)
  const request = requests[0] ?? given
  if (options.isUpload !== true) return await logPinAgain(consensus, request, options, verdicts?.[0] === 'foreign')
  // The upload needs the outcome, also if its client has left.
  const { signal, ...rest } = options
  signal?.throwIfAborted()
  const writing = consensus.logPin(request, rest)
  tracker.uploads.addWrite(request.cid, writing)
  return await raceSignal(writing, signal)
}

/**
 * Sets `private` in requests without a visibility, if they are for private content or for a new upload that is private by default.
 *
 * @returns also the verdicts for these requests, unless they are uploads.
 */
async function withVisibility(
  { consensus, privateContent }: ClusterComponents,
  requests: readonly PinRequest[],
  { isUpload = false, signal }: Pick<PinWriteOptions, 'isUpload' | 'signal'> = {},
): Promise<{ readonly requests: readonly PinRequest[]; readonly verdicts?: readonly Verdict[] | undefined }> {
  const open = requests.filter(({ visibility }) => visibility === undefined)
  if (open.length === 0) return { requests }
  const cids = open.map(({ cid }) => cid)
  let arePrivate: readonly boolean[]
  const verdicts = isUpload ? undefined : await privateContent.check(cids, { signal }).catch(explainNoLeader)
  if (verdicts !== undefined) arePrivate = verdicts.map((verdict) => verdict === 'private')
  else if (consensus.status().visibility === 'public') return { requests }
  else {
    const { records } = await consensus.find(cids, { signal })
    arePrivate = open.map(({ owner = '' }, at) => ownedBy(records[at], owner) === undefined)
  }
  const chosen = new Set(open.filter((_, at) => arePrivate[at]))
  const decided = requests.map((each): PinRequest => (chosen.has(each) ? { ...each, visibility: 'private' } : each))
  return { requests: decided, verdicts }
}

function checkEnoughPeers(
  consensus: Consensus,
  needed: number,
  counts: (member: Member) => boolean = () => true,
): void {
  const { members } = consensus.peers().membership
  const { length } = members.filter(counts)
  if (needed <= length) return
  const peers = `${length} ${length === 1 ? 'peer' : 'peers'}${length < members.length ? ' with a vote' : ''}`
  throw new RefusedError(
    `the cluster has only ${peers}, so nothing could be pinned on ${needed}; choose a smaller number, or add peers first`,
  )
}

/** Asks all members, or only this peer. If one fails, its response is `none` with the error. */
async function askAll<Request, Reply>(
  { consensus, rpc }: ClusterComponents,
  { peerId: self }: ClusterInit,
  method: RpcMethod<Request, Reply>,
  request: Request,
  none: Reply,
  { local = false, signal }: AbortOptions & { readonly local?: boolean } = {},
): Promise<readonly (Reply & { readonly peerId: PeerId; readonly peerName: string; readonly error: string })[]> {
  const members = consensus.peers().membership.members.filter(({ peerId }) => !local || peerId === self)
  const responses = await askMembers(rpc, members, method, request, { signal })
  return responses.map(({ response, ...member }) => ({ ...(response ?? none), ...member }))
}
