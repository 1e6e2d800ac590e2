/** The steps between a request for a pin and its entry in the log. */
import {
  checkListNotEmpty,
  checkReservedOwners,
  type ListConsensus,
  LogReserve,
  validatePinRequest,
  type VersionComponents,
  WriteThrottle,
} from '@pinset/catalog'
import { IDENTITY, RAW } from '@pinset/dag'
import {
  type AbortOptions,
  ADMIN_OWNER,
  type Consensus,
  type GateOptions,
  IncompleteDagError,
  type PeerId,
  type PinListOptions,
  type PinLog,
  type PinRequest,
  QuotaExceededError,
  type Refusal,
  RefusedError,
  type StoredContent,
} from '@pinset/interface'
import { bytesText, isReservedOwner, usageText } from '@pinset/model'

import type { ClusterComponents } from '../components.ts'
import { withoutShards } from './visible-pins.ts'

export type WritePathComponents = Pick<
  ClusterComponents,
  'consensus' | 'content' | 'counters' | 'freeLogBytes' | 'gate' | 'ipfs' | 'pool' | 'reports'
>

type RecordOptions = Parameters<VersionComponents['record']>[1]
type WrittenPin = ReturnType<PinLog['logPin']>

/** Checks, throttles, measures and places the pin requests of this peer, and passes them to the visibility gate. */
export class WritePath {
  readonly #components: WritePathComponents
  readonly #self: PeerId
  readonly #reserve: LogReserve
  readonly #throttle: WriteThrottle

  constructor(components: WritePathComponents, self: PeerId) {
    const { consensus, freeLogBytes, reports } = components
    this.#components = components
    this.#self = self
    this.#reserve = new LogReserve({ consensus, reports, freeLogBytes }, self)
    this.#throttle = new WriteThrottle({ consensus, reports })
  }

  /**
   * Writes one request. A step that has nothing to do is not awaited, because this path runs for each pin.
   *
   * @throws {QuotaExceededError} when the pin does not fit into the quota of its owner.
   */
  async writeOne(given: PinRequest, options: RecordOptions): WrittenPin {
    const { consensus, counters, pool } = this.#components

    if (isReservedOwner(given.owner)) await checkReservedOwners(consensus, [given], options)
    const valid = validatePinRequest(given, options.keepsExpiry === true ? 0 : undefined)

    const pause = options.isFeature === true ? undefined : this.#throttle.admit(1, options)
    if (pause !== undefined) await pause

    const sized = options.isUpload === true ? await withSize(this.#components, valid, options) : withInlineSize(valid)
    if (!this.#reserve.hasRoom()) await this.#reserve.check(options)

    const isLocal = isLocalUpload(options)
    const placed = isLocal ? await pool.storedPins.placeUpload(sized, options) : sized
    const writing = isLocal ? { ...options, holder: this.#self } : options

    const written = await counters.write(this.#logWholeOrSharded(placed, writing, { isLocal }))
    if (written.outcome.kind === 'refused') await throwIfOverQuota(consensus, sized, written.outcome, options)
    return written
  }

  /** The port through which one imported list reads and writes the pinset. */
  openForList(options: PinListOptions): ListConsensus {
    const { consensus, content, counters, gate, pool } = this.#components
    // An adoption has found its holders already.
    const placer = options.adopt === true ? undefined : pool.storedPins

    return {
      find: (...query) => consensus.find(...query),
      state: async (...query) => withoutShards(await consensus.state(...query)),
      status: () => consensus.status(),
      waitForSync: (...query) => consensus.waitForSync(...query),
      waitForRevision: (...query) => consensus.waitForRevision(...query),
      logUnpins: (...operation) => counters.write(consensus.logUnpins(...operation)),
      logPins: async (pins, writing) => {
        await checkReservedOwners(consensus, pins, options)
        await checkListNotEmpty({ consensus, content }, pins, writing)
        await this.#throttle.admit(pins.length, options)
        await this.#reserve.check(options)
        return await counters.write(gate.logPins(pins.map(withInlineSize), writing, placer))
      },
    }
  }

  /** If the copies of the request fit only as shards, this cuts the stored content and writes again. */
  async #logWholeOrSharded(
    request: PinRequest,
    options: GateOptions,
    { isLocal }: { readonly isLocal: boolean },
  ): WrittenPin {
    const { gate, pool } = this.#components
    try {
      // A new plan may overrule this refusal too, for example if the named peers have the content already.
      if (isLocal) await pool.measureNamedPeers(request, options)
      return await gate.logPin(request, options, pool.storedPins)
    } catch (refusal) {
      if (!(refusal instanceof RefusedError) || options.shards !== undefined) throw refusal

      const plan = await pool.planAgain(request, options).catch(() => undefined)
      if (plan === undefined) throw refusal
      if (plan === 'placed') return await gate.logPin(request, options, pool.storedPins)

      const write = ({ shards, holder, isPlanned, ...placed }: StoredContent): WrittenPin =>
        gate.logPin({ ...request, ...placed }, { ...options, holder, isPlanned, shards })

      return await pool.withPlacement(request, write, options).catch((err: unknown) => {
        throw err instanceof IncompleteDagError ? refusal : err
      })
    }
  }
}

/** Whether this peer stores all blocks of an upload, because the pool has not passed them on. */
function isLocalUpload({ isUpload, shards, holder }: GateOptions): boolean {
  return isUpload === true && shards === undefined && holder === undefined
}

/**
 * Gives an upload its size, so the quota and the allocator can count it at once. The IPFS node measures it, because an
 * upload may consist of blocks that came earlier, and its root may declare any size.
 */
async function withSize(
  { consensus, ipfs }: WritePathComponents,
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
 * Explains with numbers why a quota has refused a pin.
 *
 * @throws {QuotaExceededError} when a quota has caused the refusal.
 */
async function throwIfOverQuota(
  consensus: Pick<Consensus, 'state'>,
  { cid, owner = ADMIN_OWNER, bytes }: PinRequest,
  { code, reason }: Refusal,
  { signal }: AbortOptions = {},
): Promise<void> {
  if (code !== 'pin-quota' && code !== 'byte-quota') return

  let message: string
  try {
    await using view = await consensus.state({ signal })
    const size = bytes ?? (await view.find([cid])).at(0)?.pin.bytes
    const option = code === 'pin-quota' ? '--max-pins' : '--max-bytes'
    message =
      `${cid.toString()}${size === undefined ? '' : ` (${bytesText(size)})`} does not fit into the quota of ${owner}, who uses ${usageText(await view.usage(owner))}. ` +
      `Remove pins or old versions, or ask an administrator to raise the quota with \`pinset users set NAME ${option}\``
  } catch {
    // The refusal is certain. A failed read must not turn it into an unknown outcome.
    message = `${cid.toString()} was not pinned: ${reason}`
  }
  throw new QuotaExceededError(message)
}
