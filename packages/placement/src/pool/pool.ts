/** The disks of all members as one store. See docs/decisions/shards.md. */
import {
  type AbortOptions,
  type AddedEntry,
  type AddSource,
  ADMIN_OWNER,
  type GateOptions,
  type ImportOptions,
  type PeerId,
  type PinRequest,
  type Startable,
  type StoredContent,
} from '@pinset/interface'
import { allocationsOf, canBeSharded } from '@pinset/model'
import type { CID } from 'multiformats/cid'
import { randomUUID } from 'node:crypto'

import { CUT } from '../allocator/calls.ts'
import { findVersions, type PoolContext } from './context.ts'
import { type PoolComponents, PoolMembers } from './members/pool-members.ts'
import { Survey } from './members/survey.ts'
import { measureNamedPeers } from './placing/named-peers.ts'
import { OversizedPins } from './placing/oversized-pins.ts'
import { placeContent } from './placing/place-content.ts'
import { hasAllBlocks } from './placing/place-stored.ts'
import { StoredPins } from './placing/stored-pins.ts'
import { sumParts } from './shards/shared-bytes.ts'
import { importEntries } from './storing/import-entries.ts'
import { PooledUpload } from './upload/pooled-upload.ts'

/** Passes uploads on to their holders, and shards pins. Start it after the pin tracker, and stop it before. */
export class Pool implements Startable {
  /** Places the pins of stored content. */
  readonly storedPins: StoredPins
  readonly parts: PoolMembers['parts']
  readonly #context: PoolContext
  readonly #oversized: OversizedPins
  readonly #ends: (() => void)[] = []

  constructor(components: PoolComponents, self: PeerId) {
    const { allocator, bulk, consensus, content, ipfs, logger, privateContent, reports, rpc, tracker, watch } =
      components
    const members = new PoolMembers({ allocator, bulk, consensus, content, ipfs, privateContent, rpc, tracker }, self)
    const survey = new Survey({ consensus, reports, rpc })
    this.#context = { consensus, content, ipfs, logger, members, privateContent, reports, rpc, survey, tracker, watch }
    this.parts = members.parts
    this.storedPins = new StoredPins(this.#context)
    this.#oversized = new OversizedPins(this.#context)
  }

  async start(): Promise<void> {
    await this.#context.members.start()
    await this.#oversized.start()
    await this.storedPins.removals.start()

    const { consensus, rpc, tracker } = this.#context
    this.#ends.push(
      tracker.onNoSpace((pin) => this.#oversized.add(pin)),
      rpc.handle(CUT, async (cid, { signal }) => {
        const [record] = (await consensus.find([cid], { signal })).records
        return record === undefined || this.#oversized.request(record.pin)
      }),
    )
  }

  async stop(): Promise<void> {
    for (const end of this.#ends.splice(0)) end()
    await this.storedPins.removals.stop()
    await this.#oversized.stop()
    await this.#context.members.stop()
  }

  /** See `Cluster.createImportStream`. */
  importEntries(entries: AddSource, options: ImportOptions = {}): AsyncGenerator<AddedEntry> {
    const route = options.pin && new PooledUpload(this.#context, options)
    return this.#context.members.parts.during(options.uploadId, (onPartLease) =>
      importEntries(this.#context, entries, { onPartLease, ...options }, route),
    )
  }

  /** Whether the running members together have the whole DAG. */
  hasAllBlocks(root: CID, options: AbortOptions): Promise<boolean> {
    return hasAllBlocks(this.#context, root, options)
  }

  /** See {@link measureNamedPeers}. */
  async measureNamedPeers(request: PinRequest, { signal }: AbortOptions): Promise<void> {
    await measureNamedPeers(this.#context, request, this.storedPins.countCopies(request), { signal })
  }

  /**
   * A write decides by stored reports, and never cuts. After its refusal, this plans the stored content of an upload or
   * of an owner with new measurements.
   *
   * @returns undefined if the refusal stands.
   */
  async planAgain(request: PinRequest, { isUpload, signal }: GateOptions): Promise<'placed' | 'cut' | undefined> {
    const { consensus, members } = this.#context
    const { cid, owner = ADMIN_OWNER, userAllocations } = request
    const copies = this.storedPins.countCopies(request)
    const [record] = (await consensus.find([cid], { signal })).records
    const present = allocationsOf(record?.pin)
    const isOwner = isUpload === true || record?.requests.some((each) => each.owner === owner) === true
    if (!isOwner || copies <= present.length) return undefined

    const [whole] = await members.locate([cid], { signal })
    if (whole === undefined) return undefined

    const isDivisible =
      userAllocations.length === 0 && (record ? canBeSharded(record.pin) : request.mode === 'recursive')
    const units = [{ cid, bytes: whole.bytes, present, related: whole.holders, parts: sumParts([whole]) }]
    const { kind } = await members.plans.ask(
      { kind: isDivisible ? 'any' : 'whole', units, copies, userAllocations },
      { signal },
    )
    return kind === 'placed' || kind === 'cut' ? kind : undefined
  }

  /**
   * Protects content that the members have together, while `pin` writes its pin.
   *
   * @throws {IncompleteDagError} when no running member has one of its blocks.
   */
  async withPlacement<Result>(
    request: PinRequest,
    pin: (placement: StoredContent) => Promise<Result>,
    { signal }: AbortOptions,
  ): Promise<Result> {
    const { cid: root, userAllocations } = request
    const [newest] = await findVersions(this.#context.consensus, request, 1, { signal })
    const policy = {
      copies: Math.max(1, this.storedPins.countCopies(request)),
      maxCopies: request.replicationFactorMax,
      userAllocations,
      previous: newest?.record.pin,
    }
    const uploadId = randomUUID()

    try {
      return await pin(await placeContent(this.#context, root, policy, { uploadId, signal }))
    } finally {
      await this.#context.members.endUpload(uploadId)
    }
  }
}
