/** Shards the pins that fit whole on too few members. The tracker and the leader name such pins. */
import { CidSet, dagKey, DagWalk, type GetBlock, storedLinks } from '@pinset/dag'
import {
  ADMIN_OWNER,
  NoSpaceError,
  type Pin,
  type PinRecord,
  QuotaExceededError,
  RefusedError,
  type Startable,
  type StoredRequest,
  UNNAMED,
} from '@pinset/interface'
import {
  allocationsOf,
  attempt,
  awaitsProvenance,
  canBeSharded,
  cidKey,
  requestIdOf,
  rootsOfShard,
  take,
} from '@pinset/model'
import { Worker } from '@pinset/resources'
import { OVER_QUOTA } from '@pinset/tracker'
import { decodeNode } from '@pinset/unixfs'
import { LRUCache } from 'lru-cache'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'

import type { Plan } from '../calls.ts'
import type { PoolContext } from '../context.ts'
import { type Cut, cutDag, type Link } from '../shards/cut-dag.ts'
import { sumParts } from '../shards/shared-bytes.ts'
import { keepShards, type Packing, readEarlierShards } from './keep-shards.ts'
import { findPieces } from './place-stored.ts'

/** The tracker reports a pin again at each retry. */
const MAX_WAITING = 1024
/** Each holder waits this long for the holder before it, so that usually only one cuts the pin. */
const TURN_MS = 1_000
/** A leader that waits for a cut usually asks again after a minute. A request after this time starts a new cut. */
const REQUEST_TTL_MS = 300_000
/** The newest versions of a name may be waiting for their shards too. */
const SEARCHED_VERSIONS = 8

export class OversizedPins implements Startable {
  readonly #context: PoolContext
  readonly #worker: Worker
  readonly #waiting = new Map<string, CID>()
  /** By CID: the size at which the last cut stopped. The next cut waits until room and quota allow this size. */
  readonly #exceededBytes = new LRUCache<string, number>({ max: MAX_WAITING })
  /** The pins that the leader has asked for, with the index of the membership at that time. */
  readonly #requested = new LRUCache<string, number>({ max: MAX_WAITING, ttl: REQUEST_TTL_MS, updateAgeOnGet: true })

