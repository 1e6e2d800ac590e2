/**
 * The take-over of pins that the IPFS nodes of the members have already. An import does three steps for each group of
 * pins:
 *
 * 1. It asks all members which pins their nodes have. These peers get the allocations.
 * 2. It records the pins.
 * 3. It lets the members adopt the unnamed pins of their Kubos. See `adopted-pins.ts` in `@pinset/ipfs-connector`.
 *
 * If an import stops between two steps, no Kubo loses a pin. A repeated import does all steps again, also for pins that
 * are recorded.
 */
import { blockLinks, RAW } from '@pinset/dag'
import {
  type AbortOptions,
  ADMIN_OWNER,
  type AdoptionReport,
  ALL_PEERS,
  type Consensus,
  type DagReader,
  IpfsError,
  type ListedPin,
  type Member,
  type PeerId,
  type Pin,
  type PinRequest,
  type Rpc,
} from '@pinset/interface'
import {
  askStat,
  askStatus,
  MAX_CIDS_PER_REQUEST,
  type CopyStatus,
  failureText,
  type MemberResults,
} from '@pinset/members'
import { nameOf, splitList, sumBy } from '@pinset/model'
import { declareCall, field } from '@pinset/protocol'
import { CID } from 'multiformats/cid'
import * as z from 'zod'

/** Kubo needs two requests for each CID that it has not pinned. */
const SLOW = { timeoutMs: 60_000 }
const SIZE_TIMEOUT_MS = 30_000

const cids = field.list(field.jsonCid, MAX_CIDS_PER_REQUEST)

/** See `PinTracker.adopt`. Returns the adopted CIDs. */
const ADOPT = declareCall('tracker.adopt', z.object({ cids, minRevision: field.int() }), cids, SLOW)

export const NO_ADOPTION: AdoptionReport = { adopted: 0, surplus: 0, absent: 0, copies: 0, bytes: 0, unmeasured: 0 }

export function sumOfReports(a: AdoptionReport, b: AdoptionReport): AdoptionReport {
  const names = Object.keys(NO_ADOPTION) as (keyof AdoptionReport)[]
  const sums = names.map((name) => [name, Math.min(a[name] + b[name], Number.MAX_SAFE_INTEGER)])
  return Object.fromEntries(sums) as AdoptionReport
}

/** A request of a list, and the members whose IPFS nodes have its pin. */
export interface Surveyed {
  readonly request: ListedPin
  readonly holders: readonly PeerId[]
  /** The members whose pins have no name and the mode of the request. */
  readonly unnamed: readonly PeerId[]
}

export interface AdoptionComponents {
  readonly consensus: Pick<Consensus, 'find' | 'peers' | 'status'>
  readonly content: { openStored(root: CID, options: AbortOptions): Promise<DagReader> }
  readonly rpc: Pick<Rpc, 'call'>
}

/**
 * The steps on the peer that reads the list. Each throws an `IpfsError` when a member or its IPFS node does not
 * respond.
 */
export class Adoption {
  readonly #components: AdoptionComponents

  constructor(components: AdoptionComponents) {
    this.#components = components
  }

  /** Step 1: asks all members which of these pins their nodes have. Returns one result for each request, in order. */
  async survey(requests: readonly PinRequest[], options: AbortOptions): Promise<readonly Surveyed[]> {
    const members = this.#members
    const all = requests.map(({ cid }) => cid)
    const question = { ...SLOW, isRecordEnough: true, withNodePins: true, signal: options.signal }
    const statuses = await Promise.all(
      members.map(async (member) =>
        requireAll(member, await askStatus(this.#components.rpc, member.peerId, all, question)),
      ),
    )

    return requests.map((request, at) => {
      const where = (test: (pin: NonNullable<CopyStatus['nodePin']>) => boolean): PeerId[] =>
        members.flatMap(({ peerId }, member) => {
          const pin = statuses[member]?.[at]?.nodePin
          return pin && test(pin) ? peerId : []
        })
      return {
        request,
        holders: where((pin) => pin.mode === 'recursive' || request.mode === 'direct'),
        unnamed: where((pin) => pin.isAdoptable && pin.mode === request.mode),
      }
    })
  }

  /**
   * A request for each shard that a Kubo has pinned, with as many copies as there are. Their index is the last, so a
   * repeated import still finds the rest.
   *
   * @returns undefined if no member has pinned the content or its index.
   */
  async findShards<Request extends ListedPin>(
    whole: Request,
    options: AbortOptions,
  ): Promise<readonly Request[] | undefined> {
    const part = { ...whole, name: `shard of ${whole.cid.toString()}`, owner: ADMIN_OWNER, userAllocations: [] }
    const index = { ...part, cid: whole.shardIndex ?? whole.cid, mode: 'direct' as const }
    const [holder, ofWhole] = (await this.survey([index, whole], options)).map(({ holders }) => holders[0])
    if (holder === undefined) return ofWhole === undefined ? undefined : []

    using reader = await this.#components.content.openStored(index.cid, options)
    const links = blockLinks(index.cid, await reader.getBlock(index.cid))
    // IPFS Cluster lists the index as a direct pin, but may have pinned it recursively.
    const recursive = [...links, index.cid].map((cid) => ({ ...part, cid }))
    const surveyed = await this.survey(recursive.toSpliced(-1, 0, index), options)
    return surveyed.flatMap(({ request, holders, unnamed }) =>
      unnamed.length === 0
        ? []
        : { ...part, ...request, replicationFactorMin: 1, replicationFactorMax: holders.length },
    )
  }

  /**
   * Step 3: lets the members adopt their unnamed pins. Returns how many they have adopted, and which copies move.
   *
   * @param minRevision - the pinset has the requests at this revision.
   */
  async adopt(surveyed: readonly Surveyed[], minRevision: number, options: AbortOptions): Promise<AdoptionReport> {
    const adopted = await Promise.all(
      this.#members.map((member) => {
        const own = surveyed.flatMap(({ request, unnamed }) => (unnamed.includes(member.peerId) ? request.cid : []))
        return this.#adoptOn(member, own, minRevision, options)
      }),
    )
    return { ...(await this.report(surveyed, minRevision, options)), adopted: adopted.flat().length }
  }

