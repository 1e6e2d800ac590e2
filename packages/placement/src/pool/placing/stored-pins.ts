/**
 * Places new pins so that stored blocks stay where they are. Removed content counts as room, so a peer that gathered
 * one removed pin would delete another.
 *
 * Only removed CIDs and the lines of an export wait for the members. Other content may move after its pin.
 */
import { findRemovedSizes, RemovedCids } from '@pinset/catalog'
import { IDENTITY } from '@pinset/dag'
import {
  type AbortOptions,
  IncompleteDagError,
  PeerUnreachableError,
  type PinRequest,
  RefusedError,
  type StoredContent,
} from '@pinset/interface'
import { catchUp, SMALL_PIN_BYTES } from '@pinset/members'
import { isReservedOwner, nameOf, sumBy } from '@pinset/model'
import type { PinPlacer, PlacedWrite, PlaceOptions } from '@pinset/privacy'
import { randomUUID } from 'node:crypto'

import { MIN_SHARD_BYTES } from '../../allocator/plan.ts'
import { findVersions, type PoolContext } from '../context.ts'
import { mayBeSpread, type Presence } from '../members/survey.ts'
import { MAX_COMPARED_VERSIONS } from '../shards/shared-bytes.ts'
import { avoidFailures } from './keep-whole.ts'
import { shardInPlace } from './place-stored.ts'

/** A small upload up to this share of the free space skips the slow search of the removed pins. */
const TINY_SHARE = 0.001
/** How often a returning pin is planned while members delete its blocks. */
const MAX_ATTEMPTS = 5

export class StoredPins implements PinPlacer {
  readonly removals: RemovedCids
  readonly #context: PoolContext

  constructor(context: PoolContext) {
    this.#context = context
    this.removals = new RemovedCids(context.consensus)
  }