  constructor(context: PoolContext) {
    this.#context = context
    const init = { task: 'shard a pin', logger: context.logger, logLevel: 'warn', firstAfterMs: Infinity } as const

    this.#worker = new Worker(init, async (signal) => {
      for (const [key, cid] of this.#waiting) await this.#shard(cid, signal).finally(() => this.#waiting.delete(key))
      return Infinity
    })
  }

  async start(): Promise<void> {
    await this.#worker.start()
  }

  async stop(): Promise<void> {
    await this.#worker.stop()
  }

  /** This pin does not fit on this peer, or its missing copies fit on no other peer. */
  add(pin: Pin): void {
    if (!canBeSharded(pin) || this.#waiting.size >= MAX_WAITING) return

    this.#waiting.set(cidKey(pin.cid), pin.cid)
    this.#worker.wake()
  }

  /** Queues a cut for the leader. Returns false if the previous cut has failed, and the members are still the same. */
  request(pin: Pin): boolean {
    const key = cidKey(pin.cid)
    const askedIndex = this.#requested.get(key)
    if (!canBeSharded(pin) || this.#waiting.has(key)) return true

    const { index } = this.#context.consensus.peers()
    if (askedIndex === index) {
      this.#requested.delete(key)
      return false
    }

    this.#requested.set(key, index)
    this.add(pin)
    return true
  }

  async #shard(cid: CID, signal: AbortSignal): Promise<void> {
    const { consensus, content, ipfs, members } = this.#context
    const [record] = (await consensus.find([cid], { signal })).records
    if (record === undefined || !canBeSharded(record.pin) || rootsOfShard(record).length > 0) return

    const { pin } = record
    const isPrivate = pin.visibility === 'private'
    const origins = isPrivate || this.#needsNode(pin) ? [] : pin.origins
    await ipfs.askOrigins([pin], { signal })
    using reader = await content.open(cid, { origins, onlyMembers: isPrivate, signal })
    const expectedBytes = pin.bytes ?? (await readDeclaredBytes(cid, reader.getBlock))
    const plan = await this.#plan(pin, expectedBytes ?? 0, signal)
    // The leader moves a pin that fits on other members. It asks for shards if the other versions do not fit there.
    const fitsWhole = expectedBytes !== undefined && plan.kind === 'placed'
    if (fitsWhole && !this.#requested.has(cidKey(cid))) return
    if (plan.kind === 'lacks-peers') return

    const versions = await this.#findOtherVersions(record, signal)
    const previous = versions.find(({ placement }) => placement.kind === 'shards')
    const copies = pin.replicationFactorMin
    const grownBytes = Math.max(0, (expectedBytes ?? 0) - (previous?.bytes ?? 0))
    // Members may have parts of a stored version in their other versions. Only the cut finds these parts.
    const mayShareParts = pin.bytes !== undefined && versions.length > 0
    if (plan.kind !== 'cut' && grownBytes > plan.maxBytes && !mayShareParts) return

    await sleep(Math.max(0, allocationsOf(pin).indexOf(members.self)) * TURN_MS, undefined, { signal })
    const [current] = (await consensus.find([cid], { signal })).records
    if (current === undefined || !canBeSharded(current.pin)) return

    using stored = await content.openStored(cid, { signal })
    const earlier = await readEarlierShards(previous, stored.getBlock)
    const packing = {
      copies,
      maxCopies: pin.replicationFactorMax,
      maxPieceBytes: plan.shardBytes,
      earlier,
      needsRoom: true,
    }
    const cut = await this.#cut(record, { ...packing, roomBytes: plan.maxBytes }, reader.getBlock, signal)
    if (cut === undefined) return

    await this.#record(current.pin, cut, packing, signal)
  }

  /** Only the node itself can note that a block came from outside, and knows which links may leave the cluster. */
  #needsNode(pin: Pin): boolean {
    return this.#context.privateContent.isKeptHere && awaitsProvenance(pin)
  }

  /** The pin that this pin updates, and then the newest versions of its name. */
  async #findOtherVersions({ pin, requests }: PinRecord, signal: AbortSignal): Promise<readonly Pin[]> {
    const { owner = ADMIN_OWNER, name = UNNAMED } = requests.findLast(isRecursive) ?? {}
    await using view = await this.#context.consensus.state({ signal })

    const cids = pin.pinUpdate === null ? [] : [pin.pinUpdate]
    if (name !== UNNAMED) {
      const versions = view.requests({ by: 'name', owner, name }, { signal })
      for await (const { cid } of take(versions, SEARCHED_VERSIONS)) cids.push(cid)
    }
    return (await view.find(cids.filter((cid) => !cid.equals(pin.cid)))).flatMap((record) => record?.pin ?? [])
  }

  async #plan(pin: Pin, bytes: number, signal: AbortSignal): Promise<Plan> {
    const { members } = this.#context
    const { cid, replicationFactorMin: copies } = pin
    const [whole] = await members.locate([cid], { signal })

    const related = whole?.holders ?? []
    const present = allocationsOf(pin).filter((peerId) => related.includes(peerId))
    const unit = { cid, bytes, present, related, parts: sumParts(whole ? [whole] : []) }
    const plan = await members.plans.ask({ kind: 'any', units: [unit], copies }, { signal })
    if (plan.kind !== 'lacks-room' || whole !== undefined) return plan

    // The parts of this pin may be what fills the members: a hand-over pins them, and a Kubo counts them as used.
    const parts = sumParts((await findPieces(this.#context, cid, { signal })) ?? [])
    if (parts.length === 0) return plan
    return await members.plans.ask({ kind: 'divided', units: [{ ...unit, parts }], copies }, { signal })
  }

  /** Cuts the DAG of a pin into pieces. Undefined: an earlier walk has shown that the content is too large. */
  async #cut(
    record: PinRecord,
    { roomBytes, maxPieceBytes, earlier }: Packing & { readonly roomBytes: number },
    getBlock: GetBlock,
    signal: AbortSignal,
  ): Promise<Cut | undefined> {
    const { members } = this.#context
    const { pin } = record
    const key = cidKey(pin.cid)
    const quotaBytes = await this.#findFreeQuota(record, signal)
    const minBytes = this.#exceededBytes.get(key) ?? 0
    if (minBytes > quotaBytes || minBytes > roomBytes) return undefined

    let totalBytes = 0
    const measureOutside = async (link: Link, maxBytes: number): Promise<number> => {
      const { cid, declaredBytes } = link
      const bytes =
        (quotaBytes === Infinity ? declaredBytes : undefined) ??
        (await this.#measureAtOrigins(pin, link, maxBytes, signal)) ??
        (await measure(cid, getBlock, maxBytes))
      // A piece of the previous version needs no new room, also while it is on its way or its holders are off.
      if (bytes <= maxBytes && !earlier.pieces.has(dagKey(cid))) totalBytes += bytes
      this.#exceededBytes.set(key, totalBytes)

      if (totalBytes > quotaBytes) throw new QuotaExceededError(`${pin.cid.toString()}: ${OVER_QUOTA}`)
      if (totalBytes > roomBytes) {
        throw new NoSpaceError(
          `the copies of ${pin.cid.toString()} cannot fit; add a peer, or remove pins and see \`pinset ipfs gc --help\``,
        )
      }
      return bytes
    }

    return await cutDag(pin.cid, {
      locate: (cids) => members.locate(cids, { signal }),
      getBlock,
      maxPieceBytes,
      earlier,
      measureOutside,
    })
  }

  /** The node would store all that it reads, and has no room for that. Undefined: use the reader of the pin. */
  async #measureAtOrigins(
    pin: Pin,
    { cid, parent }: Link,
    maxBytes: number,
    signal: AbortSignal,
  ): Promise<number | undefined> {
    const { ipfs, privateContent } = this.#context
    if (!this.#needsNode(pin) || pin.origins.length === 0) return undefined

    // Outsiders know the links of a block that they have sent.
    const [finding] = await privateContent.ask([parent], { signal })
    if (finding?.provenance !== 'foreign') return undefined

    using reader = await ipfs.open(cid, { origins: pin.origins, onlyOrigins: true, signal })
    return await measure(cid, reader.getBlock, maxBytes).catch(() => undefined)
  }

  /** The most bytes that each of the owners may give to this pin. */
  async #findFreeQuota({ pin, requests }: PinRecord, signal: AbortSignal): Promise<number> {
    await using view = await this.#context.consensus.state({ signal })
    const usages = await Promise.all(requests.filter(isRecursive).map(({ owner }) => view.usage(owner)))
    return Math.min(...usages.map(({ bytes, maxBytes }) => (maxBytes ?? Infinity) - bytes)) + (pin.bytes ?? 0)
  }

  async #record(pin: Pin, cut: Cut, packing: Packing, signal: AbortSignal): Promise<void> {
    const { consensus, logger, members } = this.#context
    const { cid } = pin
    const uploadId = randomUUID()

    try {
      const { bytes, shards = [] } = await keepShards(this.#context, cut, packing, {
        uploadId,
        needsProvenance: this.#needsNode(pin),
        signal,
      })

      const [record] = (await consensus.find([cid], { consistency: 'linearizable', signal })).records
      const request = record?.requests.findLast(isRecursive)
      if (record === undefined || request === undefined || !canBeSharded(record.pin)) return

      const options = { ifModifiedIndex: record.modifiedIndex, signal }
      const { outcome } = await consensus.logShards(requestIdOf(request), { bytes, shards }, options)
      if (outcome.kind === 'refused') throw new RefusedError(`${cid.toString()}: ${outcome.reason}`)
      if (outcome.kind !== 'pinned') return

      logger.info('A pin fits on too few peers, so it was sharded', { cid: cid.toString(), shards: shards.length - 1 })
    } finally {
      await members.endUpload(uploadId)
    }
  }
}

function isRecursive({ mode }: StoredRequest): boolean {
  return mode === 'recursive'
}

/** Undefined unless the content is a file or a folder. */
async function readDeclaredBytes(cid: CID, getBlock: GetBlock): Promise<number | undefined> {
  const block = await getBlock(cid)
  return attempt(() => Math.min(decodeNode(cid, block).dagBytes, Number.MAX_SAFE_INTEGER))
}

/** Reads the blocks of a DAG until they have more than `maxBytes`. */
async function measure(root: CID, getBlock: GetBlock, maxBytes: number): Promise<number> {
  const seen = new CidSet()
  using walk = new DagWalk<Pick<Link, 'cid'>>(getBlock)
  walk.add([{ cid: root }])

  let bytes = 0
  for (let next = await walk.next(); next !== undefined; next = await walk.next()) {
    bytes += next.block.length
    if (bytes > maxBytes) break
    walk.add(storedLinks(next.step.cid, next.block).flatMap((cid) => (seen.add(cid) ? { cid } : [])))
  }
  return bytes
}
