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
import { SIZES, SMALL_PIN_BYTES } from '../rpc/methods.ts'

export interface StoredSizesComponents {
  readonly consensus: Pick<Consensus, 'state' | 'status'>
  readonly ipfs: Pick<IpfsConnector, 'policy' | 'sizes'>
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

interface Found {
  readonly request: PinRequest
  readonly bytes: number
  readonly holders: readonly PeerId[]
}

interface Question extends PromiseWithResolvers<number | undefined> {
  readonly request: PinRequest
}

/** A hanging node must not hold up the writes. But on a busy peer, a shorter wait would only add the second write. */
const WAIT_MS = 1_000
/** Several writes run at the same time, so the free quota must hold this many of them. */
const QUOTA_MARGIN = 8
const PAUSE_AFTER_FAILURE_MS = 5_000

export class StoredSizes {
  readonly #components: StoredSizesComponents
  readonly #self: PeerId
  readonly #poll = new QuickPoll()
  readonly #questions: Question[] = []
  #isAsking = false
  #quotaReads = 0
  /** As in `performance.now()`. */
  #pausedUntilMs = 0

  constructor(components: StoredSizesComponents, self: PeerId) {
    this.#components = components
    this.#self = self
  }

  /**
   * Returns the request, with its size if that is cheap to find. The result is a promise only if the IPFS node is
   * asked. Waiting requests share one call. Never fails.
   */
  complete<Request extends PinRequest>(given: Request): Request | Promise<Request> {
    const request = withInlineSize(given)
    const canAsk = hasWorkingIndex(this.#components) && performance.now() >= this.#pausedUntilMs
    if (!canAsk || !this.#isWorthAsking(request)) return request

    const question = { request, ...Promise.withResolvers<number | undefined>() }
    this.#questions.push(question)
    if (!this.#isAsking) void this.#drain()
    return question.promise.then((found) => (found === undefined ? request : { ...request, bytes: found }))
  }

  /**
   * Returns the requests of one write, with the sizes that the members report within a second.
   *
   * @throws the errors of `Consensus.state`, when the quotas cannot be read.
   */
  async completeList<Request extends PinRequest>(
    given: readonly Request[],
    options: AbortOptions = {},
  ): Promise<SizedList<Request>> {
    const inlined = given.map(withInlineSize)
    const open = inlined.filter((request) => this.#isWorthAsking(request))
    if (open.length === 0) return { requests: inlined, holder: undefined }

    const responses = [...(await this.#askMembers(open, options))]
    const found = open.flatMap((request, at): Found | [] => {
      const [bytes, ...others] = new Set(responses.flatMap(([, sizes]) => sizes[at] ?? []))
      const holders = responses.flatMap(([peerId, sizes]) => (sizes[at] === bytes ? peerId : []))
      // Nobody measures a pin with a size again, so a doubtful size does not count.
      return bytes === undefined || others.length > 0 || bytes > SMALL_PIN_BYTES ? [] : { request, bytes, holders }
    })
    const fitting = await this.#selectWithinQuotas(found, options)

    const sizes = new Map(fitting.map(({ request, bytes }) => [request, bytes]))
    const requests = inlined.map((request) =>
      sizes.has(request) ? { ...request, bytes: sizes.get(request) } : request,
    )

    // The other members fetch each pin with a size from the holder. But a size from the list proves no copy.
    const hasOtherSizes = given.some(({ bytes }) => bytes !== undefined)
    const holder = fitting[0]?.holders.find((peerId) => fitting.every(({ holders }) => holders.includes(peerId)))
    return { requests, holder: hasOtherSizes ? undefined : holder }
  }

  /** A quota refuses a request with too large a size. Without the size, the pin is recorded, and waits for room. */
  async #selectWithinQuotas(found: readonly Found[], { signal }: AbortOptions): Promise<readonly Found[]> {
    if (!found.some(({ request }) => hasOwner(request))) return found

    await using view = await this.#components.consensus.state({ signal })
    const fitting: Found[] = []
    for (const [owner, ofOwner] of Map.groupBy(found, ({ request }) => request.owner ?? '')) {
      const { bytes, maxBytes } = await view.usage(owner)
      const neededBytes = ofOwner.reduce((sum, each) => sum + each.bytes, 0)
      if (bytes + QUOTA_MARGIN * neededBytes <= (maxBytes ?? Infinity)) fitting.push(...ofOwner)
    }
    return fitting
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
    const members = consensus.status().members.filter(({ peerId, reachable }) => reachable || peerId === this.#self)
    const peerIds = members.map(({ peerId }) => peerId)

    return this.#poll.ask(peerIds, (peerId) =>
      peerId === this.#self
        ? measureForMember(this.#components, pins, signal)
        : rpc.call(peerId, SIZES, pins, { signal }),
    )
  }

  async #drain(): Promise<void> {
    this.#isAsking = true
    // Let the other requests of this turn of the event loop join the first call.
    await Promise.resolve()

    while (this.#questions.length > 0) {
      const questions = this.#questions.splice(0, PIN_MANY_LIMITS.maxPins)
      const sizes = await this.#measure(questions.map(({ request }) => request))
      void this.#respond(questions, sizes)
    }
    this.#isAsking = false
  }

  /** Never rejects. A slow read of the quotas holds up no later question. */
  async #respond(questions: readonly Question[], sizes: readonly (number | undefined)[]): Promise<void> {
    const found = questions.flatMap(({ request }, at): Found | [] => {
      const bytes = sizes[at]
      return bytes === undefined ? [] : { request, bytes, holders: [this.#self] }
    })

    // Each read holds a view, and concurrent reads see the same usage. So they must not pile up.
    const mayReadQuotas = this.#quotaReads < QUOTA_MARGIN
    const candidates = found.filter(({ request }) => mayReadQuotas || !hasOwner(request))
    this.#quotaReads += 1
    const fitting = await this.#selectWithinQuotas(candidates, {}).catch(() => [])
    this.#quotaReads -= 1

    const admitted = new Map(fitting.map(({ request, bytes }) => [request, bytes]))
    for (const { request, resolve } of questions) resolve(admitted.get(request))
  }

  async #measure(pins: readonly PinRequest[]): Promise<readonly (number | undefined)[]> {
    if (performance.now() < this.#pausedUntilMs) return []

    let sizes: readonly (number | undefined)[] | undefined
    const ask = async (): Promise<void> => {
      sizes = await this.#components.ipfs.sizes(pins, { maxBytes: SMALL_PIN_BYTES }).catch(() => undefined)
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
  const sizes = await components.ipfs.sizes(wanted, { maxBytes: SMALL_PIN_BYTES, signal })
  return sizes.map((bytes) => bytes ?? null)
}

/** Only a node with an index is asked for sizes. A Kubo would read all blocks to measure a pin. */
function hasWorkingIndex({ ipfs, watch }: Pick<StoredSizesComponents, 'ipfs' | 'watch'>): boolean {
  return ipfs.policy.isStorageCheap && watch.error === null
}

/** A size changes the meaning of `holders`. */
function mayGetSize({ bytes, holders }: PinRequest): boolean {
  return bytes === undefined && holders === undefined
}

/** Only such a request may have a quota. */
function hasOwner({ owner = '' }: PinRequest): boolean {
  return owner !== ''
}

function withInlineSize<Request extends PinRequest>(request: Request): Request {
  const { code, multihash } = request.cid
  const isInline = multihash.code === IDENTITY && code === RAW
  return isInline && mayGetSize(request) && !hasOwner(request) ? { ...request, bytes: multihash.size } : request
}