  /** @throws {RefusedError} also when one of several pins may need shards. The caller then divides its list. */
  async place<Result>(
    given: readonly PinRequest[],
    options: PlaceOptions,
    write: PlacedWrite<Result>,
  ): Promise<Result> {
    if (!given.some((request) => this.#mayHaveHolders(request, options))) return await write(given)

    const open = await this.#selectReturning(given, options)
    if (open.length === 0) return await write(given)

    const found = await this.#context.survey.find(open, options)
    const presences = new Map(open.map((request, at) => [request, found[at]]))
    await this.#checkSilentMembers(presences, options)
    const requests = given.map((request) => withHolders(request, presences.get(request)))

    const spread = requests[given.findIndex((request) => this.#mayNeedShards(request, presences.get(request), options))]
    if (spread === undefined) return await write(requests)
    if (given.length > 1) throw new RefusedError('a pin with shards needs a write of its own')
    return await this.#writeSpread(spread, options, write)
  }

  /** Gives an upload the holders of its content, if it brings back a removed pin. New content may go to any peer. */
  async placeUpload(request: PinRequest, { signal }: AbortOptions): Promise<PinRequest> {
    const { consensus, survey, watch } = this.#context
    const tinyBytes = Math.min(SMALL_PIN_BYTES, (watch.storage?.freeBytes ?? Infinity) * TINY_SHARE)
    if ((request.bytes ?? Infinity) <= tinyBytes) return request

    const cids = (await this.#selectReturning([request], { isUpload: true, signal })).map(({ cid }) => cid)
    const [removedBytes] = await findRemovedSizes(consensus, cids, { signal })
    if (removedBytes === undefined) return request

    const [presence] = await survey.find([request], { signal })
    return withHolders(request, presence)
  }

  /**
   * @throws {RefusedError} when a silent member may have copies, and new copies could delete other removed content.
   * @throws {PeerUnreachableError} instead for a user's list. This ends the list, because each line alone might fit.
   */
  async #checkSilentMembers(
    presences: ReadonlyMap<PinRequest, Presence | undefined>,
    { isList, signal }: PlaceOptions,
  ): Promise<void> {
    const { consensus, reports } = this.#context
    const lacking = [...presences].filter(
      ([request, found]) => (found?.holders.length ?? 0) < this.countCopies(request),
    )
    const members = consensus.status().members.filter(({ mayBeAway }) => !mayBeAway)
    const silent = members.filter(({ peerId }) => lacking.some(([, found]) => !found?.responders.includes(peerId)))
    if (silent.length === 0) return

    const responders = members.filter((member) => !silent.includes(member))
    const responses = await Promise.all(responders.map((member) => reports.ask(member, { signal })))
    const spaces = responses.map(({ response }) => ({
      unusedBytes: (response?.storage?.freeBytes ?? 0) - (response?.queuedBytes ?? 0),
      removedBytes: response === null ? Infinity : (response.storage?.reclaimableBytes ?? 0),
    }))
    const atRisk = spaces.filter(({ removedBytes }) => removedBytes > 0)
    if (atRisk.length === 0) return

    const cids = lacking.map(([{ cid }]) => cid)
    const knownBytes = sumBy(await findRemovedSizes(consensus, cids, { signal }), (bytes) => bytes ?? 0)
    // The later lines of a user may bring back all removed content. A feature has to go on with its other pins.
    const isUserList = isList === true && lacking.some(([{ owner }]) => !isReservedOwner(owner))
    const listBytes = isUserList ? sumBy(atRisk, ({ removedBytes }) => removedBytes) : 0
    if (atRisk.every(({ unusedBytes }) => Math.max(knownBytes, listBytes) <= unusedBytes)) return

    const reason = `a peer that does not respond may have this removed content, and new copies could delete other removed content; start ${silent.map(nameOf).join(' and ')}, or remove a lost peer with \`pinset peers rm\`, and try again`
    throw isUserList ? new PeerUnreachableError(reason) : new RefusedError(reason)
  }

  async #writeSpread<Result>(request: PinRequest, options: PlaceOptions, write: PlacedWrite<Result>): Promise<Result> {
    const { signal } = options
    const { consensus, members } = this.#context
    const versions = await findVersions(consensus, request, MAX_COMPARED_VERSIONS, { signal })
    const [previous, ...older] = versions.map(({ record }) => record.pin)
    const policy = {
      copies: this.countCopies(request),
      maxCopies: request.replicationFactorMax,
      previous,
      older,
      mayLackBlocks: true,
      needsRoom: isUndelete(request, options),
    }
    const uploadId = randomUUID()
    const place = (): Promise<StoredContent | undefined> =>
      avoidFailures(this.#context, { uploadId }, () =>
        shardInPlace(this.#context, request.cid, policy, { uploadId, signal }),
      )

    try {
      const placement = await repeatIfIncomplete(place)
      if (placement === undefined) return await write([request])

      const { bytes, holders, isPlanned, shards } = placement
      return await write([{ ...request, bytes, holders }], { isPlanned, shards })
    } finally {
      await members.endUpload(uploadId)
    }
  }

  /** The disks may have the content of an export, although the state that knew its pins is lost. */
  async #selectReturning(given: readonly PinRequest[], options: PlaceOptions): Promise<readonly PinRequest[]> {
    const open = await this.#selectNew(given, options)
    const cids = open.map(({ cid }) => cid)
    const areRemoved = await this.removals.mayContain(cids, options)
    return open.filter(
      ({ createdMs }, at) => areRemoved[at] === true || (options.isList === true && Boolean(createdMs)),
    )
  }

  /** The requests whose content may be stored, and has no pin. */
  async #selectNew(given: readonly PinRequest[], options: PlaceOptions): Promise<readonly PinRequest[]> {
    const { signal } = options
    const { consensus } = this.#context
    const open = given.filter((request) => this.#mayHaveHolders(request, options))
    const cids = open.map(({ cid }) => cid)
    const select = async (): Promise<readonly PinRequest[]> => {
      const { records } = await consensus.find(cids, { signal })
      return open.filter((_, at) => records[at]?.pin.mode !== 'recursive')
    }

    // A peer that is behind may still have a removed pin.
    const selected = await select()
    return selected.length < open.length && (await catchUp(consensus, { signal })) ? await select() : selected
  }

  /** False if there are no peers to choose, and no room to check. Reads only memory. */
  #mayHaveHolders(request: PinRequest, options: PlaceOptions): boolean {
    const { consensus } = this.#context
    if (request.cid.multihash.code === IDENTITY) return false

    const copies = this.countCopies(request)
    const { length } = consensus.peers().membership.members
    return (copies > 0 && copies < length) || (copies > 1 && isUndelete(request, options))
  }

  #mayNeedShards(request: PinRequest, presence: Presence | undefined, options: PlaceOptions): boolean {
    if (presence === undefined || request.userAllocations.length > 0) return false
    if (isUndelete(request, options) && (request.bytes ?? 0) > MIN_SHARD_BYTES) return true

    // With a size, the members have had all of it, also if only one of them still has the root.
    const wasComplete = request.bytes !== undefined && presence.withRoot.length > 0
    return (wasComplete && presence.holders.length === 0) || mayBeSpread(presence, this.countCopies(request))
  }

  /** The copies that this request needs, or `ALL_PEERS`. */
  countCopies({ replicationFactorMin, replicationFactorMax }: PinRequest): number {
    return replicationFactorMin || replicationFactorMax || this.#context.consensus.defaultReplication().min
  }
}

/**
 * A full member may delete removed blocks after a cut has found them, and before the holders protect them. The next
 * attempt cuts the remaining blocks.
 */
async function repeatIfIncomplete<Result>(place: () => Promise<Result>): Promise<Result> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await place()
    } catch (err) {
      if (!(err instanceof IncompleteDagError) || attempt === MAX_ATTEMPTS) throw err
    }
  }
}

/**
 * Only an undelete can be refused for its missing copies. An import must lose no pin. A pin by CID has no size, and
 * lets the user rescue refused content.
 */
function isUndelete({ bytes, mode }: PinRequest, { isList, isUpload }: PlaceOptions): boolean {
  return bytes !== undefined && mode === 'recursive' && isList !== true && isUpload !== true
}

function withHolders(request: PinRequest, presence: Presence | undefined): PinRequest {
  return presence?.holders.length ? { ...request, holders: presence.holders } : request
}