  /** Counts the copies that move. For pins that are not in the pinset at `minRevision`, this is a forecast. */
  async report(surveyed: readonly Surveyed[], minRevision: number, options: AbortOptions): Promise<AdoptionReport> {
    const all = surveyed.map(({ request }) => request.cid)
    const { records } = await this.#components.consensus.find(all, { ...options, minRevision })
    const moves = surveyed.map((each, at) => ({ ...each, ...this.#countMoves(each, records[at]?.pin) }))
    const fetched = moves.filter(({ copies }) => copies > 0)
    const sizes = await this.#estimateSizes(fetched, options)

    const sum = (count: (move: (typeof moves)[number]) => number): number => sumBy(moves, count)
    return {
      adopted: sum(({ unnamed }) => unnamed.length),
      surplus: sum(({ surplus }) => surplus),
      absent: sum(({ holders, request }) => Number(holders.length === 0 && request.shardIndex === undefined)),
      copies: sum(({ copies }) => copies),
      bytes: sum(({ copies, request }) => copies * (sizes.get(request) ?? 0)),
      unmeasured: sum(({ copies, request }) => (sizes.has(request) ? 0 : copies)),
    }
  }

  get #members(): readonly Member[] {
    return this.#components.consensus.peers().membership.members
  }

  /** The forecast follows the rule of `allocate`: a pin with too few holders gets as many as its largest factor. */
  #countMoves({ request, holders, unnamed }: Surveyed, pin: Pin | undefined): { copies: number; surplus: number } {
    if (pin !== undefined && pin.placement.kind === 'peers') {
      const { peers } = pin.placement
      return {
        copies: peers.filter((peerId) => !holders.includes(peerId)).length,
        surplus: unnamed.filter((peerId) => !peers.includes(peerId)).length,
      }
    }

    const { replication } = this.#components.consensus.status()
    const { replicationFactorMin, replicationFactorMax } = pin ?? request
    const min = replicationFactorMin || replication.min
    const max = replicationFactorMax || replication.max

    const everybody = this.#members.length
    if (max === ALL_PEERS) return { copies: everybody - holders.length, surplus: 0 }
    if (holders.length < min) return { copies: Math.max(0, Math.min(max, everybody) - holders.length), surplus: 0 }
    return { copies: 0, surplus: Math.min(Math.max(0, holders.length - max), unnamed.length) }
  }

  async #estimateSizes(
    surveyed: readonly Surveyed[],
    { signal }: AbortOptions,
  ): Promise<ReadonlyMap<PinRequest, number>> {
    const sizes = new Map<PinRequest, number>()
    // The first block of UnixFS declares the size. To measure it, Kubo reads all blocks.
    for (const needs of ['root', 'size'] as const) {
      const open = surveyed.filter(({ request }) => !sizes.has(request))
      for (const [holder, ofHolder] of Map.groupBy(open, ({ holders }) => holders[0])) {
        if (holder === undefined) continue

        // As a raw block, the content of a direct pin has no links.
        const roots = ofHolder.map(({ request: { cid, mode } }) =>
          mode === 'direct' ? CID.createV1(RAW, cid.multihash) : cid,
        )
        const { results } = await askStat(this.#components.rpc, holder, roots, {
          needs,
          timeoutMs: SIZE_TIMEOUT_MS,
          signal,
        })
        for (const [at, { request }] of ofHolder.entries()) {
          const bytes = results[at]?.bytes ?? results[at]?.estimatedBytes
          if (bytes !== undefined) sizes.set(request, bytes)
        }
      }
    }
    return sizes
  }

  async #adoptOn(
    member: Member,
    all: readonly CID[],
    minRevision: number,
    { signal }: AbortOptions,
  ): Promise<readonly CID[]> {
    const adopted: CID[] = []
    try {
      for (const part of splitList(all, MAX_CIDS_PER_REQUEST)) {
        adopted.push(
          ...(await this.#components.rpc.call(member.peerId, ADOPT, { cids: part, minRevision }, { signal })),
        )
      }
    } catch (cause) {
      signal?.throwIfAborted()
      throw memberHasFailed(member, cause)
    }
    return adopted
  }
}

/**
 * Responds to the peer that reads the list.
 *
 * @returns the function that stops this.
 */
export function handleAdoption(components: {
  readonly rpc: Pick<Rpc, 'handle'>
  readonly tracker: { adopt(cids: readonly CID[], minRevision: number, signal: AbortSignal): Promise<readonly CID[]> }
}): () => void {
  const { rpc, tracker } = components
  return rpc.handle(ADOPT, ({ cids: all, minRevision }, { signal }) => tracker.adopt(all, minRevision, signal))
}

function requireAll(member: Member, { results, error }: MemberResults<CopyStatus>): readonly CopyStatus[] {
  if (error !== undefined) throw memberHasFailed(member, error)
  return results
}

function memberHasFailed(member: Member, cause: unknown): IpfsError {
  return new IpfsError(
    `a take-over needs all peers and their IPFS nodes, but ${nameOf(member)} has failed: ${failureText(cause, member)}; repair or remove this peer, then repeat the import`,
    { cause },
  )
}
