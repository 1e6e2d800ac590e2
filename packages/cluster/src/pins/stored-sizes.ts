/**
 * Gives a pin its size before it is written, if that costs little. Otherwise a holder measures the pin later, and the
 * size needs a second write.
 *
 * A single pin asks only the IPFS node of this peer. A list asks all members, because its pins share each call.
 */
import { IDENTITY, RAW } from '@pinset/dag'
import {
  type AbortOptions,
  type Consensus,
  type IpfsConnector,
  type PeerId,
  PIN_MANY_LIMITS,
  type PinRequest,
  type Rpc,
} from '@pinset/interface'
import { waitBriefly } from '@pinset/resources'
import type { CID } from 'multiformats/cid'

import type { IpfsWatch } from '../monitor/ipfs-watch.ts'
import { QuickPoll } from '../privacy/quick-poll.ts'
import { SIZES } from '../rpc/methods.ts'

export interface StoredSizesComponents {
  readonly consensus: Pick<Consensus, 'peers'>
  readonly ipfs: Pick<IpfsConnector, 'hasIndex' | 'sizes'>
  readonly watch: Pick<IpfsWatch, 'error'>
  readonly privateContent: { isOnNoMember(cid: CID): boolean }
  readonly rpc: Pick<Rpc, 'call'>
}

export interface SizedList<Request> {
  readonly requests: readonly Request[]
  /** A member that has the content of all requests with a size. */
  readonly holder: PeerId | undefined
}

interface SizedPin {
  readonly cid: CID
  readonly isDirect: boolean
}

interface Question extends PromiseWithResolvers<number | undefined> {
  readonly request: PinRequest
}

/** For larger content, the second write costs little beside the transfer. */
const MAX_BYTES = 1 << 20
/** A hanging node must not hold up the writes. But on a busy peer, a shorter wait would only add the second write. */
const WAIT_MS = 1_000
const PAUSE_AFTER_FAILURE_MS = 5_000

export class StoredSizes {
  readonly #components: StoredSizesComponents
  readonly #self: PeerId
  readonly #poll = new QuickPoll()
  readonly #questions: Question[] = []
  #isAsking = false
  /** As in `performance.now()`. */
  #pausedUntilMs = 0

  constructor(components: StoredSizesComponents, self: PeerId) {
    this.#components = components
    this.#self = self
  }

  /** Returns a promise only if it asks the IPFS node. Waiting requests share one call. Never fails. */
  complete<Request extends PinRequest>(given: Request): Request | Promise<Request> {
    const request = withInlineSize(given)
    const canAsk = hasWorkingIndex(this.#components) && performance.now() >= this.#pausedUntilMs
    if (!canAsk || !this.#isWorthAsking(request)) return request

    const question = { request, ...Promise.withResolvers<number | undefined>() }
    this.#questions.push(question)
    if (!this.#isAsking) void this.#drain()
    return question.promise.then((found) => (found === undefined ? request : { ...request, bytes: found }))
  }

  /** Takes the requests of one write. Never fails, and leaves out a member that takes more than a second. */
  async completeList<Request extends PinRequest>(
    given: readonly Request[],
    options: AbortOptions = {},
  ): Promise<SizedList<Request>> {
    const inlined = given.map(withInlineSize)
    const open = inlined.filter((request) => this.#isWorthAsking(request))
    if (open.length === 0) return { requests: inlined, holder: undefined }

    const responses = [...(await this.#askMembers(open, options))]
    const sizes = open.map((_, at) => responses.flatMap(([, list]) => list[at] ?? [])[0])
    const found = new Map(open.map((request, at) => [request, sizes[at]]))
    const requests = inlined.map((request) => {
      const bytes = found.get(request)
      return bytes === undefined ? request : { ...request, bytes }
    })

    // The other members fetch each pin with a size from the holder, without asking who has it.
    const sizedCount = requests.filter(({ cid, bytes }) => bytes !== undefined && !isInline(cid)).length
    const hasAll = (list: readonly (number | null)[]): boolean =>
      sizedCount > 0 && list.filter((bytes) => bytes !== null).length === sizedCount
    return { requests, holder: responses.find(([, list]) => hasAll(list))?.[0] }
  }

  #isWorthAsking(request: PinRequest): boolean {
    return mayGetSize(request) && !this.#components.privateContent.isOnNoMember(request.cid)
  }

  #askMembers(
    requests: readonly PinRequest[],
    { signal }: AbortOptions,
  ): Promise<ReadonlyMap<PeerId, readonly (number | null)[]>> {
    const { consensus, rpc } = this.#components
    const pins = requests.map(({ cid, mode }) => ({ cid, isDirect: mode === 'direct' }))
    const members = consensus.peers().membership.members.map(({ peerId }) => peerId)

    return this.#poll.ask(members, (peerId) =>
      peerId === this.#self
        ? measureForMember(this.#components, pins, signal)
        : rpc.call(peerId, SIZES, pins, { signal }),
    )
  }

  async #drain(): Promise<void> {
    this.#isAsking = true
    // The other pins of this turn come first.
    await Promise.resolve()

    while (this.#questions.length > 0) {
      const questions = this.#questions.splice(0, PIN_MANY_LIMITS.maxPins)
      const sizes = await this.#measure(questions.map(({ request }) => request))
      for (const [at, { resolve }] of questions.entries()) resolve(sizes[at])
    }
    this.#isAsking = false
  }

  async #measure(pins: readonly PinRequest[]): Promise<readonly (number | undefined)[]> {
    if (performance.now() < this.#pausedUntilMs) return []

    let sizes: readonly (number | undefined)[] | undefined
    const ask = async (): Promise<void> => {
      sizes = await this.#components.ipfs.sizes(pins, { maxBytes: MAX_BYTES }).catch(() => undefined)
    }
    // The timer of `AbortSignal.timeout` would wake this peer once more for each pin.
    await waitBriefly(ask(), WAIT_MS)

    if (sizes === undefined) this.#pausedUntilMs = performance.now() + PAUSE_AFTER_FAILURE_MS
    return sizes ?? []
  }
}

/** Responds to `SIZES`. */
export async function measureForMember(
  components: Pick<StoredSizesComponents, 'ipfs' | 'watch'>,
  pins: readonly SizedPin[],
  signal: AbortSignal | undefined,
): Promise<readonly (number | null)[]> {
  if (!hasWorkingIndex(components)) return pins.map(() => null)

  const wanted = pins.map(({ cid, isDirect }) => ({ cid, mode: isDirect ? 'direct' : 'recursive' }) as const)
  const sizes = await components.ipfs.sizes(wanted, { maxBytes: MAX_BYTES, signal })
  return sizes.map((bytes) => bytes ?? null)
}

/** A Kubo would read all blocks. */
function hasWorkingIndex({ ipfs, watch }: Pick<StoredSizesComponents, 'ipfs' | 'watch'>): boolean {
  return ipfs.hasIndex && watch.error === null
}

/** A size changes the meaning of `holders`. And a quota must not refuse content that is stored already. */
function mayGetSize({ bytes, holders, owner = '' }: PinRequest): boolean {
  return bytes === undefined && holders === undefined && owner === ''
}

function isInline({ code, multihash }: CID): boolean {
  return multihash.code === IDENTITY && code === RAW
}

function withInlineSize<Request extends PinRequest>(request: Request): Request {
  return mayGetSize(request) && isInline(request.cid) ? { ...request, bytes: request.cid.multihash.size } : request
}
